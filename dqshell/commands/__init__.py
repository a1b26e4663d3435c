"""Run the commands, for the command line and for the prompt, and report their results.

A command is a function with click's decorators. It gets a `Call`, which has the options, the cluster and the console,
and usually returns a `CommandResult`. Its docstring is its help. A command checks its arguments and talks to the user,
and leaves the work to lower packages, such as cluster/ and sql/. A dot-command is one that is typed at the prompt or
in a script, such as `.tables`. Many commands are available in both ways: `dqshell nodes` and `.nodes`.

framework/ has what all commands share, and its catalog.py lists them. sql/ runs SQL and scripts, and prompt/ has the
dot-commands that the command line lacks. The other folders have the commands, by subject. The commands of a
tool are in that tool's own folder.
"""
