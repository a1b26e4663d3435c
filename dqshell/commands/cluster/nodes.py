"""Define the commands `nodes`, `leader` and `health`, which show the state of the cluster.

Their docstrings are their help texts. The functions check the options, and leave the work to monitoring/ and
cluster/status/. Monitoring runs these commands often, so each imports only the modules that its options need.
"""

from __future__ import annotations

import click

from ...cluster.status.lookup import Leadership, connect_to_leader, probe_majority, unconfirmed
from ...config.schema import MILLISECONDS, number
from ...errors import Cancelled, ConfigurationError, Error, ExitCode, NoLeader, Refused
from ...output.colours import BAD_VERDICT
from ...shell_command import shell_command
from ..framework.call import Call
from ..framework.options import show_options, yes_option
from ..framework.parsing import DIRECTORY, Command, ValueKind
from ..framework.result import CommandResult

_PROMETHEUS = "prometheus"


@click.command(cls=Command)
@click.option(
    "--watch",
    type=ValueKind("[SECONDS]", number(0.1, 3600).parse),
    is_flag=False,
    flag_value=1.0,
    help="show it live, until q or Ctrl-C, updated every SECONDS (default 1)",
)
@click.option("--exec", type=ValueKind("COMMAND"), help="with --watch: run this shell command once for each event")
@show_options
def nodes(call: Call, *, watch: float | None, exec: str | None) -> None:
    """Show each node with its role and its state, including those that are down.

    With --watch, a terminal shows latencies, leaders and events live. In a pipe, each change is a line of JSON.

    Examples:
      dqshell nodes
      dqshell nodes --watch
      dqshell nodes --watch 5 --exec 'echo "$EVENT_TEXT" | mail -s dqlite root'
      dqshell nodes -f json | jq -r '.[]|select(.role and (.online|not)).address'

    On a terminal, a node in service is "leader", "follower", or "online" if it is a spare or there is no leader. A
    state in capitals needs attention, and the lines below the table say why. They also tell if nodes disagree about the
    leader or the members. A given server that is no member has no role.

    It also shows which nodes are drained or must be restarted, and their releases of dqlite. Nodes do not report a
    version, so a release is a range, such as "1.12.0 to 1.18.1".

    With --exec, a shell command runs for each event; several may run at once. The variable EVENT is node_lost,
    node_back, node_joined, node_left, role_changed or leader_changed. EVENT_TEXT describes the event in a sentence, and
    EVENT_NODE, EVENT_BEFORE, EVENT_AFTER and EVENT_TIME have the details.
    """
    if watch is None:
        if exec is not None:
            raise ConfigurationError("--exec needs --watch")
        from ...monitoring.node_table import show_nodes  # it loads the applications, which `leader` need not

        show_nodes(call.console, call.target)
        return
    from ...monitoring.watch import watch as show

    # At the prompt, .connect may have left the servers of the settings.
    name = None if call.at_prompt else call.chosen.name or call.chosen.text("servers")
    try:
        show(call, watch, exec, name or ",".join(call.target.addresses))
    except Cancelled:  # the usual way to leave it
        if not call.at_prompt:
            raise


@click.command(cls=Command)
@click.option("--id", is_flag=True, help="print its id instead")
@click.option(
    "--is", "expected", type=ValueKind("NODE"), help="print nothing; exit with 0 if NODE leads, and 1 if another does"
)
@click.option("--fresh", is_flag=True, help="exit with 3 if no majority of the voters confirms it within --wait")
@show_options
def leader(call: Call, *, id: bool, expected: str | None, fresh: bool, wait: float | None) -> CommandResult | ExitCode:
    """Print only the address of the leader. Exits with 3 if there is none.

    With `--is self`, the exit code tells whether the node on this machine leads. So a job that starts on every machine
    can run only on the leader.

    Examples:
      dqshell leader
      dqshell leader --wait 60
      dqshell leader -f json
      dqshell leader --is self && echo "this machine leads"

    A leader that has just lost its majority still claims to lead for some seconds. In that case, a notice follows the
    address. With `--wait`, the command also waits for nodes that do not answer yet.

    --is implies --fresh, so a leader that is cut off does not count. NODE is a whole address, host, name or id, as
    `nodes` shows it. If no member has that name, the exit code is 2.
    """
    console, target = call.console, call.target
    patient = wait is not None  # with --wait, also wait if no node answers yet
    leadership = probe_majority(console, target)
    if (fresh or call.must_be_fresh or expected is not None) and not leadership.leader_is_confirmed:
        from ...cluster.status.waiting import wait_for_confirmed_leader

        try:
            leadership = Leadership(wait_for_confirmed_leader(target, console, patient))
        except NoLeader as error:
            # If no node lists any members, the address may be wrong, which the exit code alone would not show.
            if expected is None or call.at_prompt or not leadership.has_members:
                raise
            console.detail(error.message)
            return error.exit_code
    if expected is not None:
        if leadership.leads(expected):
            return ExitCode.OK
        if call.at_prompt:  # nobody sees an exit code there
            raise Error(f"{expected} is not the leader")
        return ExitCode.FAILED
    if leadership.leader is None and target.wait:
        with connect_to_leader(console, target, patient) as connection:
            found = connection.server
        assert found is not None
        return _leader_result(found.address, found.id, is_confirmed=None, shows_id=id)
    if leadership.leader is None:
        raise leadership.no_leader()
    if not leadership.leader_is_confirmed:
        console.notice(unconfirmed(leadership.leader))
    return _leader_result(leadership.leader.address, leadership.leader.id, leadership.leader_is_confirmed, shows_id=id)


