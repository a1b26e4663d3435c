"""The tools that come with the shell. Each folder has a few commands and the work behind them, and can be skipped.

    report         describes a cluster on one page, for a ticket
    kube           reads Kubernetes' objects from the table `kine`, and writes earlier versions back
    offline        runs SQL on files instead of a cluster
    diff           tells how two databases differ, and what a script would change
    import_export  loads tables from files, and writes them to files: import, export and .dump
    archive        keeps the history for longer than the nodes do
    compare        finds out whether all nodes hold the same data
    backups        backs up a database, and restores it
    recovery       inspects the directories of stopped nodes, and makes a new cluster from them
    history        tells from a node's data directory what has changed and when, and undoes it

In each tool, `commands` talks to the user. A tool imports only those below it in this list, and none imports `kube`.
Nothing outside this package imports a tool: commands/framework/catalog.py names them as text.
"""
