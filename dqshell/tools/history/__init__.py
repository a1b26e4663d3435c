"""Read the history of a cluster's databases from a node's data directory, whether the node runs or not.

The log holds whole pages for every transaction. So it tells which rows each one has changed, with their old and new
values. node_data/replay/ reads the log, and rebuilds the pages as of any entry. commands/ has the command.

    history       what happened, entry by entry, and about when
    entry_times   estimates the times of entries
    selection     chooses entries and changes, as a user names them
    times         reads times as people type them
    change_lines  writes changed rows as lines for people

    undo  the SQL that undoes transactions

    changes    the changed rows of a transaction
    sieve      lets a search skip rows whose bytes cannot contain its text
    following  the changes of one table or row, without reading the other entries
    trees      which table or row a page belongs to

Begin with a place, which `find_data` finds in a directory or an archive:

    with open_log(place) as log:
        for step in history(log, log.first, log.last):
            step.time, step.changes  # the changed rows

Pages are in temporary files, so memory does not grow with a database, but with the largest transaction.
"""
