"""Find an upper bound for the work of a statement, without running it.

If a leader stops answering during a statement, that statement may be the cause, and could hang the next leader, too. So
sessions/retry_rule.py sends it again only if it cannot run for long. Work is measured in examined rows, from the next
leader's EXPLAIN and its row counts.

    verdict.py       compares the bound with the limit, and words the result
    work.py          adds up a statement, its triggers and its foreign keys, each as a query
    rewriting.py     writes those queries
    program.py       bounds one query, by the loops in the bytecode that the server has compiled for it
    tables.py        counts the rows that each loop can meet
    large_values.py  weighs the functions that make large values

Nothing here uses a sample or a typical size, and whatever is not understood raises Unbounded. The prompt's question
may guess, so it has an estimate of its own (see sql/cost/).
"""
