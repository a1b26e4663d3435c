"""Dot-commands that the command line does not have."""
