"""Say what to do about nodes that do not answer, and about a cluster without a leader.

Each check reports a `Finding` (finding.py), and next_steps.py chooses one step for each node from all of them.
outage.py works out how a cluster can get a leader again. For that, absent.py classifies the nodes that do not answer,
conflicts.py notices that there may be two clusters, and last_resort.py words the advice to run `recover`.
"""
