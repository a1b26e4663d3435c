"""Share the steps of all changes to the cluster: show the plan, confirm or refuse it, carry it out, report.

Refuse or mention what the cluster's product takes back (see Product in cluster/node.py). LXD 6.8 has the role
control-plane: if three members have it, only these can vote (lxd/cluster/membership.go, IsControlPlaneActive).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager

from ...cluster import drains
from ...cluster.change import carry_out, survey
from ...cluster.node import View, manager
from ...cluster.plan import Plan, TransferStep, after_steps, remedy
from ...cluster.quorum import Member, Standing
from ...cluster.target import Target
from ...cluster.transfer import consequence
from ...driver import SPARE
from ...errors import Cancelled, Error, Interrupted, NoLeader, Outcome, Refused
from ...output.console import Console

_CONTROL_PLANE = 3  # the role's number in nodes_roles
_ENOUGH = 3  # members with that role
_MEMBERS = f"SELECT address, name, id IN (SELECT node_id FROM nodes_roles WHERE role = {_CONTROL_PLANE}) FROM nodes"


class Operator:
    """Changes the cluster `target`, and informs the user through `console`.

    `force`: ignore safety checks. `dry_run`: only show the plan. `done`: descriptions of all changes so far.
    """

    def __init__(self, console: Console, target: Target, *, force: bool = False, dry_run: bool = False) -> None:
        self.console = console
        self.target = target
        self.force = force
        self.dry_run = dry_run
        self.done: list[str] = []

    def survey(self, patient: bool = False) -> View:
        """The cluster, with a leader that a majority names. `patient`: wait for a majority.

        Raises NoLeader, Refused (there are several clusters).
        """
        view = survey(self.target, self.console, patient)
        view.names = self._names
        return view

    def members(self, patient: bool = False) -> tuple[View, list[Member]]:
        """The same, and its members, with drained ones marked."""
        view = self.survey(patient)
        return view, drains.marked(view.members())

    def show(self, plan: Plan) -> None:
        """Show the plan. Raises Refused if it is dangerous."""
        for line in plan.lines():
            self.tell(line)
        if any(isinstance(step, TransferStep) for step in plan.steps):
            leader = next(member.address for member in plan.before if member.leads)
            self.tell(consequence(leader, self.target.network))
        for member in plan.before:
            if member.replaced:
                self.console.notice(f"{member.address} does not count: another node runs at its address")
        if plan.dangers and not self.force:
            advice = f"{remedy(plan)} --force does it anyway.".lstrip()
            raise Refused(f"not done: {'; '.join(plan.dangers)}", advice=advice)
        for danger in plan.dangers:
            self.console.notice(f"forced, although {danger}")
        self.warn_if_taken_back(plan.new_roles)

    def tell(self, line: str) -> None:
        """Show what will be done: as the result of a dry run, otherwise as a notice."""
        (self.console.line if self.dry_run else self.console.notice)(line)

    def carry_out(self, plan: Plan, question: str) -> bool:
        """Show the plan, ask the question, and perform the plan. Returns False if that was only a dry run."""
        self.show(plan)
        if not self.dry_run:
            self.console.confirm(question)
            self.perform(plan)
        return not self.dry_run

    def perform(self, plan: Plan) -> None:
        """Carry out a plan that was shown. Raises as `dqshell.cluster.change.carry_out` does."""
        carry_out(plan, self.target, self.console, force=self.force)
        self.done += map(str, plan.steps)

    def weigh(self, node: Member, weight: int) -> None:
        """Set a node's weight, which may mark it as drained. A node that does not answer needs no mark."""
        if node.online:
            try:
                with self.target.network.connect(node.address) as connection:
                    connection.weight(weight)
            except Error as error:
                kept = "may have kept" if error.outcome is Outcome.UNKNOWN else "has kept"
                self.console.notice(f"{node.address} {kept} its old weight: {error.message}")

    @contextmanager
    def reporting_changes(self) -> Iterator[None]:
        """Add the changes done so far to any error, and never claim that nothing was changed if something was."""
        try:
            yield
        except (Error, Cancelled) as error:
            raise after_steps(error, self.done) from None

    def conclude(self, what: str, judge: Callable[[Sequence[Member]], object] | None = None) -> None:
        """Report the result and the present quorum, even if there is no leader any more. `judge` checks the same
        members first, and may raise Error."""
        try:
            _, members = self.members()
        except (NoLeader, Refused) as error:
            self.console.line(f"{what}; but since then: {error.message}")
            return
        if judge is not None:
            judge(members)
        self.console.line(f"{what}; {Standing(members)}")

    # Clusters that a product manages.

    def check(self, change: str, address: str) -> None:
        """Raise Refused if the product would take this change of a member back. `change`: add, remove or assign."""
        product = manager(self.target.network.transport)
        if product is None or self.force:
            return
        if change == "add":
            why, words = "prepares new members itself", ("cluster", "add", "NAME")
        elif change == "remove":
            name = next((name for at, name, _ in self._listed() if at == address), "NAME")
            why, words = f"would take {address} in again within seconds", ("cluster", "remove", name)
        else:
            why = f"chooses the voters itself, and would change {address} back within seconds"
            words = ("config", "set", "cluster.max_voters=N")
        advice = f"Run: {product.command(*words)}\n  --force does it anyway."
        raise Refused(f"not done: {product.title} {why}", advice=advice)

    def warn_if_taken_back(self, roles: Iterable[tuple[str, int]]) -> None:
        """Say which of these new roles, by address, LXD takes away again because of its role control-plane."""
        new = [address for address, role in roles if role != SPARE]
        product = manager(self.target.network.transport)
        if not new or product is None:
            return
        voting = [address for address, _, is_able in self._listed() if is_able]
        losing = [address for address in new if address not in voting]
        if len(voting) >= _ENOUGH and losing:
            self.console.notice(
                f"{product.title} will take this back within seconds: {' and '.join(losing)} cannot vote without the "
                f"role control-plane, which {', '.join(voting)} have"
            )

    def _names(self) -> dict[str, str]:
        """The members' names in LXD or Incus, in lower case, with their addresses; empty for other clusters."""
        if manager(self.target.network.transport) is None:
            return {}
        return {name.lower(): address for address, name, _ in self._listed()}

    def _listed(self) -> list[tuple[str, str, bool]]:
        """Address, name, and whether it has the role control-plane, for each member in the product's own list. Empty if
        that cannot be read."""
        try:
            with self.target.session("db.bin", self.console, readonly=True, create=True) as session:
                rows = session.run(_MEMBERS).fetchall()
        except Interrupted:
            raise
        except Error:
            return []
        return [(str(address), str(name), bool(able)) for address, name, able in rows]


def member(view: View, members: Sequence[Member], wanted: str) -> Member:
    """The member of `view` with this address, id, or unique prefix. Raises InterfaceError, Refused (not a member)."""
    node = view.find(wanted)
    return still_present(members, node.id, node.address)


def still_present(members: Sequence[Member], id: int | None, address: str) -> Member:
    """The member with this id among the present ones. Raises Refused if it is no longer a member."""
    for found in members:
        if found.id == id:
            return found
    raise Refused(f"{address} is not a member of this cluster")
