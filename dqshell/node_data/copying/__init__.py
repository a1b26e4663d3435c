"""Copy a database to this machine. A node is asked for its pages in a way that does not crash it.

backup        writes, checks and verifies a backup and its manifest
dump          chooses a safe way to get a database from a node, with by_sql and followers
scratch_copy  a temporary copy that is only queried; copy_rows takes the rows from it
"""
