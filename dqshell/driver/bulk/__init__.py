"""Insert many rows with few requests, for `import`, `restore`, `executemany` and scripts of INSERTs.

A pack is the rows of one INSERT statement, and a batch is the packs of one transaction.

    insert.py           `Bulk`, the entry: collects rows, commits each batch, and repeats a batch after a failover
    batch.py            sends one batch, and finds the rows that cannot be inserted
    pack.py             holds and encodes the rows of one statement
    merge.py            updates or skips the rows that the table has already
    self_references.py  reorders the rows of a table that refers to itself
    joining.py          decides whether single INSERTs may be joined into one
"""
