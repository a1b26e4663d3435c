"""Decide whether another process can continue a script exactly, from any of its items on.

An item is a statement or a dot-command. After a failure, `--resume-from N` runs a script again, but skips the items
before number N. That is wrong if the rest needs something that died with the first process, such as a temporary table.

    ledger          records what each item leaves behind
    needs           holds what cannot be made again, such as temporary objects and the values of parameters
    looking_ahead   checks whether the rest of the input uses any of that; upcoming.py reads the rest for it
    shell_lines     knows which shell commands can be run twice
    withheld        stores the reasons against resuming that the text of the script does not show

commands/sql/resuming.py puts these together, and commands/sql/resumable.py describes each dot-command to the ledger.
"""
