"""Move the leadership, and use that to prove which voters can commit together.

transfer.py          chooses the next leader, and tries until the leadership has moved; begin to read here
handover.py          makes one such attempt
transfer_guards.py   lets running writes end before a transfer, and checks afterwards that the new leader serves
old_leader.py        protects the node that hands over from the flaws of its release
quorum_check.py      decides which voters must lead in turn to prove that they can commit, and judges the result
leadership_round.py  passes the leadership around for that check
"""
