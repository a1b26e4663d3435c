"""Commands for what the databases were before."""
