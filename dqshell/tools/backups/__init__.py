"""Copy databases out of a cluster and back: dump, backup, restore.

A backup is an ordinary SQLite file. To make one, dqshell asks a node for its pages in a way that does not crash it.
dqlite has no request that loads a file, so a restore creates the tables and inserts the rows with SQL.

    Making a copy
    backup               writes, checks and verifies a backup and its manifest
    dump                 chooses a safe way to get a database from a node, with by_sql and followers
    scratch_copy         a temporary copy that is only queried

    Handling the file
    compressed           packs and unpacks backups
    companions           the WAL, journal and manifest beside a file
    obstacles            why a file cannot be restored
    sqlite_file          reads its schema and rows; contents prepares their values for the server

    Restoring
    restore              the plan: start here. by_table/ does the same for `restore --table`
    trial                whether the server can create the file's tables
    loading              creates the objects, and inserts the rows, through restoring_session
    batches, staging     load a large file beside the old tables; unfinished recognises what that leaves behind
    row_order            the order of a large table's rows, and which indexes are created before them

    Restoring the database of an application, such as LXD
    members              keeps the present members able to start, and says which restart they need; start here
    roster               reads their list, and their certificates
    member_edits         puts their identities into a copy of the file, and checks the result
"""
