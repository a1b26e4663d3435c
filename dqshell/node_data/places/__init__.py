"""Find data directories, and tell whose they are.

data_places                           at a path, or in a tar file
local_directories, running_directory  those of this machine's nodes
all_databases                         the databases of a running cluster, from one of those
data_owner, spares                    whose directory it is, whether that node runs, and whether it gets entries
steady_reading                        read a directory although its node runs, or starts meanwhile
disk                                  whether the node can still write there
set_aside                             the old directories that a recovery leaves
packed, packed_file, file_times       read an archive as if it were a data directory
"""
