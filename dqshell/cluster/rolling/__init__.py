"""Restart the nodes of a cluster one at a time, with as few elections as possible.

run.py       the turn of each node; begin to read here
planner.py   whose turn it is, and whether the cluster allows it
schedule.py  the order of the nodes, and the plan for each
restart.py   asks for the restart of a node (command.py), and waits until it has happened (watch.py)
state.py     the file that lets a run go on where the last one has stopped
resume.py    what a new run makes of that file
report.py    the state of each node, for the user
"""
