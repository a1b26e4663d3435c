"""Run statements and transactions on whichever node leads, and decide the outcome of each."""
