"""Share the steps of all changes to the cluster: show the plan, confirm or refuse it, carry it out, report.

Refuse or mention what the cluster's product takes back, or would be broken by.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING

from ...cluster import drains, quorum_check
from ...cluster.change import carry_out, survey
from ...cluster.node import View
from ...cluster.plan import Plan, TransferStep, after_steps, remedy
from ...cluster.quorum import Member, Standing
from ...cluster.target import Target
from ...cluster.transfer import consequence
from ...driver import SPARE
from ...driver.node.restart_marker import set_weight
from ...errors import Cancelled, Error, NoLeader, Outcome, Refused
from ...output.console import Console

if TYPE_CHECKING:
    from ...cluster.product_members import Membership


class Operator:
    """Changes the cluster `target`, and informs the user through `console`.

    `force`: ignore safety checks. `dry_run`: only show the plan. `done`: descriptions of all changes so far.
    `is_proven`: False if a node is given up without a proof that the other voters can commit.
    """

    def __init__(self, console: Console, target: Target, *, force: bool = False, dry_run: bool = False) -> None:
        self.console = console
        self.target = target
        self.force = force
        self.dry_run = dry_run
        self.done: list[str] = []
        self.is_proven = True
        self._view = View([])  # the latest

    def survey(self, patient: bool = False) -> View:
        """The cluster, with a leader that a majority names. `patient`: wait for a majority.

        Raises NoLeader, Refused (there are several clusters).
        """
        self._view = survey(self.target, self.console, patient)
        return self._view

    def members(self, patient: bool = False) -> tuple[View, list[Member]]:
        """The same, and its members, with drained ones marked."""
        view = self.survey(patient)
        return view, drains.marked(view.members())

    def with_proof(self, plan: Plan, node: Member, declined: str = "") -> Plan:
        """Add the proof that the other voters can commit without `node`, if the plan needs one.

        `declined`: why the user wants none. Then, or if it is impossible, say so and return the same plan.
        """
        if plan.dangers:
            self.is_proven = False
        elif quorum_check.is_needed(plan, node):
            proven = None if declined else quorum_check.with_proof(plan, node)
            if proven is not None:
                return proven
            self.is_proven = False
            why = declined or "too few of them are online, not drained, and in no need of a restart"
            self.tell(f"not proven: that the other voters can commit without {node.address} ({why})")
        return plan

    def show(self, plan: Plan) -> None:
        """Show the plan. Raises Refused if it is dangerous."""
        for line in plan.lines():
            self.tell(line)
        leaders = [member.address for member in plan.before if member.leads]
        leaders += [heir for step in plan.steps if isinstance(step, TransferStep) for heir in step.heirs]
        for leader in leaders[:-1]:
            self.tell(consequence(leader, self.target.network))
        for member in plan.before:
            if member.replaced:
                self.console.notice(f"{member.address} does not count: another node runs at its address")
            elif member.cut_off:
                self.console.notice(f"{member.address} does not count: it answers, but does not follow the leader")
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
        if not carry_out(plan, self.target, self.console, force=self.force):
            self.is_proven = False
        self.done += map(str, plan.steps)

    def weigh(self, node: Member, weight: int) -> None:
        """Set a node's weight, which may mark it as drained. A node that does not answer needs no mark."""
        if node.answers:
            try:
                with self.target.network.connect(node.address) as connection:
                    set_weight(connection, weight)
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

    def conclude(self, what: str) -> None:
        """Report the result and the present quorum, even if there is no leader any more."""
        try:
            _, members = self.members()
        except (NoLeader, Refused) as error:
            self.console.line(f"{what}; but since then: {error.message}")
        else:
            self.console.line(f"{what}; {Standing(members)}")

    # Clusters that a product manages.

    def check(self, change: str, address: str) -> None:
        """Raise Refused if the product would take this change of a member back, or be broken by it. `change`: add,
        remove or assign."""
        product = self.target.network.product
        if product is None or not product.manages or self.force:
            return
        if change == "add":
            why, advice = "prepares new members itself", f"Run: {product.add_command()}"
        elif change == "remove":
            found = self._membership()
            product, listed = found.product or product, found.at(address)
            if found.members and listed is None:
                return  # only dqlite knows it
            why = f"would keep {address} in its own list, and may then refuse new members"
            if product.takes_in_again:
                why = f"would take {address} in again within seconds"
            is_lost = any(node.address == address and not node.is_online for node in self._view.nodes)
            advice = f"Run: {product.remove_command(listed.name if listed else '', address, is_lost)}"
        else:
            why = f"chooses the voters itself, and would change {address} back within seconds"
            advice = product.about_roles()
        raise Refused(f"not done: {product.title} {why}", advice=f"{advice}\n  --force does it anyway.")

    def warn_if_taken_back(self, roles: Iterable[tuple[str, int]]) -> None:
        """Say which of these new roles, by address, the product takes away again because of its own roles."""
        new = [address for address, role in roles if role != SPARE]
        product = self.target.network.product
        if not new or product is None or not product.has_roles:
            return
        found = self._membership()
        if found.product and (why := found.product.demotes(found.members, new)):
            self.console.notice(f"{found.product.title} will take this back within seconds: {why}")

    def _membership(self) -> Membership:
        from ...cluster import product_members  # all products take long to import, and Tab needs none

        return product_members.ask(self._view if self._view.nodes else self.survey(), self.target.network)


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
