"""Run a sandbox, and break its nodes: from the command line, and at its own prompt.

A sandbox is a throw-away cluster of real dqlite nodes on this machine, which sandbox/local.py runs. `dqshell sandbox`
opens a prompt on one that ends with that prompt. `dqshell sandbox up` starts one that stays until `sandbox down`. Each
command for a node exists for both: `dqshell sandbox kill 1` on the command line, and `.kill 1` at the prompt.
"""

import os

import click

from ...cluster.status.naming import id_text
from ...cluster.status.target import Target
from ...config.sandbox_file import default_directory, sandbox_command
from ...config.setting_keys import number
from ...errors import InterfaceError, Refused
from ...sandbox.local import Sandbox
from ...shell_command import exact_command, shell_command
from ...system import directories
from ...wire.messages import role_name
from ...wording import counted
from ..framework.call import Call
from ..framework.catalog import COMMANDS as PROGRAM_COMMANDS
from ..framework.dot_command import DotCommandSpec
from ..framework.options import message_options, output_options, sql_options, yes_option
from ..framework.parsing import DIRECTORY, Command, ValueKind, options_of, read, together
from ..framework.result import CommandResult, Row
from ..prompt.dot_catalog import COMMANDS, ClusterCommand
from ..sql.feeding import console_for, feed
from ..sql.interpreter import Interpreter

DATABASE = "demo"
LATENCY_MS = 100  # a new leader is found within about 2 s, instead of up to 10 s with dqlite's own timing

_nodes_options = together(
    click.option("--nodes", type=ValueKind("N", number(1, 9, int).parse), default=3, help="start N voters"),
    click.option(
        "--spares",
        type=ValueKind("N", number(0, 9, int).parse),
        default=0,
        help="start N spares in addition to the voters",
    ),
    click.option(
        "--port",
        type=ValueKind("PORT", number(1, 65535, int).parse),
        help="give PORT to the first node, and the following ports to the others  [default: the first free ports "
        "from 9001 on]",
    ),
    click.option("--tls", is_flag=True, help="let the nodes use TLS, with a certificate that dqshell generates"),
)
_common_options = together(
    click.option(
        "--dir", type=DIRECTORY, help="use the sandbox in this directory  [default: ~/.local/state/dqshell/sandbox]"
    ),
    output_options,
    message_options,
)

# What can be done to a node, and what is said about it then.
_DONE = {
    "kill": "was killed",
    "pause": "is frozen",
    "resume": "runs again",
    "stop": "was stopped",
    "start": "was started",
    "wipe": "was killed, and its data deleted",
}
_HELP = {
    "kill": "Kill node N of the sandbox, as a crash would. The node keeps its data, so you can start it again.",
    "pause": "Freeze node N of the sandbox, to imitate a machine that hangs. The node answers nothing until you resume "
    "it.",
    "resume": "Let node N of the sandbox run again after you have paused it.",
    "stop": "Stop node N of the sandbox in an orderly way. The node keeps its data, so you can start it again.",
    "wipe": "Kill node N of the sandbox, and imitate the loss of its disk. All data of the node is deleted.",
}


@click.command(cls=Command)
@_nodes_options
@message_options
def sandbox(call: Call, *, nodes: int, spares: int, port: int | None, tls: bool) -> int:
    """Start a temporary cluster of real dqlite nodes on this machine, and open a prompt on it. Use this sandbox to try
    things out without risk.

    The cluster and its data are removed when you leave the prompt. For a cluster that keeps running in the background,
    use `sandbox up`.

    Examples:
      dqshell sandbox
      dqshell sandbox --nodes 5 --tls
    """
    values = {**read(options_of(sql_options), []).params, **call.values}
    sql_call = Call(call.environment, values, prompt=call.prompt)
    call.console = console = console_for(sql_call, [])
    console.notice(f"starting {counted(nodes + spares, 'dqlite node')} on this machine ...")
    with Sandbox.private(nodes, port=port, latency_ms=LATENCY_MS, spares=spares, tls=tls) as cluster:
        call.environment.choices.options["servers"] = ",".join(cluster.addresses)
        call.environment.choices.sandbox = cluster.directory
        if tls:
            call.environment.choices.options.update(cert=cluster.cert, key=cluster.key)
        target = Target(cluster.addresses, cluster.network)
        session = target.session(DATABASE, console, create=True, same_cluster_only=False)
        console.attend(session)
        interpreter = Interpreter(session, console, commands={**COMMANDS, **sandbox_dot_commands(cluster.directory)})
        are, they_end = ("is", "it ends") if nodes + spares == 1 else ("are", "they end")
        console.notice(
            f"{', '.join(cluster.addresses)} {are} running, with an empty database '{DATABASE}'; "
            f"{they_end} with this shell. Try .nodes, or `.kill 1`"
        )
        console.notice(f"to connect from another terminal:\n  {_words_that_connect(cluster)}")
        return feed(interpreter, sql_call, [])


def _words_that_connect(cluster: Sandbox) -> str:
    """The command that opens a shell on this sandbox."""
    tls = ["-c", cluster.cert, "-k", cluster.key] if cluster.tls else []
    return shell_command("dqshell", "-s", ",".join(cluster.addresses), *tls, DATABASE)


def sandbox_dot_commands(directory: str) -> dict[str, DotCommandSpec]:
    """The commands for the nodes of the sandbox in this directory, as dot-commands."""
    declared = {name: PROGRAM_COMMANDS[f"sandbox {name}"] for name in (*_DONE, "status")}
    return {name: ClusterCommand(entry, dir=directory, address=None) for name, entry in declared.items()}


