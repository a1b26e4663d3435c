"""Describe a cluster on one page, for a bug report or a ticket. commands.py is the command, and page.py the page."""
