"""Describe the flaws of dqlite's releases, refuse statements that would crash them, and work around the rest."""
