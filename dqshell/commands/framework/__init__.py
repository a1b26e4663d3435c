"""Declare commands, read their words, and give them what they work with. No command is here."""
