"""Read the history of a cluster's databases from a node's data directory, whether the node runs or not.

The log holds whole pages for every transaction. So it tells which rows each one has changed, with their old and new
values, and any moment can be rebuilt.

    log         the entries of a directory: their terms, and between which times they were written
    outline     what the entries of a segment do, so that an archive need not be unpacked
    reach       how far back a directory knows the history
    moment      the pages of the databases as of one entry
    history     what happened, entry by entry, and about when
    clock       estimates the times of entries
    selection   chooses entries and changes, as a user names them
    times       reads times as people type them
    lines       writes changed rows as lines for people

    undo        the SQL that undoes transactions
    opened      a database as of one entry, for SQLite and for a session
    log_writer  adds a transaction to the log of a stopped node

    changes     the changed rows of a transaction
    sieve       lets a search skip rows whose bytes cannot contain its text
    following   the changes of one table or row, without reading the other entries
    trees       which table or row a page belongs to
    schema      the tables of a database, and their rows
    btree       decodes pages

Begin with a place, which `recovery.data_places.find_data` finds in a directory or an archive:

    with open_log(place) as log:
        log.first, log.last                      # the entries that it has
        log.events                               # each with its index and term, and what it did
        log.bounds(index)                        # the times before and after which an entry was written
        log.committed                            # the last entry that is certainly committed
        for step in history(log, first, last):
            step.time, step.changes              # the changed rows
        write_moment(log, "library", index, file)
        Moment(log, index).of("library").read(1)  # a page as of an entry

Pages are in temporary files, so memory does not grow with a database, but with the largest transaction.
"""
