"""Dot-commands that the command line does not have.

They are declared with `dot_command` (see framework/dot_command.py), by subject: in destinations.py, database.py,
output.py, program_commands.py and session_commands.py. dot_catalog.py joins them with those commands of the command
line that the prompt has, too. psql.py has psql's backslash commands, and other_shells.py translates MySQL's. The other
files do the work of single commands.
"""
