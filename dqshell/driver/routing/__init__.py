"""Find the leader of a cluster, keep a connection to it, and notice when it leads no longer."""
