"""Commands for the history of the databases: show it, undo a part of it, and archive it.

They read the log in a node's data directory, and need no running cluster. history.py is the command `history`, with
undo.py for --undo. archive.py is the command `archive`.
"""
