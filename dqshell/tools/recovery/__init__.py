"""Inspect and recover the data directories of stopped nodes."""
