"""Share the steps of all changes to the cluster: show the plan, confirm or refuse it, carry it out, report.

`drain`, `assign`, `remove` and the other commands in commands/cluster/ each make a `Plan`, which is a list of steps
such as "move the leadership", and give it to an `InteractiveAdmin`. For `dqshell remove 10.0.0.3:9001`:

    check_removal      object if the cluster's application would revert the change, or be broken by it
    with_quorum_check  add the check that the other voters can commit without that node
    carry_out          show the plan, refuse it if it is dangerous and not forced, ask, and perform its steps
    conclude           probe the cluster again, and make the result

A voter that answers may still lag behind, or have a full disk. The quorum check rules that out with a roll call (see
cluster/membership/quorum_check.py). If the user waives the check, the quorum is "not proven".

The decisions depend on these attributes:

    self.is_proven           False if the quorum is not proven
    plan.before, plan.after  the members before and after the steps
    plan.leaves              the id of a member that goes down after the steps, as in a drain; or None
    plan.meanwhile           the members while that one is down
    plan.dangers             the reasons to refuse the plan unless it is forced
    plan.former_leaders      the addresses that give up the leadership; `next_leaders` are those that get it
    member.keeps_role        its application keeps its own copy of the role, and would not learn of one that we give
    application.manages      it reverts another program's change of the members, or is broken by such a change

With --dry-run, nothing is performed, and the result names the `conditions` that only a real run can check.
"""

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cached_property

import click

from ...applications import Application
from ...cluster.leadership.old_leader import OWN_TRANSACTION, no_database
from ...cluster.leadership.transfer import consequences, needing_lock, risk_to_quorum, without_database
from ...cluster.membership.cluster_admin import ClusterAdmin, still_present
from ...cluster.membership.quorum_check import certain_failure, with_roll_calls
from ...cluster.planning.approval import Approval, Assumptions
from ...cluster.planning.known_databases import about_unprotected, every_database, is_there
from ...cluster.planning.member_differences import MEMBERSHIP_CHANGES, differences
from ...cluster.planning.plan import AssignStep, Members, Plan
from ...cluster.planning.policy import Policy
from ...cluster.planning.remedy import remedy, repair_of_voters, voters_in_the_way
from ...cluster.status.absences import how_a_vote_returns, how_to_wait_for_a_vote, if_gone_for_good
from ...cluster.status.cluster_view import Node, View
from ...cluster.status.quorum import Member, QuorumState, absences
from ...cluster.status.target import Target
from ...config.settings import ChosenSettings
from ...driver.routing.advice.absent import Presence
from ...driver.routing.cluster_cache import Databases
from ...driver.routing.database_names import which_databases
from ...errors import Error
from ...errors.classes import NoLeader, Refused, Unavailable
from ...output.console import Console
from ...output.question import confirm_plan
from ...wire.messages import SPARE, VOTER, role_name
from ...wording import counted, joined, listed
from .parsing import ValueKind
from .result import CommandResult, Row
lazy from ...cluster.status import application_members
lazy from ...cluster.status.application_members import Membership, is_same
lazy from ...node_data.places.running_directory import running_directory

CHECK_SUCCEEDS = "the quorum check succeeds"
_BY_ROLL_CALL = "that the other voters can commit, by adding and removing a temporary spare."

no_proof_option = click.option(
    "--no-proof", is_flag=True, help="skip the quorum check, which shows that the other voters can commit"
)
unsafe_option = click.option(
    "--unsafe", is_flag=True, help="hand over even without the write lock. The former leader must then be restarted"
)
database_option = click.option(
    "--database",
    type=ValueKind("DATABASE"),
    help="name the application's database, whose writes are held back while the leadership moves",
)


