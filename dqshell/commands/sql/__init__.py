"""The command that runs SQL, and the interpreter of its input.

run.py is the command: it finds the database and the input. interpreter.py runs that input, one statement or dot-command
after another. resuming.py and resumable.py decide where a script that has stopped can go on. offline.py opens a
database from files instead of a cluster, and kubernetes.py warns before SQL that would break Kubernetes.
"""
