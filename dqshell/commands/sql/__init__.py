"""The command that runs SQL, and the interpreter of its input."""
