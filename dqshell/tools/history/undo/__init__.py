"""Write the SQL script that undoes transactions, for `dqshell history --undo`.

A node's log tells the old and the new values of each changed row. If entry 10 ran `UPDATE users SET role = 'guest'
WHERE id = 7`, the script sets the role back to 'admin'. The hard part is that the database has changed since: user 7
may have been edited, or deleted and replaced by another user with the same id. So the script has checks. A whole undo
rolls back if any check fails. A partial undo (--partial) skips and lists the rows whose checks fail.

The log decides whether a key still means the same row. The cluster may have changed after the log's end, so the script
also compares the rows itself, inside its transaction. Where the log cannot tell, the check is *uncertain*: it gets a
line of its own, ending with "-- in doubt", which a user who knows better can remove.

A partial undo can also *merge* a row: if a later entry has changed only the email of user 7, the role is set back, and
the new email stays.

    net_changes     the net changes of the undone transactions
    current_schema  the tables as they are at the end of the log: keys, foreign keys, and what triggers write to
    later           what the other entries have changed, up to the end of the log, and which of them are undos
    identity        whether a key still means the same row
    merges          which rows a partial undo may merge
    terms           the SQL for one row: its name, its key, its values
    checks          the conditions under which a row cannot be undone, also because of its parent rows
    undo_plan       what the script creates, drops and changes, and in which order
    undo_script     the statements
    result_checks   the statements that check that the rows have their old values, and that no others have changed
    findings        the statements that record failed checks, and commit or roll back
    rehearsal       tries a script on a copy of the database, to know what to advise if it fails
"""
