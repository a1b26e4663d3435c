"""Work out the settings of a run, such as its servers, certificates and time limits.

A setting can come from four sources, of which the first one wins: an option, an environment variable, config.toml, or a
profile. A profile reads the settings from the files of an application on this machine, as with `-C microk8s`.

setting_keys.py lists everything that can be configured, and settings.py decides what applies to one run. For its
sources, file.py reads a config.toml, merged.py combines the user's file with the machine's, profiles.py defines
profiles, servers.py reads the value of -s, and sandbox_file.py reads the description of a throw-away cluster on this
machine.
"""
