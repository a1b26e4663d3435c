"""Move the leadership, and use that to prove which voters can commit together."""
