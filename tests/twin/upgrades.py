"""The scenes of an upgrade: each act at each stage, alone and in a tour of all.

Their names are upgrade/OLD-NEW/STAGE/ACT. A stage has a letter for each node: o if it has the old release, n if it has
the new one, a capital for the leader, d for an old voter that is down, and s for an old spare.

An act is what an administrator does. It does its work with dqshell if it gets one, or else by hand. To add one, write
such a function, and name it in ACTS.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import nullcontext
from dataclasses import dataclass
from functools import partial

from dqshell.config.sandbox_file import SandboxNode
from dqshell.sandbox.local import Sandbox
from tests.aftermath import check
from tests.aftermath.client import ASSIGN, REMOVE, STANDBY, WEIGHT, Client

from .application import DATABASE, Application
from .harm import counting_losses
from .releases import install, mixed_cluster, upgrade
from .scene import Dqshell, Scene

_FAILED, _DEGRADED, _REFUSED = 1, 6, 7  # exit codes


@dataclass
class Site:
    """A cluster at a stage of its upgrade. Each act begins with the same leader."""

    cluster: Sandbox
    application: Application
    leader: SandboxNode
    followers: list[SandboxNode]  # the other voters that run; those with the new release come first
    new_release: str
    is_degraded: bool  # a voter is down, so that no other may go down

    def lead(self, node: SandboxNode) -> None:
        def transfer() -> None:
            check.transfer(self.cluster, node)
            with Client(self.cluster, node.address, DATABASE) as client:
                for number in 1, 2:  # on 1.18.2, the former leader is only sound after two commits
                    client.execute(f"REPLACE INTO events VALUES (0, {number})")

        check.persist(self.cluster, transfer, f"let {node.address} lead")

    def hand_over(self, node: SandboxNode) -> None:
        if check.leads(self.cluster, node):
            self.lead(self.followers[0] if node is self.leader else self.leader)

    def restart(self, node: SandboxNode) -> None:
        self.cluster.stop(node.number)
        self.cluster.start(node.number)

    def ask_leader(self, request: int, *fields: int) -> None:
        check.on_leader(self.cluster, "", lambda client: client.ask(request, *fields), "change the members")

    def read_all(self) -> None:
        check.on_leader(self.cluster, DATABASE, lambda client: client.query("SELECT * FROM stock"), "read")


type Act = Callable[[Site, Dqshell | None], None]


def look(site: Site, dqshell: Dqshell | None) -> None:
    if not dqshell:
        site.read_all()
        return
    for line in "nodes", "report", "health", f"health --write {DATABASE}", f"size {DATABASE}":
        dqshell.run(line, (0, _DEGRADED))


def transfer(site: Site, dqshell: Dqshell | None) -> None:
    for node in *site.followers, site.leader:
        if dqshell:
            dqshell.run(f"transfer --yes --database {DATABASE} {node.address}")
        else:
            site.lead(node)


def prove(site: Site, dqshell: Dqshell | None) -> None:
    if dqshell:
        dqshell.naming(DATABASE).run("health --prove --yes", [_DEGRADED if site.is_degraded else 0])
    else:
        transfer(site, None)


def drain_leader(site: Site, dqshell: Dqshell | None) -> None:
    _maintain(site, dqshell, site.leader, f"--database {DATABASE}")


def drain_follower(site: Site, dqshell: Dqshell | None) -> None:
    _maintain(site, dqshell, site.followers[0])


def _maintain(site: Site, dqshell: Dqshell | None, node: SandboxNode, options: str = "") -> None:
    if dqshell:
        dqshell.run(f"drain --yes {node.address} {options} {'--force --no-proof' if site.is_degraded else ''}")
    else:
        site.hand_over(node)
    site.restart(node)
    if dqshell:
        dqshell.run(f"undrain --yes {node.address}")


def assign(site: Site, dqshell: Dqshell | None) -> None:
    node = site.cluster.nodes[0]  # the one that is down, if any is
    if dqshell:
        dqshell.naming(DATABASE).run(f"assign --yes --force {node.address} standby")
        if not site.is_degraded:
            dqshell.run(f"assign --yes {node.address} voter")
    else:
        site.hand_over(node)
        site.ask_leader(ASSIGN, node.id, STANDBY)


def remove_and_add(site: Site, dqshell: Dqshell | None) -> None:
    node = site.cluster.nodes[0]
    if dqshell:
        dqshell.naming(DATABASE).run(f"remove --yes --force {node.address}")
        if not site.is_degraded:
            dqshell.run(f"add --yes {node.address} --id {node.id} --role voter")
    else:
        site.hand_over(node)
        site.ask_leader(REMOVE, node.id)  # the check of the aftermath adds it again


def weight(site: Site, dqshell: Dqshell | None) -> None:
    if dqshell:
        dqshell.run(f"weight {site.leader.address} 3")
    else:
        site.ask_leader(WEIGHT, 3)


def compare(site: Site, dqshell: Dqshell | None) -> None:
    if dqshell:
        dqshell.run(f"compare {DATABASE}", [_FAILED if site.is_degraded else 0])
    else:
        site.read_all()


def backup(site: Site, dqshell: Dqshell | None) -> None:
    if not dqshell:
        site.read_all()
        return
    dqshell.run(f"backup {DATABASE} copy.db")
    for node in site.followers:
        dqshell.run(f"backup {DATABASE} copy{node.number}.db --node {node.address}")


def vacuum(site: Site, dqshell: Dqshell | None) -> None:
    """By hand, a careful administrator leaves VACUUM until after the upgrade. So dqshell must refuse it if it harms."""
    shrink = "DELETE FROM stock WHERE id > 100"
    check.on_leader(site.cluster, DATABASE, lambda client: client.execute(shrink), "delete rows")
    if dqshell:
        dqshell.run(f"--yes {DATABASE} VACUUM", (0, _REFUSED))


def delete_database(site: Site, dqshell: Dqshell | None) -> None:
    """As `vacuum`. The application's own database is deleted, because a second one would harm some releases anyway."""
    if dqshell:
        said = dqshell.run(f"--yes {DATABASE} 'PRAGMA delete_database'", (0, _FAILED, _REFUSED))
        if said.code == _FAILED and "came with dqlite 1.18.3" not in said.text:
            dqshell.faults.append("the deletion failed, and not because the leader is too old for it")
    site.application.install()


def rolling_restart(site: Site, dqshell: Dqshell | None) -> None:
    """Upgrade one more node. Older ones stay, because they suffer only at their next snapshot."""
    node = site.followers[-1]

    def reboot(address: str) -> None:
        if address == node.address:
            upgrade(site.cluster, node.number, site.new_release)
        else:
            site.restart(site.cluster.nodes[site.cluster.addresses.index(address)])

    if dqshell:
        line = f"rolling-restart --yes --stable 1.2 --database {DATABASE}"
        dqshell.run(line, [_REFUSED if site.is_degraded else 0], reboot)
    elif not site.is_degraded:
        for address in site.cluster.addresses:
            reboot(address)
            site.read_all()


# A tour plays them in this order, so those that change the size of the database or a release come last.
ACTS = [
    look,
    transfer,
    prove,
    drain_leader,
    drain_follower,
    compare,
    backup,
    weight,
    vacuum,
    rolling_restart,
    assign,
    remove_and_add,
    delete_database,
]
WITHOUT_WRITER = [delete_database]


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
