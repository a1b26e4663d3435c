"""Apply each write exactly once, even if the answer to its COMMIT is lost.

Without this optional feature, such a transaction is "in doubt", and its outcome is unknown. With it, each transaction
also writes a "commit token", its number, into a small table. The next leader can then tell whether it was applied,
which is called "settling" it.

    token.py     the table, and the SQL that writes and checks a token
    writes.py    adds tokens to a session's statements
    in_doubt.py  settles a COMMIT that had no answer
    journal.py   stores on disk what cannot be settled yet
"""
