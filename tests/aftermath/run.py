"""One run of the campaign: use dqshell, end it in some way, follow its advice, and check the cluster."""

import re
import shlex
import subprocess
import sys
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

from dqshell.config.sandbox_file import SandboxNode
from dqshell.driver.quirks.restart_marker import split_weight
from dqshell.errors.classes import SandboxError
from dqshell.sandbox import processes
from dqshell.sandbox.local import Sandbox
from tests.cli.program import command, surroundings
from tests.conftest import server_version
from tests.limits import LIMIT

from . import check, shop
from .client import Client
from .endings import CLEAN, END_THE_ENDLESS, ENDINGS, LOST_LEADER, SETTINGS, TIMEOUT, Scene
from .process import Process
from .uses import USES

SOUND, ADVISED, LIMITED, FAILED = "sound", "sound after advice", "sound after a listed limit", "FAILED"
_ELECTION = (3, 4, 5)  # the exit codes after an election, which a busy machine may cause at any time
_ESCAPES = re.compile(r"\x1b\[[\d;?]*[A-Za-z]")
_RESTART = re.compile(r"(?<!no )(?<!with a single voter, )\brestart\b|must be restarted", re.IGNORECASE)
# The conditions of this advice never hold here: nobody else writes, and each statement at the prompt has an end. So a
# user would not restart the node, and it must be sound without that.
_ONLY_IN_CASE = re.compile(
    r"If (one of them is a write|a write stays open|(it|the \w+) never ends), restart [\w ]+"
    r"|or you know of one, restart .+ at once"  # an open write
    r"|wait for the statement to end, or restart the node"
)
_MESSAGE_BEGINS = re.compile(rf"^(?=error:|warning:|notice:)|{shop.DATABASE}@\S+>", re.MULTILINE)  # or a prompt


@dataclass(frozen=True)
class Plan:
    """What a seed stands for. `moment`: how far the process has come when it is ended, from 0 to 1."""

    seed: int
    use: str
    ending: str
    tls: bool
    moment: float

    @classmethod
    def of(cls, seed: int, uses: Sequence[str] = (), endings: Sequence[str] = ()) -> Plan:
        """Choose among these uses and endings, or among all. Uses that move much data come more often."""
        chance = Random(seed)
        tls, moment = chance.random() < 1 / 4, 0.02 + 0.9 * chance.random() ** 2  # more often early
        pairs = [
            (use, ending)
            for use in uses or USES
            for ending in endings or ENDINGS
            if ending in END_THE_ENDLESS or not USES[use].is_endless
        ]
        [(use, ending)] = chance.choices(pairs, [3 if USES[use].traffic else 1 for use, _ in pairs])
        return cls(seed, use, ending, tls, moment)

    def __str__(self) -> str:
        return f"seed {self.seed}: {self.use}, {self.ending} at {self.moment:.0%}{', TLS' if self.tls else ''}"


@dataclass
class Report:
    """What came of a plan. `was_late`: the process had ended before its ending came."""

    plan: Plan
    verdict: str = SOUND
    was_late: bool = False
    problem: str = ""
    code: int | None = None
    said: str = ""

    def __str__(self) -> str:
        lines = self.said.splitlines()
        shown = [*filter(_RESTART.search, lines[:-12]), *lines[-12:]]
        said = "".join(f"\n    | {line[:300]}" for line in shown if line.strip())
        return f"{self.problem} (exit code {self.code}){said}".lstrip()


class Clusters:
    """A cluster with TLS and one without. Each serves one plan after another, for as long as it is sound."""

    def __init__(self) -> None:
        self._files = TemporaryDirectory(prefix="dqshell-aftermath-")
        self._clusters: dict[bool, tuple[Sandbox, ExitStack]] = {}
        shop.write_files(Path(self._files.name))

    def close(self) -> None:
        for _, stack in self._clusters.values():
            stack.close()
        self._files.cleanup()

    def run(self, plan: Plan) -> Report:
        if plan.tls not in self._clusters:
            stack = ExitStack()
            self._clusters[plan.tls] = stack.enter_context(check.running_cluster(tls=plan.tls)), stack
        cluster, stack = self._clusters[plan.tls]
        report = Report(plan)
        try:
            with TemporaryDirectory(dir=self._files.name) as home:
                _run(cluster, Path(home), report)
        except (AssertionError, SandboxError, OSError, subprocess.SubprocessError) as error:
            report.verdict, report.problem = FAILED, str(error)
        if report.verdict == FAILED or USES[plan.use].resizes:
            del self._clusters[plan.tls]
            stack.close()
        return report


