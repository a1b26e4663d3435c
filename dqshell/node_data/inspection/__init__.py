"""Find out what a data directory holds, what is wrong with it, and what that means for its node.

inspect                       start here; causes does the same for a node that does not answer
diagnosis, deleted_databases  what damage means for the node, and its remedy
app_files                     go-dqlite's own files
parting                       whether one cluster has become two
losses                        what a recovery loses, and what a backup from a directory lacks
"""
