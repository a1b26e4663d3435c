"""Word the advice to run `recover`, so that following it on several machines still results in only one cluster.

If most voters are lost for good, `recover` forms a new cluster from the data of those that remain. outage.py and the
checks of a stopped node end with this advice, which an operator may see on each machine.

Each `recover` makes one node the only voter. So every machine prints the same command, and names the same machine for
it. The command has the directories of all remaining nodes in a fixed order: even if it is run on several machines, it
chooses the same node on each.
"""

from collections.abc import Collection, Sequence

from ....applications import PLAIN, PROFILES, Application, by_name, by_transport
from ....shell_command import shell_command, writer
from ....wording import MAX_LISTED_NODES, listed
from .conflicts import comparing_command


def how_to_recover(
    remaining: Collection[str],
    spares: Collection[str] = (),
    options: Sequence[str] = (),
    application: Application | None = None,
) -> str:
    """The advice, without a capital and a full stop. The data of `spares` is used only if there is no other.

    `remaining` has the addresses of the nodes that the recovery keeps. `application` is the one that owns the data, if
    the caller knows that from the files. Otherwise, it is taken from the settings of the chosen cluster.
    """
    application = application or _chosen_application()
    sources = sorted(set(remaining).difference(spares) or remaining)
    kept = [*sources, *sorted(set(remaining).difference(sources))]
    if advice := _with_own_tool(application, kept, sources):
        return advice
    advice = _with_dqshell(application, kept, sources, [*options, *application.recover_options])
    if application.recover_options:
        advice += (
            f". This command forces the recovery, as {application.title} requires. So dqshell only warns of dangers, "
            "instead of refusing. Read the plan before you confirm"
        )
    return advice


def _chosen_application() -> Application:
    """The application that the settings or the option -C of the present command name; PLAIN if there is none."""
    chosen = writer().choices.settings
    if chosen is None:
        return by_name(writer().choices.options.get("cluster")) or PLAIN
    return by_name(chosen.name) or by_transport(chosen.text("transport") or "") or PLAIN


def _with_own_tool(application: Application, kept: Sequence[str], sources: Sequence[str]) -> str:
    """The advice if the application has a command of its own for a recovery; otherwise ""."""
    command = application.recover_command("")
    if not command:
        return ""
    stop = f"stop {listed(kept) if kept else 'the other nodes'}"
    if len(sources) == 1:
        return f"{stop}, and run `{command}` only once, on the machine of {sources[0]}"
    return (
        f"{stop}, and compare copies of their data with `{comparing_command()}`. Then run `{command}` only once, on "
        "the machine with the newest data"
    )


def _with_dqshell(application: Application, kept: Sequence[str], sources: Sequence[str], options: Sequence[str]) -> str:
    """The advice to run `dqshell recover`. It keeps the nodes `kept`, and chooses among the data of the `sources`.

    With one source, the command runs on that node's machine. With several, their data is first copied to one machine.
    If the application has a file `beside` the data directory, the folder around both must be copied.
    """
    name = writer().choices.options.get("cluster")
    cluster = ["-C", name] if name else []  # it has the certificates with which `recover` asks the others

    def recover(*directories: str) -> str:
        keep = ",".join(kept) or "NODE,NODE"
        return shell_command("dqshell", "recover", "--keep", keep, *options, *directories, *cluster)

    if not kept:
        return f"stop the others, and run `{recover('DATA_DIR')}` on only one of their machines"
    stop = f"stop {listed(kept)}"
    if len(kept) > MAX_LISTED_NODES:
        stop = f"stop all {len(kept)} nodes that the command below keeps"
    if len(sources) == 1:
        finds_directory = any(profile.name == name for profile in PROFILES)
        command = recover() if finds_directory else recover("DATA_DIR")
        where = "on its machine" if len(kept) == 1 else f"on the machine of {sources[0]}, and on no other"
        return f"{stop}, and run `{command}` {where}"
    directories = [f"DIR{number}" for number in range(1, len(sources) + 1)]
    data = "the folder around the data directory" if application.beside else "the data"
    return (
        f"{stop}, and recover only once, on the machine of {sources[0]}. {directories[0]} is its data "
        f"directory. Copy {data} of {listed(sources[1:])} to that machine as {listed(directories[1:])}, and run "
        f"`{recover(*directories)}` there"
    )
