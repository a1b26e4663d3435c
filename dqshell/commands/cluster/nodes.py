"""Define the commands `nodes`, `leader` and `health`, which show the state of the cluster.

Their docstrings are their help texts. The functions check the options, and leave the work to monitoring/ and
cluster/status/. Monitoring runs these commands often, so each imports only the modules that its options need.
"""

import click

from ...config.setting_keys import MILLISECONDS, number
from ...errors import ConfigurationError, Error, InterfaceError, NoLeader, Refused
from ...errors.classes import Cancelled
from ...errors.facts import ExitCode
from ...output.colours import BAD_VERDICT
from ...shell_command import shell_command
from ..framework.options import show_options, yes_option
from ..framework.parsing import DIRECTORY, Command, ValueKind
lazy from ...cluster.status.cluster_view import Node, View
lazy from ...cluster.status.lookup import connect_to_leader, probe_majority, unconfirmed, why_no_leader
lazy from ...cluster.status.target import Target
lazy from ...cluster.status.waiting import wait_for_confirmed_leader
lazy from ...driver.routing.named_servers import check_servers, unlisted
lazy from ...monitoring import health_check, local_node
lazy from ...monitoring.context import CheckScope
lazy from ...monitoring.metrics import show_metrics
lazy from ...monitoring.node_table import show_nodes
lazy from ...monitoring.watch import watch as show
lazy from ..framework.call import Call
lazy from ..framework.result import CommandResult

_PROMETHEUS = "prometheus"


@click.command(cls=Command)
@click.option(
    "--watch",
    type=ValueKind("[SECONDS]", number(0.1, 3600).parse),
    is_flag=False,
    flag_value=1.0,
    help="keep the list up to date until you press q or Ctrl-C. SECONDS is the time between updates (default 1)",
)
@click.option(
    "--exec",
    type=ValueKind("COMMAND"),
    help="with --watch, run this shell command for each event, such as a change of the leader",
)
@show_options
def nodes(call: Call, *, watch: float | None, exec: str | None) -> None:
    """List the nodes with their roles and states, including nodes that are down.

    With --watch, a terminal shows latencies, leaders and events as they happen. A pipe gets one line of JSON for each
    change.

    Examples:
      dqshell nodes
      dqshell nodes | grep leader
      dqshell nodes --watch
      dqshell nodes --watch 5 --exec 'echo "$EVENT_TEXT" | mail -s dqlite root'
      dqshell nodes -f json | jq -r '.[]|select(.role and (.online|not)).address'

    The state of a working node is "leader" or "follower". It is "online" if the node is a spare, or if the cluster has
    no leader. A state in capital letters needs your attention, and the lines below the table explain why.

    In a pipe, each node is one line with five fields, separated by tabs: id, address, role, state, and the member's
    name in an application such as LXD. No field contains a space, and "-" stands for a missing value. The explanations
    go to standard error. With -f list, csv or json, you get all that is known about each node.

    The lines below the table also tell you if the nodes disagree about who leads, or about who is a member.

    If you name a server that is not a member of the cluster, that server is listed without a role.

    The table also shows which nodes are drained or must be restarted, and which release of dqlite each node runs.
    Nodes do not report their version, so dqshell can only give a range of releases, such as "1.12.0 to 1.18.1".

    To be alerted when the cluster changes, combine --watch with --exec. dqshell runs your shell command once for each
    event, and may run it for several events at the same time. The command gets these environment variables:
    - `EVENT` is node_lost, node_back, node_joined, node_left, role_changed or leader_changed.
    - `EVENT_TEXT` describes the event in a sentence.
    - `EVENT_NODE` names the node that the event concerns.
    - `EVENT_BEFORE` and `EVENT_AFTER` hold the old and the new value of what has changed.
    - `EVENT_TIME` is the time of the event in UTC.
    """
    if watch is None:
        if exec is not None:
            raise ConfigurationError("--exec needs --watch")
        show_nodes(call.console, call.target)
        return
    # At the prompt, the settings may describe another cluster than the one to which .connect has gone.
    name = None if call.at_prompt else call.chosen.name or call.chosen.text("servers")
    try:
        show(call, watch, exec, name or ",".join(call.target.addresses))
    except Cancelled:  # the usual way to leave it
        if not call.at_prompt:
            raise


