"""Talk to one node: send a request, wait for its answer, and limit that wait.

    connection.py, requests.py   the requests of dqlite's protocol: those that run SQL, and all others
    exchange.py                  the bytes and time limits below them
    silence.py                   tells a slow node from a lost connection
    spool.py                     stores results that the caller wants late
    open_reads.py                lists the reads that must be finished before the program ends or is suspended
    crashes.py, wide_rows.py     keep requests from crashing nodes
    signals.py                   adds the statement's outcome to the exception of a signal handler
    limits.py, listener.py       the time limits and the callbacks that all layers of the driver share
    trace.py                     writes the requests and answers to a trace file

Nothing here looks for the leader, or decides what became of a statement. routing/ and sessions/ do that.
"""
