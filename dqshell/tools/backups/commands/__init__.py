"""The commands `dump`, `backup` and `restore`.

copies.py declares them, and backing_up.py and restoring.py do their work. backup_and_restore.py has the dot-commands.
"""
