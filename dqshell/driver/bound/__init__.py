"""Find an upper bound for the work of a statement, without running it.

If a leader stops answering during a statement, that statement may be the cause, and could hang the next leader, too. So
sessions/retry_rule.py sends it again only if it cannot run for long. Work is measured in examined rows, from the next
leader's EXPLAIN and its row counts.

    work.py          adds up a statement, its triggers and its foreign keys, each as a query, and words the verdict
    rewriting.py     writes those queries
    program.py       bounds one query, by the loops in the bytecode that the server has compiled for it
    tables.py        counts the rows that each loop can meet
    large_values.py  weighs the functions that make large values

Nothing here uses a sample or a typical size, and whatever is not understood raises Unbounded. The prompt's question
may guess, so it has an estimate of its own (see sql/cost/).

So these statements are not retried, although they may be quick:

- a recursive query, a recursive trigger, or a circle of ON UPDATE actions;
- any loop over a table of more than three million rows, unless a LIMIT ends it and nothing filters it. A lookup by a
  unique key is no such loop;
- a large join without an index, with a subquery, or by a column with a very frequent value, even if few rows match;
- json_each of a computed value, a full-text index of more than about 6 MB, and other virtual tables;
- a subquery in an upsert or after RETURNING, and zeroblob, randomblob or printf with a computed size;
- a statement on a table that its transaction has created or altered, except a plain INSERT into a new table;
- any loop in a transaction that has run more than 2,000 different writes.

The limit is three million rows because a slow join of that size takes about as long as the usual election timeout of
3 s. Working out the bound for a table of that size takes 0.4 s. The bound lets 27 of 30 ordinary queries be retried,
and none of 10 harmful statements, all of which a language model has written. These figures are from
`./dev bench bound`, with dqlite 1.18.7 on an AMD EPYC.
"""
