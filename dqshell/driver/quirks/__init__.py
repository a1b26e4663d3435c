"""Describe the flaws of dqlite's releases, refuse statements that would crash them, and work around the rest.

Where a flaw is limited to some releases, its guard applies only to nodes that may run one of them.

    releases.py           lists the flaws, and identifies the release of a node; begin here
    refusals.py           the statements and names that are not sent
    declared_types.py     DATETIME and BOOLEAN columns, with typed_*.py, value_triggers.py and expressions.py
    result_columns.py     results with very many columns, with wide_tables.py
    many_parameters.py    statements with more than 255 parameters
    partial_effects.py    what remains of a statement that has failed
    shrinking.py          when a node survives making a copy of a database
    write_lock.py         waiting for another writer
"""
