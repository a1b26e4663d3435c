"""Move the leadership without damage to the node that hands over.

transfer.py          chooses the next leader, and tries until the leadership has moved; begin to read here
handover.py          makes one such attempt
transfer_request.py  sends the request TRANSFER
old_leader.py        protects the node that hands over from the writes of its clients
write_locks.py       holds the write locks for that
busy_locks.py        keeps those locks until the leader has stepped down, or has refused
transfer_guards.py   checks that the new leader serves
elections.py         passes the leadership around, to show that the voters reach each other
"""
