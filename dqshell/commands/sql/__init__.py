"""The command that runs SQL, and the interpreter of its input.

sql_command.py is the command, and finds the database. feeding.py hands the input to interpreter.py, which runs one
statement or dot-command after another. resuming.py and resumable.py decide where a script that has stopped can go on.
kubernetes_guard.py warns before SQL that would break Kubernetes.
"""