@click.command(cls=Command)
@click.option("--id", is_flag=True, help="print the leader's id, in decimal, instead of its address")
@click.option(
    "--is",
    "expected",
    type=ValueKind("NODE"),
    help="print nothing, but exit with 0 if NODE is the leader, and with 1 if another node is",
)
@click.option(
    "--fresh",
    is_flag=True,
    help="exit with 3 unless a majority of the voters confirms the leader within --wait seconds",
)
@show_options
def leader(call: Call, *, id: bool, expected: str | None, fresh: bool) -> CommandResult | ExitCode:
    """Print the address of the leader. The exit code is 3 if the cluster has no leader.

    If a job starts on every machine but should run only on the leader, begin it with `leader --is self`. That succeeds
    only on the leader's machine.

    Examples:
      dqshell leader
      dqshell leader --wait 60
      dqshell leader -f json
      dqshell leader --is self && echo "this machine leads"

    A leader that has just lost contact with the majority still claims to lead for some seconds. In that case, dqshell
    prints its address, followed by a notice. To get the exit code 3 instead, add --fresh. The option --is always
    includes this check.

    To wait for a cluster that is still starting, give --wait. The command then keeps trying for that time, even if no
    node answers yet.

    The NODE of --is must be `self`, or a complete address, host, name or id, as `dqshell nodes` shows it. If no member
    matches NODE, the exit code is 2.
    """
    console, target = call.console, call.target
    view = probe_majority(console, target)
    if (fresh or call.must_be_fresh or expected is not None) and not view.leader_is_confirmed:
        try:
            view = wait_for_confirmed_leader(target, console, target.is_patient)
        except NoLeader as error:
            # With --is, a script gets only the exit code. But if no node lists any members, the address may be wrong,
            # so the error is shown.
            if expected is None or call.at_prompt or view.authority is None:
                raise
            console.detail(error.message)
            return error.exit_code
    _refuse_two_clusters(view, target)
    if expected is not None:
        if _whole_member(view, expected).is_leader:
            return ExitCode.OK
        if call.at_prompt:  # nobody sees an exit code there
            raise Error(f"{expected} is not the leader")
        return ExitCode.FAILED
    if view.leader is None and target.wait:
        with connect_to_leader(console, target) as connection:
            found = connection.server
        assert found is not None
        return _leader_result(found.address, found.id, is_confirmed=None, shows_id=id)
    if view.leader is None:
        raise view.no_leader(why_no_leader(view))
    if not view.leader_is_confirmed:
        console.notice(unconfirmed(view.leader))
    return _leader_result(view.leader.address, view.leader.id, view.leader_is_confirmed, shows_id=id)


def _refuse_two_clusters(view: View, target: Target) -> None:
    """Raise Refused if a named server belongs to another cluster, whose leader could as well have answered first."""
    if view.leader is not None and len(target.cluster.servers) > 1:
        address, members = view.leader.address, view.leader.members
        check_servers(unlisted(target.cluster, address, members), address, members, target.network)


def _whole_member(view: View, wanted: str) -> Node:
    """The member with this whole name. Raises ConfigurationError, so that a typo is not a "no"."""
    try:
        node = view.find(wanted)
    except InterfaceError as error:
        raise ConfigurationError(error.message, advice="Give a member's whole address, host, name or id.") from None
    if node.role is None:
        raise ConfigurationError(f"{node.address} is not a member of this cluster")
    return node


def _leader_result(address: str, id: int | None, is_confirmed: bool | None, shows_id: bool) -> CommandResult:
    """`is_confirmed`: whether a majority of the voters names this node as the leader; None if they were not asked."""
    return CommandResult.record(str(id) if shows_id else address, address=address, id=str(id), confirmed=is_confirmed)


