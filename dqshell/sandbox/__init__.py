"""Run a throw-away cluster of real dqlite nodes on this machine.

    local      the sandbox as a whole; config/sandbox_file.py has the file that describes it
    forming    prepares a new one: ports, a certificate, one cluster of the nodes
    starting   starts nodes, and waits until they are ready
    processes  starts, finds and ends the nodes' processes, and cleans up after an owner that was killed
    node       runs one node in its own process, because a failed assertion in libdqlite ends the process
    gate       puts TLS in front of a node

Linux only, like libdqlite. This package imports nothing, so it costs nothing if it is not used.
"""
