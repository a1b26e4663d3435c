"""Read the text of SQL: tokens, statements, scripts and parameters; and quote names and values for it.

Other packages ask a `Statement`, or analyse the tokens and trees that this package makes. They must not decide what a
statement does by searching its text, because comments, names and values contain the same words.

The basic modules build on each other: patterns.py has the regular expressions for quotes and comments, splitter.py cuts
a script into statements, tokens.py cuts a statement into tokens, and tree.py nests those by their parentheses.
statement.py tells what a statement does, and statement_target.py to which table. Most other modules answer one narrow
question.

A folded name, which many of them return, has its ASCII letters in lower case, as SQLite compares names (quoting.py).
"""
