"""Say what to do about nodes that do not answer, and about a cluster without a leader."""
