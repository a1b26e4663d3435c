"""The command `diff`, and the rehearsal of a script, which is in dry_run.py.

sides.py finds out what an argument names, and copies a live database. diff_screen.py shows the differences.
"""
