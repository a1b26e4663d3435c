"""See to it that other programs can safely copy the database after the user's VACUUM.

From dqlite 1.18.3 on, a node can crash if a client asks it for a copy soon after the database has shrunk (see
driver/quirks/shrinking.py). The session ends that danger by padding the database. But a follower is safe only once it
has received those pages, so this module waits for the followers. It warns of what padding cannot mend: with
auto_vacuum, any transaction can shrink the database.
"""

from ...cluster.readiness import roll_call
from ...cluster.status.poller import ClusterPoller
from ...cluster.status.target import Target
from ...driver import SPARE, Session
from ...driver.quirks.releases import CRASHES_ON_DUMP
from ...driver.quirks.shrinking import PADDING, SHAPE, Shape, how_to_end_auto_vacuum
from ...driver.routing.member_releases import some_member_runs
from ...errors import Error, Interrupted
from ...errors.classes import Cancelled
from ...output.console import Console
from ...shell_command import shell_command
from ...sql.reading import ask_aside
from ...sqltext.statement import Statement
from ...system.interrupts import note
from ...wording import listed, plural


def after_shrinking(statement: Statement, session: Session, console: Console) -> None:
    """Call it after a VACUUM, or a PRAGMA that sets auto_vacuum. It raises nothing, because those are applied."""
    if statement.verb == "VACUUM" and session.was_padded:
        console.notice(
            f"VACUUM was applied. dqshell then added {PADDING}, without which a node of this release can crash "
            "later. Leave them: new rows will use them, and another VACUUM would add them again"
        )
        _await_followers(session, console)
    elif some_member_runs(CRASHES_ON_DUMP, session.kind, session.members, session.network):
        for shape in map(Shape.from_row, ask_aside(session, SHAPE)):
            danger = f"a node may now crash if another program dumps {session.database!r}"
            if shape.auto_vacuum:
                console.warning(f"with auto_vacuum, {danger}. {how_to_end_auto_vacuum(session.database)}")
            elif statement.verb == "VACUUM" and shape.needs_padding:
                console.warning(f"{danger}. To prevent that, run VACUUM again without --unsafe")


def _await_followers(session: Session, console: Console) -> None:
    """Wait until each running follower has the padding, and warn of those that may lack it."""
    if not roll_call.is_possible(session.members):
        return
    target = Target.of(session)
    try:
        view = ClusterPoller(target, console).probe_with_leader()
        running = [node.address for node in view.nodes if node.is_online and node.role not in (None, SPARE)]
        lagging = list(roll_call.call_roll(running, len(running), target, console, target.patience).absent)
        doubt = f"{listed(lagging)} {plural(len(lagging), 'has', 'have')} not received these pages yet"
        if not lagging:
            return
    except Cancelled, Interrupted:
        note()  # the interrupt is for whatever comes next
        doubt = "dqshell was interrupted before all nodes had received these pages"
    except Error as error:
        doubt = f"dqshell could not check that all nodes have received these pages ({error.reason})"
    check = shell_command("dqshell", "health", "--write", "--", session.database)
    console.warning(
        f"VACUUM was applied, but {doubt}. A node without them may crash later. To "
        f"see when all have caught up, run:\n  {check}"
    )