class InteractiveAdmin(ClusterAdmin):
    """An administrator who shows plans on the `console`, and asks there.

    `has_format` means that a program reads the result.
    """

    def __init__(
        self,
        console: Console,
        target: Target,
        *,
        policy: Policy | None = None,
        force: bool = False,
        dry_run: bool = False,
        has_format: bool = False,
    ) -> None:
        super().__init__(target, console, policy or Policy(), force, dry_run)
        self.console = console
        self.has_format = has_format
        self.conditions: list[str] = []  # what only a real run checks, such as "the quorum check succeeds"
        self._asks_about_risk = False  # a yes to the question also allows a handover without the lock
        self.servers = ""  # the setting "servers", which may name a cluster.yaml

    def running_directory(self, address: str) -> str:
        return running_directory(self.view, address, self.servers)

    def use_database(self, database: str | None, advice: Callable[[str], str]) -> None:
        """Take the application's database from --database, if it is given. Raises Error if that database is missing.

        A leader that is marked for a restart is not asked, and needs no database to hand over.
        """
        assert self.view.leader is not None
        if database is None:
            return
        self.policy.database, self.policy.existing = database, None
        if self.view.leader.restart_reason:
            return
        everything = every_database(self.view, self.policy)
        problem = f"the cluster has no database {database!r}, or nothing in it"
        if everything is None:
            if not is_there(database, self.view, self.target.network, self.policy):
                raise Error(problem, advice=advice(database))
        elif database in everything:
            self.policy.existing = [database]
        else:
            raise Error(problem, advice=which_databases(everything, database))

    def with_quorum_check(self, plan: Plan, node: Member, no_proof: bool) -> Plan:
        """Add the check that the other voters can commit without `node`, if the plan needs one, even with --force."""
        checked = with_roll_calls(plan, node)
        is_waived = no_proof and bool(checked.roll_calls)
        if plan.dangers or is_waived:
            self.is_proven = False
        if is_waived and (self.force or not plan.dangers):
            self.tell(
                "the quorum check is skipped, because you gave --no-proof. It is therefore not proven that the other "
                f"voters can commit without {node.address}"
            )
        return plan if is_waived else checked

    def check_handovers(self, leaders: Sequence[str], is_optional: bool = False) -> None:
        """Refuse before the first step if these nodes are known to be unable to hand over safely.

        If no database is known, a person may accept the risk instead, unless the handovers are optional.
        """
        own = [leader for leader in leaders if leader == self.policy.own_writer]
        if needing_lock(own, self.view, self.target.network) and (is_optional or not self.policy.unsafe):
            raise OWN_TRANSACTION.refusal(own[0], is_optional)
        lacking = without_database(leaders, self.view, self.target.network, self.policy)
        if lacking and (is_optional or not (self.policy.unsafe or self.console.will_ask)):
            raise no_database(self.policy).refusal(lacking[0], is_optional)
        if lacking and (self.dry_run or self.console.will_ask):
            self._asks_about_risk = True
            hindrance = no_database(self.policy)
            self.console.warning(
                f"dqshell cannot hold back running writes, because {hindrance.reason}, so the handover may damage the "
                f"data on {listed(lacking)}, which you must then restart. {hindrance.remedy}"
            )
        if line := self.unprotected(leaders):
            self.tell(line)

    def unprotected(self, leaders: Sequence[str]) -> str:
        """The line that names the locked databases, if these nodes hand over without a complete list; only once."""
        view, network = self.view, self.target.network
        return about_unprotected(view, network, self.policy) if needing_lock(leaders, view, network) else ""

    def _explain_plan(self, plan: Plan) -> None:
        if plan.dangers and not self.force:  # it is refused before any roll call
            plan = Plan(plan.before, plan.steps, plan.leaves)
        for line in plan.lines():
            self.explain(line)
        if plan.former_leaders:
            self.explain(consequences(plan.former_leaders, self.target.network))
        if self.dry_run:  # a real run shows these two lines in the summary instead
            for line in filter(None, [risk_to_quorum(plan, self.target.network), self._about_two_members(plan)]):
                self.tell(line)

    def show_plan(self, plan: Plan) -> None:
        """Explain the plan, and warn of its risks. Raises Refused if it is dangerous, or cannot pass its check."""
        self._explain_plan(plan)
        if plan.has_check or plan.roll_calls:
            self.conditions.append(CHECK_SUCCEEDS)
        if plan.dangers and not self.force:
            first, *others = plan.dangers
            also = f". Also, {', and '.join(others)}" if others else ""
            raise Refused(f"not done: {first}{also}", advice=self._advice_on_dangers(plan))
        if failure := certain_failure(plan):
            raise failure
        for member in plan.before:
            self._remark_on(member, plan)
        for danger in plan.dangers:
            self.console.caveat(f"--force overrides a safety check: {danger}")
        self.warn_if_taken_back(plan.new_roles)
        self.check_handovers(plan.leaders_that_must_go)

    def _advice_on_dangers(self, plan: Plan) -> str:
        """The advice for a dangerous plan. The safe ways come first."""
        forcing = "--force overrides this refusal."
        if certain_failure(plan):
            forcing = "--force together with --no-proof overrides this refusal, but the cluster may stop."
        elif not QuorumState(plan.meanwhile).works:
            forcing = "--force overrides this refusal, but the cluster may stop."
        if self.view.application is not None and not repair_of_voters(plan):  # LXD 6 demotes a member that is away
            way_back = how_a_vote_returns(self.view) or how_to_wait_for_a_vote(self.view)
            if way_back:
                end = "\n" if way_back.quoted_step else ". "  # a command has a line of its own
                return f"{way_back.step}{end}{forcing}"
        gone = [self.view.find(voter.address) for voter in voters_in_the_way(plan)]
        removals = "".join(f"{if_gone_for_good(node, self.view, node.address)}\n" for node in gone)
        return f"{remedy(plan)} {removals}{forcing}"

    def _remark_on(self, member: Member, plan: Plan) -> None:
        """Tell the user why this member does not count, or what the plan risks with it."""
        if self.view.find(member.address).would_lead_alone:
            self.console.warning(f"{member.address} lists only itself as a voter. Stop it first, or it may lead alone")
        elif member.presence in (Presence.REPLACED, Presence.CUT_OFF):
            self.console.notice(f"{member.absence}, so {member.address} does not count for the quorum")
        if member.drained_by_others:
            self.console.notice(
                f"{member.maintenance}. Somebody may be working on that node, so it may be down during this change"
            )
        gets_unknown_vote = member.keeps_role and member.role != VOTER and (member.address, VOTER) in plan.new_roles
        if gets_unknown_vote and plan.leaves is not None:
            self.console.warning(
                "until you run `undrain`, the application sends no heartbeats, and shows both members as offline"
            )
        elif gets_unknown_vote and member.address not in plan.next_leaders:
            # A next leader needs no warning, because it only gets back the vote that it has lent during a drain.
            self.warn_of_unknown_vote(member.address)
        if member.avoided and member.address in plan.next_leaders:
            self.console.notice(f"{member.address} {member.avoided}, but no other voter can take the leadership")

    def tell(self, line: str) -> None:
        """Show a caveat about the plan: as the text of a dry run, otherwise as a notice."""
        if self.dry_run and not self.has_format:
            self.console.paragraph(line)
        else:
            self.console.notice(line)

    def explain(self, line: str) -> None:
        """Show a detail of the plan: in a dry run, or with -v."""
        if self.dry_run:
            self.tell(line)
        else:
            self.console.detail(line)

    def summary(self, plan: Plan, node: Member | None = None) -> list[str]:
        """The lines that say what the plan changes, and what that costs. They begin with the state of `node`.

        The user reads them before confirming a change. The numbered steps and the arithmetic are in `Plan.lines`. For
        the removal of the leader of three voters, they have these sentences:

            This will move the leadership to 10.0.0.2:9001, then remove 10.0.0.1:9001 permanently.
            Afterwards, the cluster has 2 voters, and none may fail.
        """
        if node is None:
            sentences = _about_steps(plan)
        else:
            role = "the leader" if node.leads else f"a {role_name(node.role)}"
            state = role if node.answers else f"{role} that does not answer"
            if node.presence in (Presence.REPLACED, Presence.UNUSABLE):
                state = f"listed as {role}, but does not count for the quorum, because {node.absence}"
            sentences = [f"{node.address} is {state}.", *_about_steps(plan, node.address)]
        if plan.former_leaders:
            sentences.append(consequences(plan.former_leaders, self.target.network))
        afterwards = self._about_two_members(plan) or _about_tolerance(plan)
        lines = " ".join(sentences), risk_to_quorum(plan, self.target.network), afterwards
        return [self.with_names(line) for line in lines if line]

    def _about_two_members(self, plan: Plan) -> str:
        """A sentence if the plan leaves two voters, of which go-dqlite demotes one (app/roles.go); otherwise ""."""
        application = self.target.network.application
        has_go_dqlite = application is not None or bool(self.target.listed)  # `listed`: from its cluster.yaml
        if not has_go_dqlite or [one.role for one in plan.after] != [VOTER, VOTER]:
            return ""
        who = "go-dqlite usually" if application is None else application.title
        return (
            f"With two members, {who} keeps only one voter, and soon makes the other member a spare, which gets no "
            "data. To avoid that, add a third member."
        )

    @cached_property
    def names(self) -> Mapping[str, str]:
        """The application's names for the nodes, by address. They are kept, because a change may remove a node."""
        return self.view.names()

    def with_names(self, text: str) -> str:
        """Put the application's name for each node before the first mention of that node's address in the text.

        Commands must stay as they are, so the search ends at the first backtick or line break.
        """
        for address, name in self.names.items():
            if found := re.match(rf"[^`\n]*?(?<!\S)({re.escape(address)})(?!\d)", text):
                text = f"{text[: found.start(1)]}{name} ({address}){text[found.end(1) :]}"
        return text

    def approve(
        self, plan: Plan, question: str | None, summary: Sequence[str], scope: Assumptions | None = None
    ) -> Approval:
        """Show the summary, ask the question if there is one, and probe the cluster again. Raises Refused, NoLeader.

        The new voters are marked as `awaited`, because a node is often silent for a moment while it gets its data.
        """
        self.target.awaited.update(voter.address for voter in plan.new_voters if voter.online)
        was_asked = question is not None and self.console.will_ask
        self.approval = Approval(plan, force=self.force, was_asked=was_asked, scope=scope)
        if self._asks_about_risk and was_asked:
            self.policy.unsafe = True  # it takes effect only after a yes
        self.view = confirm_plan(question, self.approval, self.view, self.console, self.target, summary)
        return self.approval

    def carry_out(self, plan: Plan, question: str, node: Member) -> bool:
        """Show a plan that changes `node`, ask, and perform it. Returns False if that was only a dry run."""
        self.show_plan(plan)
        if not self.dry_run:
            self.approve(plan, question, self.summary(plan, node))
            self.perform(plan)
        return not self.dry_run

    def planned(self, plan: Plan, *text: str, **fields: object) -> CommandResult:
        """The result of a plan that is not carried out: it has no steps, or this is a dry run."""
        return self.result(*text, steps=plan.steps, before=plan.before, after=plan.after, **fields)

    def conclude(
        self, what: str, before: Members, *last_steps: str, planned: Members | None = None, **fields: object
    ) -> CommandResult:
        """The result of a change that was carried out, even if the cluster has no leader any more.

        `what` says what was done. The voters that are offline are added to it.
        `planned`: the members as the plan has left them. If the membership of the node in `fields["node"]` has changed
        since then, the text says so.
        """
        after = None
        try:
            _, after = self.members()
        except (NoLeader, Refused) as error:
            text = f"{what}; the change was made, but the cluster has had a problem since then: {error.message}"
            if self.has_format:
                self.console.warning(text)
        else:
            found = [] if planned is None else differences(planned, after)
            if undone := [one for one in found if one.address == fields["node"] and one.change in MEMBERSHIP_CHANGES]:
                what = (
                    f"{what}; that change was made, but no longer holds, because the application or another "
                    f"administrator has changed the node again: {joined(*map(str, undone))}"
                )
                if self.has_format:
                    self.console.warning(what)
            self.console.detail(f"right now: {QuorumState(after)}")
            missing = absences(one for one in after if one.role == VOTER and not one.online)
            text = f"{what}. But {', and '.join(missing)}." if missing else f"{what}."
        return self.result(text, steps=[*self.taken, *last_steps], before=before, after=after, **fields).wrapped()

    def result(
        self, *text: str, steps: Iterable[object], before: Members, after: Members | None, **fields: object
    ) -> CommandResult:
        """The result of a change. `after` is None if the cluster could not be seen afterwards."""
        result = CommandResult.change(
            *map(self.with_names, text[:1]),
            *text[1:],
            steps=[str(step) for step in steps],
            dry_run=self.dry_run,
            before=_state(before),
            after=None if after is None else _state(after),
            **fields,
        )
        return result.real_run_would(self.forecast) if self.dry_run and self.conditions else result

    @property
    def forecast(self) -> str:
        """What a real run would do with a plan that nothing speaks against so far."""
        return f"go ahead if {listed(self.conditions)}" if self.conditions else "go ahead"

    def members_afterwards(self) -> Members | None:
        """The members after a change, which only a result with -f needs; None without -f, or if the probe fails."""
        if not self.has_format:
            return None
        try:
            return self.members()[1]
        except (Unavailable, Refused) as error:
            self.console.warning(
                f"the change was made, but dqshell could not check the cluster afterwards: {error.message}"
            )
            return None

    # Clusters that an application manages.

    @property
    def _guarded_application(self) -> Application | None:
        """The application to protect from our changes; None if there is none, or with --force."""
        return None if self.force else self.target.network.application

    def check_addition(self) -> None:
        """Object if an application adds its members itself."""
        if application := self._guarded_application:
            why = "prepares new members itself, and does not set up a node that dqshell adds"
            self._refuse_or_warn(application, why, f"Instead, {application.how_to_add()}")

    def check_new_role(self, node: Member, role: int) -> None:
        """Object if an application chooses the roles."""
        application = self._guarded_application
        if application is None:
            return
        why = f"chooses the voters itself, and may change the role of {node.address} back"
        if application.manages:
            advice = application.about_roles()
        elif role == VOTER:
            advice = f"To add a member, {application.how_to_add()}"
        else:
            name = self.view.names().get(node.address, "")
            advice = (
                "To remove the member for good, "
                f"{application.how_to_remove(name, node.address, is_lost=not node.answers)}"
            )
        self._refuse_or_warn(application, why, advice)

    def check_removal(self, node: Member) -> None:
        """Object if an application has the node among its own members."""
        assumed = self._guarded_application
        if assumed is None:
            return
        found = self._membership()
        application = found.application or assumed
        listed = next((one for one in found.members if is_same(one, Node(node.address, node.id))), None)
        if found.members and listed is None:
            return  # only dqlite knows it
        why = f"does not learn of the removal, and keeps {node.address} in its own list"
        if application.re_adds_members:
            why = f"would take {node.address} in again within seconds"
        elif application.manages:
            why = f"would keep {node.address} in its own list, and may then refuse new members"
        how = application.how_to_remove(listed.name if listed else "", node.address, is_lost=not node.answers)
        lead = "Instead"
        if not application.manages:
            lead = f"dqshell does not refuse, but it is better to let {application.title} remove the member. For that"
        self._refuse_or_warn(application, why, f"{lead}, {how}")

    def _refuse_or_warn(self, application: Application, why: str, advice: str) -> None:
        """Raise Refused if the application would take a change back, or be broken by it. Otherwise, only warn."""
        if application.manages:
            raise Refused(f"not done: {application.title} {why}", advice=f"{advice}\n--force overrides this refusal.")
        self.console.warning(f"{application.title} {why}")
        self.console.tell("hint", advice, shown=True)

    def warn_of_unknown_vote(self, address: str) -> None:
        """Warn that we make this member a voter, while its application goes on using its own copy of the old role."""
        application = self.target.network.application
        assert application is not None
        self.console.warning(
            f"{application.title} on {address} does not learn of a vote that dqshell gives it. Restart "
            f"{application.title} there before that node "
            "leads, or all members go offline"
        )

    def warn_if_taken_back(self, roles: Iterable[tuple[str, int]]) -> None:
        """Say if the application will take one of these new roles away again. Each is an address with a role.

        An application `has_roles` if it gives its members roles of its own. Such a role may keep a member from being a
        voter or a stand-by.
        """
        new = [address for address, role in roles if role != SPARE]
        application = self.target.network.application
        if not new or application is None or not application.has_roles:
            return
        found = self._membership()
        if found.application and (why := found.application.demotes(found.members, new)):
            self.console.notice(f"{found.application.title} will override this change within seconds: {why}")

    def _membership(self) -> Membership:
        if not self.view.nodes:
            self.probe_with_leader()
        return application_members.ask(self.view, self.target.network)


