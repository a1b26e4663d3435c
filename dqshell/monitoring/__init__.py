"""Tell people and programs how a running cluster is doing. Nothing here knows the command line.

    examination   the one place where the findings are gathered. Its checks are in:
                      database_content    the application's tables, an unfinished restore, and the sizes of databases
                      local_certificates  the certificates on this machine
                      local_node          the faults of this machine's node, and why it does not answer
    node_table    the table of `nodes`
    health_check  adds the tests that `health` can make (`prove`, `caught_up`), and shows the verdict
    metrics       the same for Prometheus
    watch         follows the cluster; `screen` takes over the terminal, and `on_event` runs commands
    context       what all of them need of the command that calls them

The judgements themselves are in cluster/status/: health.py, application_health.py and events.py.
"""
