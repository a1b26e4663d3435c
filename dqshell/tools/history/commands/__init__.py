"""The command `history`, and its option --undo. It reads a data directory, and needs no running cluster."""
