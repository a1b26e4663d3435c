"""Run SQL on files instead of a cluster: on a node's data directory, an archive, or an SQLite file.

commands.py opens the database, and runs the input. log_writer.py adds a script's changes to the log of a stopped node.
"""
