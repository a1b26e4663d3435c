"""Check what a status probe cannot show: that writes succeed, a node has caught up, and its application is back.

write_probe.py    makes a test write, to show that the cluster can commit
catch_up.py       makes a test write, and waits until one follower has it
hanging_write.py  remembers a test write of either kind whose commit never ended
application.py    waits until the application, such as LXD, counts a member as online again
upgrade.py        notices members that serve nobody because an upgrade of the application is half done
"""
