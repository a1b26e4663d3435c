"""Check what a status probe cannot show: that writes succeed, a node has caught up, and its application is back.

roll_call.py    shows which nodes have caught up and can write, with a temporary spare
write_probe.py  makes a test write, to show that the cluster can commit
catch_up.py     makes a test write, and waits until one follower has it
application_return.py  waits until the application, such as LXD, counts a member as online again
half_upgraded.py      notices members that serve nobody because an upgrade of the application is half done
"""
