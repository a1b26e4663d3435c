"""Keep the history of a cluster's databases for longer than its nodes do.

A node deletes old segments, and with them the history. Each run of `dqshell archive` copies what is new before that.
An archive is a folder with the files of a data directory, compressed: metadata, snapshots, and segments of the log. So
the code that reads a node's directory reads an archive, too (see node_data/places/packed.py).

    commands       the command
    copying        copies the new entries and snapshots of a node
    member         keeps the application's own files of that node, such as its certificates
    setbacks       decides which of those are damaged, and must not replace the saved ones
    store          writes, merges and removes the files of an archive
    retention      whether runs are frequent enough, and what --keep removes
    summary        tells what an archive has and lacks, and which gaps no longer count as a failure
    checking       proves that every moment can be rebuilt

These situations are recognised, because a backup must neither lose nor mix anything:

    situation                                      what happens
    interrupted, killed, or the disk is full       a file gets its name when it is complete and synced; the next run
                                                   continues after the last one
    two runs at the same time                      the second one ends with an error
    the node has removed entries before the copy   the gap is reported; a new snapshot follows it. Moments before and
                                                   after it can be rebuilt
    a file of the archive is lost                  it is copied again if the node still has its entries; otherwise each
                                                   run reports the gap, until it is accepted
    a clock was wrong                              times out of order are not used (node_data/places/file_times.py)
    the node dropped uncommitted entries           the archive drops the same entries
    after an election
    the node was wiped, and joined again           like any node: its new log continues the archive, or there is a gap
    the node is behind, or was cut off             nothing changes, and a notice says so
    the node is new, or was wiped                  an error; nothing changes
    the cluster was restored, or it is another     an error; nothing changes, because the archive has committed entries
    cluster                                        that this node does not have
"""
