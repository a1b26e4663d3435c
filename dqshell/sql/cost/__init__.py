"""Estimate how much work a statement is for the server, without running it."""
