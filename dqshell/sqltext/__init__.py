"""Read the text of SQL: tokens, statements, scripts and parameters; and quote names and values for it.

No other package decides anything by looking for words in SQL. It asks this one.
"""
