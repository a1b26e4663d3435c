"""Find the leader of a cluster, keep a connection to it, and notice when it leads no longer.

A session uses a `Link` (link.py), which is its connection to whichever node leads. The other files serve that:

    finding the leader    leader.py, remembered_members.py; advice/ explains a failure
    the right cluster     cluster_identity.py, known_cluster.py, named_servers.py, witness.py
    reaching nodes        network.py, from_settings.py, kept_connections.py
    asking many nodes     probe.py; countdown.py repeats that until something has happened
    waiting for answers   reply.py, packet_loss.py
    stale reads           stale_reads.py
    existing databases    databases.py, database_names.py; cluster_cache.py stores them, and the members
    mixed releases        member_releases.py
"""
