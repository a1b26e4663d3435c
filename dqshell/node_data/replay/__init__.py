"""Read the log of a data directory or an archive, and rebuild its databases as of any entry.

    opened           a database as of one entry, or any SQLite file, for SQLite and for a session
    moment           the pages of the databases as of one entry
    timed_log        the entries of a directory: their terms, and between which times they were written
    segment_outline  what the entries of a segment do, so that an archive need not be unpacked
    reach            how far back a directory knows the history
    page_schema      the tables of a database, and their rows
    btree            decodes pages

Begin with a place, which `find_data` finds in a directory or an archive:

    with open_log(place) as log:
        log.first, log.last                       # the entries that it has
        log.events                                # each with its index and term, and what it did
        log.bounds(index)                         # the times before and after which an entry was written
        log.committed                             # the last entry that is certainly committed
        write_moment(log, "library", index, file)
        Moment(log, index).of("library").read(1)  # a page as of an entry
"""
