"""List the databases of a cluster. This is the command `databases`, and `\\l` at the prompt."""

import click

from ...cluster.planning.known_databases import found_earlier
from ...cluster.status.cluster_probe import probe
from ...cluster.status.waiting import wait_for_confirmed_leader
from ...errors import NoLeader
from ..framework.call import Call
from ..framework.options import show_options
from ..framework.parsing import Command
from ..framework.result import CommandResult


@click.command(cls=Command)
@show_options
def databases(call: Call) -> CommandResult:
    """List the databases of the cluster, one name on each line. Deleted databases are left out.

    dqlite does not tell clients which databases exist, so dqshell reads the names from the data directory of a voter or
    a stand-by on this machine. For a cluster of your own, name that directory in the setting `directory`.
    Without it, dqshell lists the databases that you have used in this cluster, and says on
    standard error that the list may be incomplete.

    Examples:
      dqshell -C prod databases
      sudo dqshell -C juju databases -f json | jq -r '.[].name'

    The directory of a spare, or of a node that is down, may lack some databases, and may have some that were deleted
    since. dqshell lists them, with the same notice. It ignores the directory of another cluster.
    """
    policy = call.policy()
    try:
        view = wait_for_confirmed_leader(call.target, call.console)
    except NoLeader:
        view = probe(call.target)
        if not (policy.existing or policy.list_databases(view).names):
            raise
    found = policy.list_databases(view)
    names = set(found.names)
    if not found.is_complete:
        names.update(policy.existing or ())  # at the prompt, the open database
        if view.leader is not None:
            names.update(found_earlier(view, call.target.network, policy))
        call.console.caveat(f"the list may be incomplete or out of date: {found.doubt}")
    return CommandResult.table(["name"], [[name] for name in sorted(names)], sorted(names))
