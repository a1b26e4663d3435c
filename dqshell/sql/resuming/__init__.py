"""Decide whether another process can continue a script exactly, from any of its items on."""
