"""Decide what is to be done, before anything is changed.

plan.py             makes the steps for a request such as `remove`, and finds their dangers; begin to read here
choice.py           chooses the next leader or voter, with the user's preferences from policy.py
remedy.py           names the next step for a plan that is refused
approval.py         decides whether an approved plan still holds, from the changes that member_differences.py finds
recheck.py          probes the nodes again for that decision
drain_records.py    stores what a drain has changed, for `undrain`
known_databases.py  finds the databases that a change may open without creating them
"""
