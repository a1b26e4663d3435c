"""Run statements and transactions on whichever node leads, and decide the outcome of each.

Begin with session.py. It hands each statement to run.py, which tries one leader after another. In each attempt,
preparing.py checks the statement, and wrapped_sending.py and sending.py send it by the rules of send_plan.py. After a
failure, settling.py applies the rules of outcome.py. They share state.py and transaction.py.

The other files each solve one problem, and are called from these:

    retries after a failure       retry_rule.py, large_loads.py, exactly_once/
    lost with a connection        temporary.py, counters.py, counter_uses.py
    open reads that harm a node   background.py, idle_timeout.py
    a missing database            creation.py, stand_in.py
    surprises for the user        foreign_keys.py, cascades.py, dropped_tables.py, further_rows.py, ignored_pragmas.py
    parameters and bulk work      binding.py
    dqshell's own statements      atomic.py, own_queries.py
"""
