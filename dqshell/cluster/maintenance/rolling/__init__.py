"""Restart the nodes of a cluster one at a time, with as few elections as possible.

rolling_restart.py        the turn of each node; begin to read here
restart_options.py    what the user wants
planner.py    the order of the nodes, the plan for each, and whether the cluster allows it
restart.py    asks for the restart of a node, and waits until it has happened
command.py    runs the user's commands
restart_record.py      the file that lets a run go on where the last one has stopped
resume.py     decides from that file whether a new run resumes the last one, or starts over
unfinished.py lets `health` warn of a run that has stopped
how_far.py     the state of each node, for the user
"""
