"""Read the text of SQL: tokens, statements, scripts and parameters; and quote names and values for it.

Other packages ask a `Statement`, or analyse the tokens and trees that this package makes. They must not decide what a
statement does by searching its text, because comments, names and values contain the same words.
"""
