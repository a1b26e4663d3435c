"""Read a dqlite node's data directory without libdqlite: decode its files into entries and pages.

A data directory has no file that SQLite could open, and the protocol cannot reach a node that does not start. So
`inspect`, `recover`, `history`, `archive` and `backup --directory` read the node's own files through this package.

    directory          everything in a directory: start with `read_directory`
    directory_content  what that returns
    listing            only the names of its databases, and its members; this is quick
    pages              the pages of its databases, from a snapshot and the log
    header             the fields in the first page of a database
    log                the entries of a series of segments
    tail               the transactions that a running node appends
    chain              which segments form the log, also if some overlap
    repeats            open segments that repeat entries of the log
    stale              open segments of an older copy, for readers of the log alone
    misplaced          files of the log in subfolders, or under other names
    misnumbered        closed segments whose names have the wrong indexes
    left_out           the transactions that a file has and the log lacks
    file_entries       the entries of one file by itself
    node_start         what a node makes of the same files, which may be less
    names              file names
    metadata           the term and the vote
    segments           batches of entries in closed and open segments, and what an entry does to a database
    configuration      the members, in an entry or a snapshot
    lz4                the compression of snapshots
    folders            where the files are: a stopped node, a running one, an archive
    source             reads parts of a file or of bytes, and computes checksums
    damage             possible problems
    recovered_log      writes the log of a new cluster

Every `decode_...` and `read_...` accepts any bytes. It returns their meaning, or raises Damaged with the offset.
`read_directory` raises only OSError: it collects damage, and reads at least as far as a node could. The `encode_...`
functions produce the same bytes as a node.

    directory = read_directory(path)
    directory.last                    # LogPosition(term, index) of the last entry; the greater one is the newer log
    directory.configuration.members   # the present members
    directory.damage                  # empty if nothing is damaged

Roles have the numbers of the client protocol: 0 voter, 1 stand-by, 2 spare. `configuration` converts them, because they
have other numbers on disk.
"""
