"""Decide what is to be done, before anything is changed."""