def _about_steps(plan: Plan, subject: str = "") -> list[str]:
    """The steps in their order. `subject` is the address of the node that the preceding text was about.

    If a step is about the node that was named just before, that node is called "it". Beside a round of elections,
    which names several nodes, that would be unclear.
    """
    clauses = []
    for step in plan.steps:
        is_removal = isinstance(step, AssignStep) and step.role is None
        clause = f"remove {step.address} permanently" if is_removal else str(step)
        clauses.append(clause.replace(subject, "it") if step.address == subject and not plan.has_check else clause)
        subject = step.address
    texts = [f"This will {', then '.join(clauses)}."] if clauses else []
    if plan.roll_calls:
        texts.append(f"{'Before that, dqshell' if texts else 'dqshell'} checks {_BY_ROLL_CALL}")
    return texts


def _about_tolerance(plan: Plan) -> str:
    """How many voters may fail afterwards; "" if the plan does not change that, or loses the quorum."""
    before, after = QuorumState(plan.before), QuorumState(plan.meanwhile)
    is_unchanged = (after.voters, after.tolerates) == (before.voters, before.tolerates)
    voter_goes_down = any(one.id == plan.leaves and one.role == VOTER for one in plan.after)
    if not after.works or (is_unchanged and not voter_goes_down):
        return ""
    if plan.those_down:
        return f"While {plan.those_down}, {others_may_fail(after)}."
    voters = f"Afterwards, the cluster has {counted(after.voters, 'voter')}"
    if after.online < after.voters:
        return f"{voters}, with {after.voters - after.online} offline, and {others_may_fail(after)}."
    return f"{voters}, and {after.tolerates or 'none'} may fail."


def others_may_fail(quorum_state: QuorumState) -> str:
    if quorum_state.tolerates <= 0:
        return "no other voter may fail"
    return f"the cluster survives the failure of {counted(quorum_state.tolerates, 'other voter')}"


def _state(members: Members) -> Row:
    """The members for a result. Who is online is left out, because a change barely waits for non-voters to answer."""
    return {
        "leader": next((one.address for one in members if one.leads), None),
        **QuorumState(members).numbers,
        "members": [
            {"id": str(one.id), "address": one.address, "role": role_name(one.role), "drained": one.drained}
            for one in members
        ],
    }


def policy_of(chosen: ChosenSettings, databases: Databases) -> Policy:
    """The rules for the leadership in a cluster's settings."""
    preferred, never = _names(chosen.text("preferred_leaders")), _names(chosen.text("never_lead"))
    return Policy(preferred, never, databases)


def _names(setting: str | None) -> list[str]:
    return (setting or "").replace(",", " ").split()


def member(view: View, members: Sequence[Member], wanted: str) -> Member:
    """The member of `view` that `wanted` names: see `View.find`. Raises InterfaceError, Refused (not a member)."""
    node = view.find(wanted)
    return still_present(members, node.id, node.address)
