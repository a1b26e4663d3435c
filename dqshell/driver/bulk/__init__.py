"""Insert many rows with few requests."""
