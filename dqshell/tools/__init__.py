"""The tools that come with the shell. Each is the work behind a few commands, and the shell itself needs none of them.

    kube           reads Kubernetes' objects from the table `kine`, and writes earlier versions back
    import_export  loads tables from files, and writes them to files: import, export and .dump
    archive        keeps the history for longer than the nodes do
    compare        finds out whether all nodes hold the same data
    history        reads from a node's data directory what has changed and when, and undoes it
    backups        copies a database from a running cluster, and restores it
    recovery       examines the directories of stopped nodes, and makes a new cluster from them

A tool imports only those below it in this list. Outside this package, only `commands` and `monitoring` import a tool.
"""
