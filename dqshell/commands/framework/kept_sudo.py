"""Find out whether the user has typed sudo before dqshell, and what a suggested command must repeat of that.

A command that a message suggests must work when the user copies it into the same shell. sudo drops most variables, and
does not search the user's PATH. So writer.py begins each suggestion with the words that `typed_sudo` returns:

    typed      sudo DQSHELL_CLUSTER=lxd /home/ada/.local/bin/dqshell health
    suggested  sudo DQSHELL_CLUSTER=lxd /home/ada/.local/bin/dqshell nodes

A variable whose value may be secret is passed on with --preserve-env=NAME, so that the value is not printed.
"""

import os
import pwd
import re
import sys
from collections.abc import Mapping

from ... import applications
from ...config import settings
from ...config.setting_keys import CLUSTER
from ...shell_command import Sudo
from .kept_options import can_be_shown

# A word that names this program, as in "/usr/bin/timeout 5 dqshell health".
_OUR_NAME = re.compile(r"(?:^|[ /])dqshell(?:[ \\]|$)")

# Where sudo looks for programs on Debian and Ubuntu (secure_path). It does not find what pipx has installed for a user.
_SUDO_PATH = ("/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin")

# The variables that choose a cluster, or the files that we keep about it.
_KEPT_VARIABLES = (
    settings.CONFIG,
    settings.NAME,
    *(key.variable for key in CLUSTER.values() if key.variable),
    *(application.variable for application in applications.ALL if application.variable),
    "DQSHELL_ROOT",
    "DQSHELL_LIBDQLITE",
    "XDG_CONFIG_HOME",
    "XDG_STATE_HOME",
)


def typed_sudo(variables: Mapping[str, str]) -> Sudo | None:
    """How sudo has started this run; None if it has not.

    A shell from `sudo -i` passes on sudo's variables, too. There, the user needs no sudo, and may not be allowed it.
    """
    if not _OUR_NAME.search(variables.get("SUDO_COMMAND", "")):
        return None
    user, home = _account()
    as_user = ("sudo", "-u", user) if os.geteuid() else ("sudo",)
    # Nothing tells `sudo -E` from `sudo NAME=value`. The second form does the same for both.
    kept = {name: variables[name] for name in _KEPT_VARIABLES if name in variables}
    if variables.get("HOME", home) != home:
        kept["HOME"] = variables["HOME"]
    secrets = [f"--preserve-env={name}" for name, value in kept.items() if not can_be_shown(value)]
    assignments = [f"{name}={value}" for name, value in kept.items() if can_be_shown(value)]
    of_applications = [f"{one.variable}={kept[one.variable]}" for one in applications.ALL if one.variable in kept]
    return Sudo(
        as_user, for_tools=("sudo", *of_applications), dqshell=(*as_user, *secrets, *assignments, *_this_program())
    )


def _account() -> tuple[str, str]:
    """The name of the user that we run as, as sudo takes it, and the home directory."""
    try:
        account = pwd.getpwuid(os.geteuid())
    except KeyError:
        return f"#{os.geteuid()}", ""
    return account.pw_name, account.pw_dir


def _this_program() -> tuple[str, ...]:
    """The words by which sudo finds this installation of dqshell."""
    path = sys.argv[0]
    directory, name = os.path.split(path)
    if name == "__main__.py":
        return sys.executable, "-m", "dqshell"
    if directory in _SUDO_PATH:
        return (name,)
    return (path,)
