"""Commands that copy, compare, import and export data.

copies.py declares `dump`, `backup` and `restore`, whose work is in fetching.py, backing_up.py and restoring.py.
tables.py has `import` and `export`. compare.py, models.py, sessions.py and size.py have the other commands, and
arguments.py has checks that several of them share.
"""
