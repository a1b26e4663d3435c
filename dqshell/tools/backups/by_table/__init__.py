"""Restore only some tables of a file, and leave all others as they are.

This is `restore --table`. The other tables keep their present rows, so most of the work is to check that the old rows
still fit them. The modules call the file "saved" and the database "live".

    chosen_tables  finds the tables, tries whether the rows fit, and refuses those that an application needs
    dangling_keys  whether a foreign key would dangle
    differences    which rows were lost since the file was made, how many are newer, and which ids other rows have got
    table_restore  the plan, what the user is told about it, and the work inside the transactions
"""
