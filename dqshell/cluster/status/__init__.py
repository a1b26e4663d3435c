"""Ask the nodes of a cluster, combine their answers, and judge its health. Nothing here changes the cluster.

To probe a cluster is to ask its nodes who leads and who the members are. The result is a View, with one Node for each.

    target.py                          which cluster a command works on, and how to reach it
    cluster_probe.py, cluster_view.py  one probe, and the View that it returns; begin to read here
    lookup.py                          finds the leader or one node, without waiting for the others
    poller.py, waiting.py              repeat probes until there is a leader, or until a node is back
    quorum.py                          the members as plain data, and the arithmetic of majorities
    health.py                          the verdict on a View, with findings from absences.py and agreement.py
    restart_advice.py, stall.py        when the restart of a running node may be advised
    trouble_advice.py                  loads the advice for a cluster in trouble in advance
    application_members.py             the application's own list of members, which application_health.py judges
    events.py                          what has changed from one View to the next
    naming.py, this_machine.py         which node the user means by a name, or by `self`
"""
