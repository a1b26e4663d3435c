"""Inspect and recover the data directories of stopped nodes.

`inspect` says what a directory has, and what is wrong with it. `recover` makes a new cluster from the remaining nodes
after a majority is lost. Both read the files through the package data_directory.

    Finding directories
    data_places                            at a path, or in a tar file
    local_directories, running_directory   those of this machine's nodes
    all_databases                          the databases of a running cluster, from one of those
    data_owner, spares                     whose directory it is, whether that node runs, and whether it gets entries

    Inspecting
    inspect                                start here; causes does the same for a node that does not answer
    steady_reading                         read a directory although its node runs, or starts meanwhile
    diagnosis, deleted_databases           what damage means for the node, and its remedy
    app_files, disk                        go-dqlite's own files, and the free space
    parting                                whether one cluster has become two
    soundness, unknown_schema              SQLite's check, of copies that database_copies and page_file write

    Recovering
    node_directory, planning               read the directories, and make the plan and its text: start here
    recovery                               the plan, and whether it is safe
    losses, other_members                  what it loses, and whether the old cluster still runs
    recover_directory                      replace the directory, or undo that
    recovery_steps, new_machine, placing   what the user must do afterwards

    Reading what `dqshell archive` has written
    packed, packed_file, file_times        its log
    saved_member                           the member's other files; member_flaws and member_database examine them
"""
