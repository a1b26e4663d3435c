"""Find out whether all nodes hold the same data, for `dqshell compare`.

commands       the command
comparison     copies a database from running nodes, again and again until there is a verdict
evidence       decides from these copies whether a node is the same, lags behind, or differs
stopped_nodes  compares the data of stopped nodes
results        the result for one node, with the tables and rows that differ
"""
