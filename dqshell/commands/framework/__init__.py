"""Declare commands, parse their arguments, and give them their context. No command is defined here.

The files serve these purposes:

    declare a command   catalog.py lists it, options.py has shared options, and dot_command.py is for dot-commands
    run it              parsing.py and words.py read its words, call.py gives it its context, result.py prints its
                        result, and interactive_admin.py asks before it changes a cluster
    explain it          help.py
    correct a mistake   unknown_words.py, with the hints of other_tools.py
    suggest a command   writer.py, which adds what kept_options.py and kept_sudo.py choose
"""
