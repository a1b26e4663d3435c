"""Copy databases out of a cluster and back: dump, backup, restore.

A backup is an ordinary SQLite file, which node_data/copying/ makes. dqlite has no request that loads a file, so a
restore creates the tables and inserts the rows with SQL. commands/ has the commands and dot-commands.

    Making a backup
    rotation         names the backups in a folder, and finds those that --keep deletes

    Reading the file
    obstacles        why a file cannot be restored
    sqlite_file      reads its schema and rows; contents prepares their values for the server

    Restoring
    restore          the plan: start here. by_table/ does the same for `restore --table`
    trial            whether the server can create the file's tables
    loading          creates the objects, and inserts the rows, through restoring_session
    batched_restore  loads a large file beside the old tables, under the names that staging gives
    row_order        the order of a large table's rows, and which indexes are created before them

    Restoring the database of an application, such as LXD
    members          keeps the present members able to start, and says which restart they need; start here
    roster           reads their list, and their certificates
    member_edits     puts their identities into a copy of the file, and checks the result
"""
