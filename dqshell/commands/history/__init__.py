"""Commands for the history of the databases: show it, undo a part of it, and archive it."""
