"""Run SQL: split scripts, run statements with their parameters, and combine those of dumps.

The interpreter (commands/sql/interpreter.py) uses these modules for each statement, in this order:

    script_file, script     read the input, and split it into items: statements and dot-commands
    position                counts the items, and keeps track of nested scripts
    executor                runs one statement on the driver's session, and shows its result
    failures, input_advice  report an error, with a hint and the place at which a script can be resumed (resuming/)
    ending                  ends the input, also after Ctrl-C, and gives the exit code

Before a typed statement, destructive.py and long_statements.py (with cost/) may ask for confirmation. Scripts save
round trips with batches.py for writes, and pipeline.py for queries. listings.py, description.py, references.py and
sizes.py answer the commands that show what a database contains.
"""
