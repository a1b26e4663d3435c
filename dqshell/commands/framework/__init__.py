"""Declare commands, parse their arguments, and give them their context. No command is defined here."""
