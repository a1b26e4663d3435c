"""Estimate how much work a statement is for the server, without running it.

dqlite cannot cancel a statement, so the prompt asks before one that would examine a huge number of rows (see
sql/long_statements.py). Begin with estimate.py, which uses the other modules in this order:

    named_tables  looks up the tables and views that the statement names
    outline       reads its conditions, groups and limits, and follows columns through subqueries
    plan_rows     reads the server's EXPLAIN QUERY PLAN
    table_sizes   counts the rows of each table
    nests         adds up the work of the plan, loop by loop, from samples.py if necessary
"""
