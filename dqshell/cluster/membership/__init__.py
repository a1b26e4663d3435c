"""Carry out a plan that adds or removes members, or changes their roles.

cluster_admin.py  the object through which a command probes the cluster and performs plans; begin to read here
change.py         runs the steps of one plan, including its transfers of the leadership
quorum_check.py   makes sure that the other voters can commit, before one loses its vote or goes down
member_change.py  sends one request to add, assign or remove, and finds out whether it took effect
"""
