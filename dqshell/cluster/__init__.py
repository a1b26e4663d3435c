"""Administer a cluster: collect what its nodes report, and change it safely. Independent of any terminal.

A command such as `drain` probes the nodes, makes a plan, has the user approve it, and carries it out step by step. The
folders follow that order, and each imports only those above it in this list:

    status/       asks the nodes ("probes" them), combines their answers into a View, and judges the cluster's health
    planning/     turns a request into a Plan of steps, and says what would be dangerous about it
    readiness/    checks that writes succeed, that a node has caught up, and that its application is back
    leadership/   moves the leadership, under the write lock, also to check that the voters reach each other
    membership/   carries out the steps of a plan
    maintenance/  drains a node (prepares the cluster for its absence), undrains it, and restarts all nodes in turn
"""
