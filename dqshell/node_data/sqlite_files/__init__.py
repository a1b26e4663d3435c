"""Write, open and check SQLite files on this machine.

page_file, database_copies  write pages, or the databases of a directory, into files
soundness, unknown_schema   SQLite's check, also of a schema that this machine's SQLite cannot read
compressed                  packs and unpacks backups
companions                  the WAL, journal and manifest beside a file
unfinished_restore          recognises the tables that a large restore leaves behind
"""
