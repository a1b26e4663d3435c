"""Operator's shell and cluster admin tool for dqlite, the replicated SQLite."""

__version__ = "2.0.0"
