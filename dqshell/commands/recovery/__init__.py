"""Commands for the data directories of stopped nodes."""
