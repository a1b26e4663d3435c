"""Commands for running nodes: look at them, and change the cluster."""
