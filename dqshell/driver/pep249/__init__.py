"""Offer a session through Python's database API (PEP 249), as the module sqlite3 does."""
