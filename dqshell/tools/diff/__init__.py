"""Tell how two databases differ, for `dqshell diff` and for the rehearsal of a script with --dry-run.

    commands/           the command, the rehearsal, and the screen that both show
    file_pair           opens two SQLite files, and goes through their tables: start here
    schema_differences  compares the definitions
    row_differences     lets SQLite compare the rows of one table
    new_violations      finds the rows that refer to nothing, and did not before

A live database is first copied to this machine, so everything here works on files.
"""