def _run(cluster: Sandbox, home: Path, report: Report) -> None:
    plan, use = report.plan, USES[report.plan.use]
    check.on_leader(cluster, shop.DATABASE, shop.fill, "fill the database")
    leader = check.leader(cluster)
    followers = [node for node in cluster.nodes if node is not leader]
    names = {"leader": leader.address, "follower": followers[1].address, "id": followers[1].id, "files": home.parent}
    if use.before:
        words = command(*shlex.split(use.before.format(**names)))
        done = subprocess.run(words, env=_variables(cluster, home), capture_output=True, timeout=LIMIT, check=False)
        assert done.returncode in (0, *_ELECTION), f"{use.before} has failed: {done.stderr!r}"

    words = shlex.split(use.words.format(**names))
    if plan.ending == "timeout" and (use.face == "library" or words[0] in ("sql", "export")):
        words += ["--statement-timeout", str(TIMEOUT)]
    words = [sys.executable, "-m", "tests.aftermath.programs", *words] if use.face == "library" else command(*words)
    variables = _variables(cluster, home, SETTINGS.get(plan.ending, ""))
    pid = processes.find(cluster.directory)[leader.home]
    with Process(words, variables, home, use.input.format(**names), on_terminal=use.face == "prompt") as process:
        try:
            _end(Scene(cluster, process, leader, followers, lambda: _traffic(pid)), report)
        finally:
            report.code, report.said = process.code, _ESCAPES.sub("", process.said.decode(errors="replace"))

    # A rolling restart names the restarts that the user has asked for. Its nodes must be sound without them.
    advised = [] if plan.use == "rolling-restart" else advised_nodes(cluster.nodes, _ONLY_IN_CASE.sub("", report.said))
    limited = [leader] if _is_listed_limit(report) else []
    if limited or advised:
        report.verdict = ADVISED if advised else LIMITED
    for node in dict.fromkeys(advised + limited):
        check.restart(cluster, node)
    is_marked = check.persist(
        cluster, lambda: any(_is_marked(cluster, node) for node in cluster.nodes), "ask the nodes"
    )
    check.readmit(cluster)
    check.check(cluster, shop.DATABASE)

    if plan.ending in CLEAN and not use.is_endless:
        assert not advised, "it demands a restart that it could have avoided"
        assert not is_marked, "it leaves a sound node marked for a restart"
    assert use.face == "library" or "Traceback" not in report.said, "it ended with a traceback"
    assert "a bug in dqshell" not in report.said, "it met a bug"
    assert plan.ending != "normal" or report.code in (*use.codes, *_ELECTION), "it failed although nothing disturbed it"


def _variables(cluster: Sandbox, home: Path, settings: str = "") -> dict[str, str]:
    return surroundings(
        HOME=str(home),
        TMPDIR=str(home),
        DQSHELL_SERVERS=f"dqlite://{','.join(cluster.addresses)}/{settings}",
        DQSHELL_DATABASE=shop.DATABASE,
        **({"DQSHELL_CERT": cluster.cert, "DQSHELL_KEY": cluster.key} if cluster.tls else {}),
    )


def _traffic(pid: int) -> int:
    """The bytes that a node has read and written, mostly on sockets: rchar and wchar in proc(5)."""
    try:
        words = Path(f"/proc/{pid}/io").read_text("ascii").split()
    except OSError:
        return 0
    return int(words[1]) + int(words[3])


def _end(scene: Scene, report: Report) -> None:
    """Wait for the planned moment, bring the ending about, and wait for the process."""
    plan, use, process = report.plan, USES[report.plan.use], scene.process
    if plan.ending != "normal":
        before = scene.traffic()
        process.wait(LIMIT, process.has_socket, poll=0.002)
        if use.traffic:
            # A use may move less than it once did, so do not wait for long.
            process.wait(5.0, lambda: scene.traffic() - before >= plan.moment * use.traffic, poll=0.001)
        else:
            process.wait(plan.moment * 0.02, poll=0.001)
        report.was_late = process.code is not None
    if not report.was_late:
        ENDINGS[plan.ending](scene)
    process.finish()


def advised_nodes(nodes: Sequence[SandboxNode], said: str) -> list[SandboxNode]:
    """The nodes that are to be restarted: those in a line that says so, or else those in the rest of its message."""
    found = []
    for message in _MESSAGE_BEGINS.split(said):
        if lines := "".join(line for line in message.splitlines() if _RESTART.search(line)):
            named = [node for node in nodes if node.address in lines]
            found += named or [node for node in nodes if node.address in message]
    return found


def _is_listed_limit(report: Report) -> bool:
    """Whether no client could have protected the leader, so that docs/reference/flaws.md says to restart it."""
    if report.was_late:
        return False
    if report.plan.ending == "sigkill":
        return True
    if report.plan.ending in ("sigterm", "sighup"):
        return USES[report.plan.use].face == "library"  # Python ends at once, without an exception
    if report.plan.ending not in LOST_LEADER:
        return False
    # Old servers crash if they lose the leadership during a result, and 1.18.2 keeps what was open then.
    is_flawed = server_version() <= (1, 14, 0) or server_version() == (1, 18, 2)
    return is_flawed or report.plan.use in ("script-small-commit", "script-few-rows")  # these do not look large


def _is_marked(cluster: Sandbox, node: SandboxNode) -> bool:
    """Whether `health` would demand a restart."""
    with Client(cluster, node.address) as client:
        return split_weight(client.weight())[1] is not None
