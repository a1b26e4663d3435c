"""Turn a command line into a call of one command, and its result or error into an exit code.

The commands themselves are in `commands`. main.py runs the process, and command_group.py is the click group that finds
the command. suspending.py handles Ctrl-Z. reporter.py switches on bug reports (bug_report.py), the debug log and the
trace. The rest serves special ways to call the program: Tab in a shell (completion.py), under the name `dqlite`
(go_dqlite.py), and --version (versions.py).
"""