@click.command(cls=Command)
@click.option(
    "--latency",
    type=ValueKind("MS", number(0, of=int).parse),
    default=LATENCY_MS,
    help="tell the nodes to expect MS milliseconds of network latency. They hold an election if the leader is "
    "silent for 15 times as long. With 0, they keep dqlite's own timing",
)
@_nodes_options
@yes_option
@_common_options
def up(
    call: Call, *, nodes: int, spares: int, port: int | None, tls: bool, latency: int, dir: str | None
) -> CommandResult:
    """Start a sandbox that keeps running in the background, and print the addresses of its nodes. Connect to it with
    `-C sandbox`, and remove it with `sandbox down`.

    Examples:
      export DQSHELL_SERVERS=$(dqshell sandbox up)
      dqshell -C sandbox
    """
    home = _home(call, dir)
    cluster = Sandbox.create(home, nodes, port=port, latency_ms=latency, spares=spares, tls=tls)
    if tls:
        call.console.notice(f"to connect:\n  {_words_that_connect(cluster)}")
    return _result(cluster, "start the sandbox", {}, cluster.states(), ",".join(cluster.addresses))


def _result(cluster: Sandbox, step: str, before: dict[int, str], after: dict[int, str], *text: str) -> CommandResult:
    """`before` and `after` have the state of each node. Without a `step`, nothing was changed."""

    def state(states: dict[int, str]) -> Row:
        return {"nodes": [{"node": node, "state": one} for node, one in states.items()]}

    fields = {"directory": cluster.directory, "servers": cluster.addresses}
    steps = [step] if step else []
    return CommandResult.change(*text, steps=steps, dry_run=False, before=state(before), after=state(after), **fields)


def _home(call: Call, directory: str | None) -> str:
    """The directory of the sandbox: that of --dir, or the default one."""
    call.console  # noqa: B018  opening the console refuses a wrong --format or --log before anything is done
    return directory or default_directory()


def _open_sandbox(call: Call, directory: str | None) -> Sandbox:
    return Sandbox.open(_home(call, directory))


@click.command(cls=Command)
@_common_options
def status(call: Call, *, dir: str | None) -> CommandResult:
    """List the nodes of the sandbox, each with its number, address, process id, state and role.

    Examples:
      dqshell sandbox status
    """
    console = call.console
    rows = []
    for node in _open_sandbox(call, dir).status():
        node_id = id_text(node.id) if console.is_for_a_person else str(node.id)
        role = None if node.role is None else role_name(node.role)
        rows.append((node.number, node_id, node.address, node.pid, node.state, role, node.is_leader))
    return CommandResult.table(("node", "id", "address", "pid", "state", "role", "leader"), rows)


@click.command(cls=Command)
@yes_option
@_common_options
def down(call: Call, *, dir: str | None) -> CommandResult:
    """Kill all nodes of the sandbox, and remove their data.

    Examples:
      dqshell sandbox down
    """
    cluster = _open_sandbox(call, dir)
    before = cluster.states()
    cluster.down()
    return _result(cluster, "remove the sandbox", before, {})


@click.command(cls=Command)
@click.argument("n", type=ValueKind("N"))
@click.option(
    "--address",
    type=ValueKind("127.0.0.1:PORT"),
    help="start the node at the new address that you have given it with `dqshell recover --move`",
)
@yes_option
@_common_options
def start(call: Call, number: str, *, address: str | None, dir: str | None) -> CommandResult:
    """Start node N of the sandbox again, with the data that it had. The nodes are numbered from 1.

    Examples:
      dqshell sandbox start 1
    """
    return _act_on_node(call, "start", number, dir, address or None)


def _act_on_node(call: Call, name: str, number: str, directory: str | None, *more: str | None) -> CommandResult:
    """Call the sandbox's method `name` for a node.

    `number` may also be the node's address. `more` has further arguments for the method.

    Under sudo, `start` and `wipe` would leave root's files in the user's own sandbox. So they are refused if the
    sandbox is in a directory of the user who ran sudo (`is_of_caller`), unless it belongs to root (`st_uid` is 0).
    """
    sandbox = _open_sandbox(call, directory)
    if number in sandbox.addresses:
        number = str(sandbox.addresses.index(number) + 1)
    if not number.isdecimal():
        status = ".status" if call.at_prompt else sandbox_command("status", _home(call, directory))
        raise InterfaceError(
            f"{number!r} is not the number of a node, nor its address", advice=f"To list them:\n  {status}"
        )
    if name in ("start", "wipe") and directories.is_of_caller(sandbox.directory) and os.stat(sandbox.directory).st_uid:
        raise Refused(
            f"not done: this would leave root's files in your sandbox, {sandbox.directory}",
            advice="Run it without sudo.",
        )
    node = int(number)
    before = sandbox.states()
    getattr(sandbox, name)(node, *more)
    if call.at_prompt:  # on the command line, what works is silent
        call.console.notice(f"node {node} ({sandbox.addresses[node - 1]}) {_DONE[name]}")
    after = sandbox.states()
    was_paused = name == "pause" and before == after  # the node was frozen already
    return _result(sandbox, "" if was_paused else f"{name} node {node}", before, after)


def _node_command(name: str) -> Command:
    """The command that does this to node N. These differ only in their help."""

    @click.argument("n", type=ValueKind("N"))
    @yes_option
    @_common_options
    def act(call: Call, number: str, *, dir: str | None) -> CommandResult:
        return _act_on_node(call, name, number, dir)

    example = exact_command("dqshell", "sandbox", name, "1")
    text = f"{_HELP[name]} The nodes are numbered from 1.\n\nExamples:\n  {example}"
    return click.command(name, cls=Command, help=text)(act)


kill, pause, resume, stop, wipe = map(_node_command, ("kill", "pause", "resume", "stop", "wipe"))
