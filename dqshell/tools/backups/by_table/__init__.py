"""Restore only some tables of a file, and leave all others as they are.

This is `restore --table`. The other tables keep their present rows, so most of the work is to check that the old rows
still fit them. The modules call the file "saved" and the database "live".

    choice       finds the tables in the file and in the database, and tries whether the rows fit
    application  which tables an application cannot get back alone, and when it needs a restart
    references   whether a foreign key would dangle
    reused_ids   whether a foreign key would lead to another row than before
    differences  which rows were lost since the file was made, in which other tables, and how many are newer
    loading      the work inside the transactions
    restore      the plan, and what the user is told about it
"""
