"""Talk to one node: send a request, wait for its answer, and close the connection without harming the node."""
