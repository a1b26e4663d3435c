"""Commands about the databases of a cluster, and what the tools' commands for data have in common.

models.py, sessions.py and size.py have the commands. arguments.py checks the arguments that name a database, a file or
a node, and node_to_copy.py chooses the node that a copy comes from.
"""