@click.command(cls=Command)
@click.argument("database", type=ValueKind("DATABASE"), required=False)
@click.option("--until-green", is_flag=True, help="wait until the cluster is green, for at most --wait seconds")
@click.option(
    "--write",
    is_flag=True,
    help="also check that the cluster can commit, with a test write in DATABASE or in the configured database",
)
@click.option("--prove", is_flag=True, help="also make each voter the leader in turn, to find broken links")
@yes_option
@click.option(
    "--require-leader", is_flag=True, help="also exit with 3 if no majority of the voters confirms the leader"
)
@click.option(
    "--max-latency",
    type=ValueKind("MS", MILLISECONDS.parse),
    help="report each voter that takes more than MS milliseconds to answer",
)
@click.option(
    "--directory",
    type=DIRECTORY,
    help="check the data directory DIR of the node on this machine for faults. With -f prometheus, the time of "
    "the last election is also read from DIR",
)
@click.option(
    "--cluster-label",
    type=ValueKind("NAME"),
    help="with -f prometheus, set the label `cluster` of the metrics to NAME  [default: the name given with -C]",
)
@show_options
def health(
    call: Call,
    database: str | None = None,
    *,
    until_green: bool,
    write: bool,
    prove: bool,
    require_leader: bool,
    max_latency: float | None,
    directory: str | None,
    cluster_label: str | None,
    wait: float | None,
    format: str | None,
    quiet: bool,
    verbose: int,
) -> CommandResult | ExitCode:
    """Check whether the cluster is healthy, and list its problems.

    The exit code is 0 if the cluster is green (healthy), even with warnings. It is 3 if no leader can be reached, and 6
    for any other problem.

    Examples:
      dqshell health
      sudo dqshell -C lxd health
      dqshell health --until-green --wait 120
      dqshell health --prove --write library
      dqshell health -q --require-leader --max-latency 200
      dqshell health -f prometheus

    The result begins with a verdict on the whole cluster, such as "green" or "degraded". The next line names the
    leader. If no member answers, the verdict is "unknown", because the cluster may be working although this machine
    cannot reach it.

    If the cluster has no leader, `health` waits up to --wait seconds for an election. If you give --wait yourself, it
    also waits for nodes that are still starting, until there is a leader. With --until-green, it waits for all problems
    to end. The tests of --write and --prove run once, after the waiting has ended.

    A green verdict does not mean that you may reboot a machine, because a drained node and a mix of dqlite releases are
    only warnings. Before a reboot, run `drain --strict`.

    On a terminal, nodes that have the same problem are named together. Add -v to list each node separately, and to see
    minor findings.

    For a monitoring system, choose one of these outputs:
    - `-q` prints a single line with the first problem. If there is no problem, the line shows the first important
      warning, and the first check that could not be made.
    - `-f json` prints an array that contains one object. Its key write_succeeded has the result of --write.
    - `-f prometheus` prints metrics for the textfile collector of node_exporter.

    After its test write, --write also says whether each voter and stand-by has caught up (in JSON, under the key
    caught_up). For that, dqshell adds a temporary spare, and removes it again. A voter that needs more than --timeout
    seconds is a problem. To allow another time, give --wait. This check is left out with -q and for Prometheus. In a
    cluster of two members, dqshell reads the log of the node on this machine instead (see the key local_write).

    Use --prove to find voters that cannot connect to the other voters, or whose answers are lost. Without --prove, such
    a voter counts as online as long as it follows the leader.

    The elections of --prove pause writes briefly, roll back open transactions, and may leave another voter as the
    leader. If dqshell cannot make the check safely, the exit code is 7 although the cluster is healthy. From dqlite
    1.18.2 on, the check needs the write lock of a database, so give DATABASE if no database is configured.

    If a database is configured, `health` also reports whether a restore into that database was left unfinished.

    To check an application such as LXD as well, select its cluster with -C, or name its DATABASE. dqshell then also
    reports:
    - problems with the application's own list of members, and members that are offline or evacuated;
    - unfinished upgrades, and problems with certificates;
    - in Kubernetes, a stalled watch and an overdue compaction, which dqshell-kube(1) explains;
    - why the node on this machine is down, if its data directory shows the cause.

    `health` also checks the data directory of the node on this machine. It reports a disk that is full or read-only, an
    attempt to join the cluster that cannot succeed, and files that were cloned from another machine. It cannot check
    the disks of other machines, so run it on each machine.

    You can name the local node's data directory with --directory, or in the cluster's setting `directory`. Otherwise,
    dqshell uses the application's directory, or the folder of the cluster.yaml from which it has read the servers. If
    you run dqshell as root, it also finds the directory of any running go-dqlite program that uses dqlite 1.16.5 or
    later.
    """
    if format == _PROMETHEUS:
        call.values["format"] = None  # it is no format for other results
    elif cluster_label is not None:
        raise ConfigurationError("--cluster-label is only for -f prometheus")
    directory = directory or call.local_directory
    scope = CheckScope(database, directory=directory)
    if write:
        scope = CheckScope(write_to=database or call.database, directory=directory)
        if not scope.write_to:
            advice = f"Run:\n  {shell_command('dqshell', 'health', '--write', 'DATABASE')}\n{call.which_databases()}"
            raise ConfigurationError("--write needs a database that exists", advice=advice)
    options = health_check.HealthOptions(scope, prove, max_latency, log_wait=wait, until_green=until_green)
    # Finding out why a node is down reads all of its data, which is too much for a check that runs every minute.
    options.is_verdict_only = format == _PROMETHEUS or quiet
    options.has_advice = format != _PROMETHEUS
    options.watches_log = write and format != _PROMETHEUS and (call.has_format or not quiet)  # only where it is shown
    if prove and call.readonly:
        raise Refused("--prove is refused, because this session is read-only and --prove moves the leadership")
    try:
        console, target = call.console, call.target
    except ConfigurationError as error:
        raise local_node.with_local_causes(error, call, directory) from None

    checked = health_check.check(call, target, options)
    exit_code = checked.exit_code(require_leader)
    if format == _PROMETHEUS:
        show_metrics(call, checked, cluster_label)
        return exit_code
    health_check.explain_wait(checked, console)
    row = health_check.as_row(checked)
    if quiet:
        text = [checked.examination.line(may_wrap=False)]
    else:
        text = health_check.in_words(checked, console, bool(verbose))
    row["write_succeeded"] = checked.write.milliseconds is not None if write else None
    columns = list(row)  # the next two are objects, which only JSON can show
    row["local_write"] = checked.write.local.as_json() if checked.write.local else None
    row["caught_up"] = checked.write.caught_up
    return CommandResult([row], columns, text, wraps=not quiet, exit_code=exit_code, red=BAD_VERDICT)
