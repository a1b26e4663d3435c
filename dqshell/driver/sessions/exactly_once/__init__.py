"""Apply each write exactly once, even if the answer to its COMMIT is lost.

`token` is a mark in the user's database that tells whether a transaction was applied. `writes` adds it to a session's
statements. `in_doubt` settles a COMMIT that had no answer. `journal` stores what cannot be settled yet.
"""
