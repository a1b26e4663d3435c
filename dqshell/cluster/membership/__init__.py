"""Carry out a plan that adds or removes members, or changes their roles."""
