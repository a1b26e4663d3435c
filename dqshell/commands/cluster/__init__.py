"""Commands for running nodes: look at them, and change the cluster.

nodes.py examines a cluster. transfer_command.py moves the leadership, membership.py changes members and roles,
maintenance.py has `drain` and `undrain`, and rolling.py restarts all nodes in turn. The plans come from the package
dqshell/cluster, and framework/interactive_admin.py shows them and asks.
"""
