"""Import files into tables: `.import` as in sqlite3, and `dqshell import`.

A file consists of records, such as the lines of csv, and a record of fields. They become rows in these stages:

    ImportSource  the bytes of a file, a pipe or a command
    DecodedText   the same, unpacked and in UTF-8
    Records       its records, one by one, or many as a Pack of rows if they are ordinary; a class for each format
    RowMaker      converts both to rows: one value for each column, with the right type
    FileLoader    inserts them in batches, reads the next ones meanwhile, and knows how far it came

`reading` opens a file as the right kind of Records, and `dialect` finds its separators. The rows are sent by Bulk, in
driver/bulk/.

`run` carries out the `plan` of `dqshell import`, for which `columns` matches the fields to the table, and `rejects`
keeps the bad records. `conflicts`, `keys` and `lookalikes` are for --on-conflict. `like_sqlite3` is the `.import` of
scripts.
"""
