"""Tell people and programs how a running cluster is doing. Nothing here knows the command line.

    node_table    the table of `nodes`
    health_check  gathers what `health` judges, and shows the verdict
    examination   looks beyond the answers of the nodes: into an application's tables, and at this machine
    local_node    what is cheap to know about this machine's node
    metrics       the same for Prometheus
    report        the page for a ticket; `anonymous` takes addresses and paths out of it
    watch         follows the cluster; `screen` takes over the terminal, and `on_event` runs commands
    sizes         measures databases, within a short time
    context       what all of them need of the command that calls them

The judgements themselves are in `cluster`: health.py, application_health.py and events.py.
"""
