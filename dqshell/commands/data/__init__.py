"""Commands that copy, compare, import and export data.

copies.py declares `dump`, `backup` and `restore`, whose work is in fetching.py, backing_up.py and restoring.py.
importing.py, exporting.py, compare.py, models.py, sessions.py and size.py have the other commands, and
arguments.py has checks that several of them share.
"""