def _leader_result(address: str, id: int | None, is_confirmed: bool | None, shows_id: bool) -> CommandResult:
    """`is_confirmed`: a majority of the voters names it; None if they were not asked."""
    return CommandResult.record(str(id) if shows_id else address, address=address, id=str(id), confirmed=is_confirmed)


@click.command(cls=Command)
@click.argument("database", type=ValueKind("DATABASE"), required=False)
@click.option("--until-green", is_flag=True, help="first wait until the cluster is green, for at most --wait seconds")
@click.option(
    "--write", is_flag=True, help="also make a test write, which changes no data, in DATABASE or the configured one"
)
@click.option("--prove", is_flag=True, help="also run a quorum check, which makes each voter the leader in turn")
@yes_option
@click.option(
    "--require-leader", is_flag=True, help="also exit with 3 if no majority of the voters confirms the leader"
)
@click.option(
    "--max-latency",
    type=ValueKind("MS", MILLISECONDS.parse),
    help="report a voter that takes longer than this to answer",
)
@click.option(
    "--directory",
    type=DIRECTORY,
    help="the local node's data directory, to check it for faults; -f prometheus also reads the time of the last "
    "election from it",
)
@click.option(
    "--cluster-label",
    type=ValueKind("NAME"),
    help="with -f prometheus: the label `cluster`  [default: the name after -C]",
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
    """Check whether the cluster is green, degraded or without a quorum, and list its problems.

    The exit code is 0 if it is green, even with warnings. It is 3 if no leader can be reached, and 6 for any other
    problem.

    Examples:
      dqshell health
      sudo dqshell -C lxd health
      dqshell health --until-green --wait 120
      dqshell health --prove --write library
      dqshell health -q --require-leader --max-latency 200
      dqshell health -f prometheus

    If no member answers, the state is "unknown": the cluster may work, although this machine does not reach it. If
    there is no leader, the command waits up to `--wait` seconds for an election. With `--until-green`, it waits for
    every problem to end, even if no node answers yet. The tests of `--write` and `--prove` are made once, after that.

    On a terminal, nodes with the same problem are named together. `-v` lists each of them, and adds minor findings.

    For monitoring, `-q` prints a single line, `-f json` an array with one object, and `-f prometheus` metrics for
    the textfile collector of node_exporter. In JSON, write_succeeded is the result of `--write`.

    The line of `-q` has the first problem. If there is none, it has the first warning that is not minor, and the first
    check that could not be made.

    On a node's machine, `--write` also reads that node's log, and says how soon it has stored the write. If it has not
    after 2 seconds, or after `--wait` if you give that, you get a warning. In JSON, this is local_write.

    A drained node and a mix of releases are only warnings. So a green cluster does not mean that a machine may reboot:
    ask `drain --strict` for that.

    A voter counts as online if it follows the leader. It may still lag behind, or be unable to connect to the other
    voters. The quorum check of `--prove` finds that for all voters. The check pauses writes briefly, rolls back open
    transactions, and may leave another voter as the leader. If it cannot be made safely, a healthy cluster gets the
    exit code 7. On dqlite 1.18.2, the check needs the write lock of a database, so name one if none is configured.

    The configured database is read, too, to find an unfinished restore.

    With -C, or with the DATABASE of an application such as LXD, the application's own tables are checked, too: its list
    of members, members that are offline or evacuated, unfinished upgrades, and certificates. For Kubernetes, it finds a
    stalled watch and an overdue compaction. If the node on this machine is down, its data directory is read to find the
    cause.

    The node on this machine is also checked for a disk that is full or read-only, a join that cannot succeed, and files
    that were cloned from another machine. For that, dqshell needs the node's data directory. It uses --directory, the
    application's directory, or the folder of the cluster.yaml that names the servers. If you run it as root, it also
    finds the directory of a running program made with go-dqlite, on dqlite 1.16.5 or later. The disks of other machines
    are not checked.
    """
    from ...monitoring import health_check, local_causes

    if format == _PROMETHEUS:
        call.values["format"] = None  # it is no format for other results
    elif cluster_label is not None:
        raise ConfigurationError("--cluster-label is only for -f prometheus")
    options = health_check.HealthOptions(
        prove=prove, max_latency=max_latency, directory=directory, until_green=until_green
    )
    # Finding out why a node is down reads all of its data, which is too much for a check that runs every minute.
    options.is_verdict_only = format == _PROMETHEUS or quiet
    options.has_advice = format != _PROMETHEUS
    if write:
        options.write_to = database or call.database
        if not options.write_to:
            advice = f"Run:\n  {shell_command('dqshell', 'health', '--write', 'DATABASE')}\n{call.which_databases()}"
            raise ConfigurationError("--write needs a database that exists", advice=advice)
        options.watches_log = format != _PROMETHEUS and (call.has_format or not quiet)  # only where it is shown
        options.log_wait = wait
    else:
        options.application_database = database
    if prove and call.readonly:
        raise Refused("--prove is refused, because this session is read-only and --prove moves the leadership")
    try:
        console, target = call.console, call.target
    except ConfigurationError as error:
        raise local_causes.with_local_causes(error, call, directory) from None

    checked = health_check.check(call, target, options)
    exit_code = checked.exit_code(require_leader)
    if format == _PROMETHEUS:
        from ...monitoring.metrics import show_metrics

        show_metrics(call, checked, cluster_label)
        return exit_code
    row = health_check.as_row(checked)
    if quiet:
        text = [checked.examination.line(on_terminal=False)]
    else:
        text = health_check.in_words(checked, console, bool(verbose))
    columns = list(row)  # the next two fields are only for formats that name each field, such as JSON
    row["write_succeeded"] = checked.write_time is not None if write else None
    row["local_write"] = checked.local_write.as_json() if checked.local_write else None
    return CommandResult([row], columns, text, wraps=not quiet, exit_code=exit_code, red=BAD_VERDICT)
