"""Operator's shell and cluster admin tool for dqlite, the replicated SQLite."""

__version__ = "3.0.0"
