"""Offer a session through Python's database API (PEP 249), as the module sqlite3 does.

interface.py has `connect`, which returns the connection of connection.py, where the cursors are, too. They use
adapting.py for parameters, fetching.py for rows, and executemany.py for many rows at once. beginning.py decides when a
transaction begins, and earlier_queries.py keeps a write from losing an update that came after the program's query.
"""
