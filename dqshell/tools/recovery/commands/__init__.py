"""The commands `inspect` and `recover`.

Before a recovery, ways_to_members.py finds out how to ask whether the cluster still runs. After it, outdated_servers.py
finds the settings that the user must update.
"""
