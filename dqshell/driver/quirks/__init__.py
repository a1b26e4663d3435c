"""Describe the flaws of dqlite's releases, refuse statements that would crash them, and work around the rest.

Where a flaw is limited to some releases, its guard applies only to nodes that may run one of them.

    releases.py           lists the flaws, and identifies the release of a node; begin here
    refusals.py           the statements and names that are not sent
    declared_types.py     DATETIME and BOOLEAN columns, with typed_*.py, value_triggers.py and expressions.py
    result_columns.py     results with very many columns, with wide_tables.py
    many_parameters.py    statements with more than 255 parameters
    partial_effects.py    what remains of a statement that has failed
    cut_results.py        a query stays open if its connection ends before its result
    deadly_readers.py     an open read crashes the node while others write
    lost_commits.py       a leader keeps a large commit that the cluster has lost
    lost_locks.py         a lost connection keeps the write lock
    shrinking.py          a copy of a database that has shrunk crashes the node
    restart_marker.py     records on a node that one of these flaws has struck it, and advises its restart
    write_lock.py         waiting for another writer

Some work-arounds lie elsewhere. node/wide_rows.py guards each query of every connection, so it is below this folder.
member_releases.py and stale_reads.py in routing/, and large_loads.py in sessions/, ask the other nodes. The flaws that
decide how a statement is sent are rows of sessions/send_plan.py.
"""
