"""Word the advice to run `recover`, so that following it on several machines still results in only one cluster.

Each `recover` makes one node the only voter. So every machine prints the same command, and names the same machine for
it. The command has the directories of all remaining nodes in a fixed order: even if it is run on several machines, it
chooses the same node on each.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

from ....applications import PROFILES, by_name
from ....system.shell_command import GIVEN, shell_command
from ....wording import listed


def how_to_recover(remaining: Collection[str], spares: Collection[str] = (), options: Sequence[str] = ()) -> str:
    """The advice, without a capital and a full stop. The data of `spares` is used only if there is no other."""
    name = GIVEN.values.get("cluster")
    cluster = ["-C", name] if name else []  # it has the certificates with which `recover` asks the others
    sources = sorted(set(remaining).difference(spares) or remaining)
    kept = [*sources, *sorted(set(remaining).difference(sources))]

    def recover(*directories: str) -> str:
        keep = ",".join(kept) or "NODE,NODE"
        return shell_command("dqshell", "recover", "--keep", keep, *options, *directories, *cluster)

    if not kept:
        return f"stop the others, and run `{recover('DATA_DIR')}` on only one of their machines"
    if len(sources) == 1:
        finds_directory = any(profile.name == name for profile in PROFILES)
        command = recover() if finds_directory else recover("DATA_DIR")
        where = "on its machine" if len(kept) == 1 else f"only once, on the machine of {sources[0]}"
        return f"stop {listed(kept)}, and run `{command}` {where}"
    directories = [f"DIR{number}" for number in range(1, len(sources) + 1)]
    application = by_name(name)
    data = "the folder around the data directory" if application and application.beside else "the data"
    return (
        f"stop {listed(kept)}, and recover only once, on the machine of {sources[0]}. {directories[0]} is its data "
        f"directory. Copy {data} of {listed(sources[1:])} to that machine as {listed(directories[1:])}, and run "
        f"`{recover(*directories)}` there"
    )
