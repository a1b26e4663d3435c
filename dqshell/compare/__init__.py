"""Find out whether all nodes hold the same data."""
