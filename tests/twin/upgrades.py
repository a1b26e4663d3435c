"""The scenes of an upgrade: each act of acts.py at each stage, alone and in a tour of all.

Their names are upgrade/OLD-NEW/STAGE/ACT. A stage has a letter for each node: o if it has the old release, n if it has
the new one, a capital for the leader, d for an old voter that is down, and s for an old spare.
"""

from __future__ import annotations

from contextlib import nullcontext
from functools import partial
from typing import TYPE_CHECKING

from .acts import ACTS, WITHOUT_WRITER, Site
from .application import DATABASE, Application
from .harm import counting_losses
from .releases import install, mixed_cluster, upgrade
from .scene import Dqshell, Scene

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from dqshell.sandbox.local import Sandbox

    Act = Callable[[Site, Dqshell | None], None]

UPGRADES = {"system-trixie": ("system", "trixie"), "trixie-forky": ("trixie", "forky")}
STAGES = ["Ooo", "Oon", "ooN", "Onn", "onN", "nnN", "dOn", "doN", "dnN", "nnNs"]
_PAGES = 1100  # from 1,000 on, dqshell copies from followers that have caught up


def scenes(title: str, old: str, new: str) -> Iterator[Scene]:
    for stage in STAGES:
        name, play = f"upgrade/{title}/{stage}", partial(_play, old, new, stage)
        for act in ACTS:
            yield Scene(f"{name}/{act.__name__.replace('_', '-')}", partial(play, [act]))
        tour = [act for act in ACTS if act not in WITHOUT_WRITER]
        yield Scene(f"{name}/tour", partial(play, tour))
        yield Scene(f"{name}/tour-from-used-home", partial(play, tour, keeps_home=True))


def _play(
    old: str, new: str, stage: str, acts: Sequence[Act], dqshell: Dqshell | None, *, keeps_home: bool = False
) -> None:
    """`keeps_home`: dqshell has known the cluster since before the upgrade. Otherwise each act has a new home."""
    spares = stage.count("s")
    with mixed_cluster(*[old] * len(stage), spares=spares) as cluster, counting_losses(cluster, spares):
        application = Application(cluster, _PAGES)
        if dqshell:
            dqshell.variables["DQSHELL_SERVERS"] = ",".join(cluster.addresses)
            if keeps_home:
                dqshell.run(f"{DATABASE} 'SELECT 1'")
        site = _reach(stage, cluster, application, new)
        for act in acts:
            site.lead(site.leader)
            if dqshell and not keeps_home:
                dqshell.forget()
            with nullcontext() if act in WITHOUT_WRITER else application.writing():
                act(site, dqshell)
        if site.is_degraded:
            cluster.start(1)
        application.check_aftermath()
        for node in cluster.nodes:  # the upgrade must still be possible
            install(cluster, node.number, new)
        application.check_restart()


def _reach(stage: str, cluster: Sandbox, application: Application, new: str) -> Site:
    """Upgrade a cluster by hand as far as a stage."""
    letters = dict(zip(cluster.nodes, stage, strict=True))
    leader = next(node for node in cluster.nodes if letters[node].isupper())
    followers = [node for node in reversed(cluster.nodes) if letters[node] in "on"]
    site = Site(cluster, application, leader, followers, new, is_degraded="d" in stage)
    for node in reversed(cluster.nodes):
        if letters[node] in "nN":
            site.hand_over(node)
            upgrade(cluster, node.number, new)
    site.lead(leader)
    if site.is_degraded:
        cluster.stop(1)
    return site
