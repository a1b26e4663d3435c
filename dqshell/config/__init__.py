"""Named clusters, paths, environment variables, and their precedence: option > environment > file > profile.

`schema` is the table of everything that can be configured, `settings` decides what is in force for one run. Its
sources: `file` reads a config.toml, `merged` combines the user's with the machine's, `profiles` says how a name finds a
cluster on this machine, and `servers` reads what -s can be.
"""
