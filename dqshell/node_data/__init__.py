"""Find, check, copy and open a node's data. `health` and the tools build on this, and nothing here prints.

    replay/        reads a node's log, and opens a database as of any entry
    copying/       copies a database from a running node or from a directory
    inspection/    finds out what is wrong with a data directory
    places/        finds data directories and archives, and whose they are
    sqlite_files/  opens and checks SQLite files on this machine

A folder imports only those below it in this list. The package data_directory decodes the node's own files.
"""
