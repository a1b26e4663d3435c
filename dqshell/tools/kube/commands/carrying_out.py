"""Show the plan of a `kube` command that writes, ask for confirmation, apply the plan, and report the outcome.

`kube delete`, `undelete` and `restore` (write.py) write directly to Kubernetes' table `kine`, while Kubernetes runs.
Each gives `carry_out` a function that chooses the steps, as a `Draft`. Kubernetes' controllers react to what is
written, so success is reported only after the objects were read again. To undelete a namespace that is still being
deleted:

    1. Show the plan, ask, and write it. An object that has changed since the plan is skipped.
    2. Wait, plan again, and bring back what a controller has deleted in the meantime (`_remainder`).
    3. Add the ownerReferences that were left out at first, to keep the garbage collector away (`_set_owners`).
    4. Wait, read the objects again, and fail if Kubernetes has undone a step (`_report`, `_check_complete`).

Kubernetes may erase a volume that loses its claim. So a plan first sets the reclaim policy of such volumes to Retain,
and the user is told about that afterwards, even if the command fails.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager

from ....commands.framework.call import Call
from ....commands.framework.result import CommandResult
from ....errors import Error, Interrupted, Refused
from ....errors.classes import Cancelled, PartlyDone, partly_done
from ....errors.facts import ExitCode, Partial
from ....output.console import Console
from ....output.question import confirm_for_database
from ....sql.executor import check_reads
from ....system import clock
from ....wording import counted, listed
from ..kine import SessionKine
from ..kubectl import kubectl
from ..writing import plans, second_look
from ..writing.draft import Draft
from ..writing.statements import WriteResult, write
from ..writing.steps import WriteAction, WriteStep
from ..writing.volumes import RetainedVolume, named_volumes, policy_advice

_MAX_NAMED_STEPS = 40  # in one message

# The phrases for each action: in the plan, and afterwards.
_PHRASES = {
    WriteAction.RETAIN: ("set {} to Retain", "set {} to Retain"),
    WriteAction.CANCEL: ("cancel the deletion of {}", "cancelled the deletion of {}"),
    WriteAction.DELETE: ("delete {}", "deleted {}"),
    WriteAction.CHANGE: ("change {}", "changed {}"),
    WriteAction.CREATE: ("create {}", "created {}"),
}


def carry_out(call: Call, kine: SessionKine, make_draft: Callable[[], Draft]) -> CommandResult:
    """Carry out the steps that `make_draft` chooses. It may be called twice. Raises Error.

    A plan `is_partial` if something that the user has asked for cannot be written. Its warnings say what. The rest is
    written, and the command exits as failed.
    """
    console = call.console
    is_dry = call.values["dry_run"]
    plan = plans.plan(make_draft(), may_erase=call.values["erase_volumes"])
    console.progress("")
    check_reads(kine.session, console)
    _show(call, plan, is_dry)
    steps = list(plan.steps)
    if not steps and not (is_dry and console.on_terminal):  # on a terminal, the conclusion of a dry run says so
        call.tell("nothing to do")
    if steps and not is_dry:
        confirm_for_database(_question(plan), console, kine.session)
        written = WriteResult()
        plan = _write(call, kine, plan, make_draft, written)
        steps = [one.step for one in written.done]
    # The states list which of the affected objects exist.
    before = {"objects": sorted({str(step.key) for step in steps if step.action is not WriteAction.CREATE})}
    after = {"objects": sorted({str(step.key) for step in steps if step.action is not WriteAction.DELETE})}
    result = CommandResult.change(steps=_in_words(steps), dry_run=is_dry, before=before, after=after)
    if is_dry and plan.is_partial:
        result = result.real_run_would(
            "do only a part of the work: see the warnings" if steps else "fail: see the warnings"
        )
    return result.with_exit_code(ExitCode.FAILED if plan.is_partial else ExitCode.OK)


def _actions(step: WriteStep) -> tuple[WriteAction, ...]:
    if step.action is WriteAction.REPLACE:
        return WriteAction.DELETE, WriteAction.CREATE
    return (step.action,)


def _tally(steps: Iterable[WriteStep], is_done: bool) -> str:
    """Count the steps in a phrase such as "deleted 2 objects, created 1 object"."""
    counts = Counter(action for step in steps for action in _actions(step))
    parts = []
    for action, (planned, done) in _PHRASES.items():
        phrase = done if is_done else planned
        noun = "volume" if action is WriteAction.RETAIN else "object"
        if counts[action]:
            parts.append(phrase.format(counted(counts[action], noun)))
    return ", ".join(parts)


def _in_words(steps: Iterable[WriteStep]) -> list[str]:
    return [_PHRASES[action][0].format(step.key) for step in steps for action in _actions(step)]


def _show(call: Call, plan: plans.WritePlan, is_dry: bool) -> None:
    console = call.console
    for line in _in_words(plan.steps):
        call.tell(line)
    for warning in plan.warnings:
        console.warning(warning)
    for volume in plan.erased:
        console.warning(
            f"Kubernetes may erase the data of the volume {volume!r}, because the volume loses its claim. To keep the "
            "data, leave out --erase-volumes"
        )
    if any(step.action is WriteAction.RETAIN for step in plan.steps):
        call.tell("The reclaim policy Retain keeps Kubernetes from erasing a volume that loses its claim.", wraps=True)
    if plan.steps:
        bypasses = "would bypass" if is_dry else "bypasses"
        call.tell(f"This {bypasses} Kubernetes' admission, validation and finalizers.", wraps=True)


def _question(plan: plans.WritePlan) -> str:
    question = _tally(plan.steps, is_done=False)
    if plan.erased:
        question += f", and erase the data of {counted(len(plan.erased), 'volume')}"
    return question[0].upper() + question[1:]


def _write(
    call: Call, kine: SessionKine, plan: plans.WritePlan, make_draft: Callable[[], Draft], written: WriteResult
) -> plans.WritePlan:
    """Write the plan, and report on it. Returns the last plan that was written. Raises Error.

    The plan `races_a_deletion` if it cancels the deletion of a namespace or a CustomResourceDefinition. Only then is
    there a second plan. `written` collects what was done, also if an error follows.
    """
    console = call.console
    retained = {volume.key: volume for volume in plan.retained}
    owners_are_set = False
    try:
        write(kine, plan.groups, written, console.progress)
        if plan.races_a_deletion and written.done:
            plan = _remainder(call, plan, make_draft, written)
            retained |= {volume.key: volume for volume in plan.retained}
            write(kine, plan.groups, written, console.progress)
        _set_owners(console, kine, written)
        owners_are_set = True
        console.detail(f"the longest write took {written.longest * 1000:.0f} ms")
        undone = _report(call, kine, written, list(retained.values())) if written.done else []
    except Error:
        if not owners_are_set and written.without_owners:
            _warn_of_missing_owners(console, written.without_owners)
        if changed := {retained[one.step.key] for one in written.done if one.step.key in retained}:
            _advise(call, _changed_policies(sorted(changed)))
        raise
    _check_complete(written, undone)
    return plan


def _advise(call: Call, lines: Iterable[str]) -> None:
    """The advice is about the data of volumes, so neither -f nor -q may hide it."""
    show = call.console.caveat if call.has_format else call.console.paragraph
    for line in lines:
        show(line)


def _changed_policies(volumes: list[RetainedVolume]) -> list[str]:
    """What to tell about the volumes that were set to Retain, after an error or an interrupt.

    The usual advice has a command that sets their old policy again. To know that this is safe, dqshell would have to
    read their claims once more, and the cluster may not answer. So this only names the volumes.
    """
    lines = []
    for policy in dict.fromkeys(volume.old_policy for volume in volumes):
        named = named_volumes([volume.key.name for volume in volumes if volume.old_policy == policy])
        lines.append(
            f"To protect the data, dqshell has changed the reclaim policy of {named} from {policy} to Retain, and will "
            "not change it back."
        )
    return lines


@contextmanager
def _after_the_controllers(
    console: Console, written: WriteResult, purpose: str, advice: str | None = None
) -> Iterator[None]:
    """Wait for Kubernetes' controllers to react, and then run the block.

    An interrupt or an error is reported as partly done: it says what was written, and that `purpose` was left undone.
    `advice` is for an interrupt, which has none of its own.
    """
    console.progress("waiting for Kubernetes' controllers")
    try:
        clock.sleep(second_look.REACTION_WAIT_SECONDS)
        yield
    except (Cancelled, Error) as error:
        is_interrupt = isinstance(error, (Cancelled, Interrupted))
        partial = Partial(_tally((one.step for one in written.done), is_done=True), left=purpose)
        raise partly_done(error, partial, advice if is_interrupt else None) from None
    finally:
        console.progress("")


def _remainder(
    call: Call, first: plans.WritePlan, make_draft: Callable[[], Draft], written: WriteResult
) -> plans.WritePlan:
    """Plan to bring back what a controller has deleted before it saw that the deletion was cancelled."""
    console = call.console
    with _after_the_controllers(console, written, "bringing back the objects that were already deleted"):
        plan = plans.remainder(first, make_draft())
    for line in _in_words(plan.steps):
        call.tell(line)
    for warning in plan.warnings:
        if warning not in first.warnings:
            console.warning(warning)
    return plan


def _set_owners(console: Console, kine: SessionKine, written: WriteResult) -> None:
    """Add the ownerReferences that were left out at first, once the garbage collector has seen the restored owners."""
    if not written.without_owners:
        return
    adopted = WriteResult()  # the report counts each object once
    advice = "If kubectl shows that ownerReferences are missing, add them by hand."
    with _after_the_controllers(console, written, "giving the restored objects their ownerReferences back", advice):
        write(kine, plans.adoption(kine, written.without_owners), adopted, console.progress)
    if adopted.skipped:
        _warn_of_missing_owners(console, adopted.skipped.values())


def _warn_of_missing_owners(console: Console, steps: Iterable[WriteStep]) -> None:
    console.warning(
        f"dqshell brought back {_keys(steps)}, but may not have restored the ownerReferences. Check them with "
        "kubectl. If an object lacks its ownerReferences, Kubernetes will not delete the object together with its "
        "owner"
    )


def _report(call: Call, kine: SessionKine, written: WriteResult, retained: list[RetainedVolume]) -> list[WriteStep]:
    """Say what is still true after the controllers have had their turn. Returns what they have undone."""
    console = call.console
    by_hand = "To make that check yourself, look at the objects of the plan with kubectl."
    with _after_the_controllers(console, written, "checking that Kubernetes has kept the changes", by_hand):
        reaction = second_look.second_look(kine, written.done)
        advice = policy_advice(kine, retained) if retained else []
    if reaction.in_effect:
        call.tell(_tally(reaction.in_effect, is_done=True))
    for remark in reaction.remarks:
        console.warning(remark)
    _advise(call, advice)
    return reaction.undone


def _check_complete(written: WriteResult, undone: Sequence[WriteStep]) -> None:
    """Raise an error if steps were left out, or if Kubernetes has `undone` any."""
    problems = []
    advice = "Run the command again, which makes a new plan."
    if written.skipped:
        problems.append(
            "dqshell has skipped what changed after the plan was made, and what depends on a changed object: "
            f"{_keys(written.skipped.values())}"
        )
    if undone:
        problems.append(f"Kubernetes has undone what dqshell wrote for {_keys(undone)}")
        events = kubectl("get", "events", "-A")
        advice = f"A controller probably manages what was undone. To find that controller, read the events:\n  {events}"
    if problems:
        kind = PartlyDone if written.done else Refused
        raise kind(". ".join(problems), advice=advice)


def _keys(steps: Iterable[WriteStep]) -> str:
    return listed([str(step.key) for step in steps], _MAX_NAMED_STEPS)
