"""Take nodes out of service and back, one alone or all in turn.

drain.py           prepares the cluster for a node going down: it moves the leadership, and perhaps the vote, away
reboot_gate.py     the further conditions of `drain --strict`, for unattended reboots
undrain.py         reverses a drain when the node is back
catch_up_check.py  checks that the node has caught up then
rolling/           drains, restarts and undrains each node in turn
"""
