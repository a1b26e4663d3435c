"""The leader fails, and one command of each kind begins during the election."""

import json
import re
import sqlite3
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from random import Random

from tests.cluster.reboots import term
from tests.driver.nodes import wait_until
from tests.soak.production.cluster import DATABASE, HOSTS, PATIENCE_SECONDS, STOCK_ROWS
from tests.soak.production.runs import EXCUSED, FALSE_CAUSE, LIE, NEEDLESS, RIGHT, Finding, Run, User

_SHORTEST_ELECTION_SECONDS = 2.5
_WAIT_SECONDS, _BUSY_SECONDS = 14.0, 4.0  # a second less than the defaults of --wait and --busy-timeout
_STALE_SECONDS = 1.0  # how long after the election a status command may still end with "no leader"
_NO_LEADER, _NOT_APPLIED, _UNKNOWN, _DEGRADED = 3, 4, 5, 6  # exit codes
_SESSIONS = ("session-1", "session-2")  # open before the fault, so they reach the new leader together
_ROWS = {"INSERT": 1, "transaction": 3, "script": 5, "import": 200, **dict.fromkeys(_SESSIONS, 2)}
_STATUS = ("leader", "nodes", "health", "health --write")


def play(user: User, fault: str, random: Random, is_lenient: bool = False) -> tuple[str, list[Finding]]:
    """Return what happened, and the verdicts. The failed node stays down."""
    cluster, scene = user.cluster, f"{random.getrandbits(48):x}"
    wanted = {name: [f"{scene}-{name}-{number}" for number in range(rows)] for name, rows in _ROWS.items()}
    commands = _commands(wanted, user.home)

    def run_after(delay: float, words: list[str], stdin: str) -> Run:
        time.sleep(delay)
        return user.run(*words, stdin=stdin)

    with ThreadPoolExecutor(len(commands)) as pool:
        futures = {name: pool.submit(run_after, 0.0, *commands.pop(name)) for name in _SESSIONS}
        try:
            for name in _SESSIONS:
                wait_until((user.home / name).exists, f"{name} does not open", PATIENCE_SECONDS)
            old, before = cluster.leader(), set(cluster.confirmed)
            cluster.stop(old, fault)
        finally:
            (user.home / "failed").touch()
        failed = time.monotonic()
        for name, command in commands.items():
            futures[name] = pool.submit(run_after, random.uniform(0.0, _SHORTEST_ELECTION_SECONDS), *command)
        new = cluster.leader()
        elected, first_term = time.monotonic(), term([cluster.directories[new]])
    table = cluster.tags()
    referee = Referee(
        fault=fault,
        old=old,
        new=new,
        failed=failed,
        elected=elected,
        is_stable=term([cluster.directories[new]]) == first_term,
        longest_wait=max((end - max(since, elected) for since, end in cluster.waits[len(before) :]), default=0.0),
        is_lenient=is_lenient,
        before=before,
        table=table,
        wanted=wanted,
        home=user.home,
    )
    findings = [referee.judge(name, future.result()) for name, future in futures.items()]
    return f"{fault} of {old}; {new} led after {elected - failed:.1f} s", findings


def _commands(wanted: dict[str, list[str]], home: Path) -> dict[str, tuple[list[str], str]]:
    """The arguments and the input of each command."""

    def inserts(name: str) -> str:
        return "\n".join(f"INSERT INTO events (tag) VALUES ('{tag}');" for tag in wanted[name])

    def session(name: str) -> str:
        opening = f"INSERT INTO events (tag) VALUES (hex(randomblob(16)));\n.system sh pause.sh {name}"
        return f"{opening}\nBEGIN IMMEDIATE;\n{inserts(name)}\n.system sleep 0.2\nCOMMIT;"

    (home / "import.csv").write_text("\n".join(["tag", *wanted["import"], ""]))
    (home / "pause.sh").write_text("touch $1; until [ -e failed ]; do sleep 0.2; done")
    return {
        **{name: ([DATABASE], session(name)) for name in _SESSIONS},
        "SELECT": ([DATABASE, "SELECT tag FROM events"], ""),
        "INSERT": ([DATABASE, inserts("INSERT")], ""),
        "transaction": ([DATABASE], f"BEGIN;\n{inserts('transaction')}\nCOMMIT;"),
        "script": ([DATABASE], inserts("script")),
        "import": (["import", DATABASE, "import.csv", "--table", "events", "-H"], ""),
        "export": (["export", DATABASE, "events", "-o", "export.csv"], ""),
        "backup": (["backup", DATABASE, "backup.db"], ""),
        "leader": (["leader"], ""),
        "nodes": (["nodes", "-f", "json"], ""),
        "health": (["health"], ""),
        "health --write": (["health", "--write", DATABASE], ""),
    }


@dataclass
class Referee:
    """Holds runs against what bare clients saw. Each check returns its reason, or an empty text."""

    fault: str
    old: str  # the leader that failed
    new: str
    failed: float  # when the old one was gone
    elected: float  # when the new one was first seen to lead
    is_stable: bool  # no other election has followed
    longest_wait: float  # the seconds that a steady writer needed for one commit on the new leader
    is_lenient: bool  # pass over all that a busy machine can cause
    before: set[str]  # the tags that were confirmed before the fault
    table: list[str]  # the tags after the runs
    wanted: dict[str, list[str]]  # the tags that each command was to write
    home: Path

    def judge(self, name: str, run: Run) -> Finding:
        if lie := self._lie(name, run):
            return Finding(name, LIE, lie, run)
        if name in _STATUS and self.is_stable and (cause := self._false_cause(name, run)):
            return Finding(name, FALSE_CAUSE, cause, run)
        if _has_succeeded(name, run):
            return Finding(name, RIGHT)
        if excuse := self._excuse(run):
            return Finding(name, EXCUSED, excuse, run)
        when = f"it ended {run.ended - self.elected:.1f} s after the election"
        return Finding(
            name, NEEDLESS, f"{when}; since then, bare writers waited at most {self.longest_wait:.1f} s", run
        )

    def _excuse(self, run: Run) -> str:
        if not self.is_stable and run.code in (_NO_LEADER, _NOT_APPLIED, _UNKNOWN, _DEGRADED):
            return "a second election has followed"
        if self.elected - max(run.begun, self.failed) > _WAIT_SECONDS and run.code in (_NO_LEADER, _DEGRADED):
            return "the election took as long as --wait"
        may_have_waited = run.ended - self.elected > _BUSY_SECONDS and re.search("b?locked", run.stdout + run.stderr)
        if may_have_waited and (self.is_lenient or self.longest_wait > _BUSY_SECONDS):
            return f"the write lock was in demand: a bare writer had to wait for {self.longest_wait:.1f} s"
        return ""

    def _lie(self, name: str, run: Run) -> str:
        if name in self.wanted:
            return self._wrong_outcome(name, run)
        if run.code != 0:
            return ""
        if name in _STATUS:
            return self._wrong_state(name, run)
        try:
            tags = self._copied_tags(name, run)
        except (sqlite3.Error, OSError) as error:
            return f"its file is unusable: {error}"
        missing, extra = len(self.before - set(tags)), len(tags) - len(set(tags).intersection(self.table))
        return f"it lacks {missing} confirmed rows, and has {extra} too many" if missing or extra else ""

    def _wrong_outcome(self, name: str, run: Run) -> str:
        wanted = self.wanted[name]
        found = list(filter(set(wanted).__contains__, self.table))
        if run.code == 0:
            possible = [wanted]
        elif name == "script":  # the statements before the failed one stay
            possible = [wanted[:count] for count in range(len(wanted))]
        else:
            possible = [[]]
        if run.code in (_UNKNOWN, None):
            possible.append(wanted)
        return "" if found in possible else f"the table has {len(found)} rows for its {len(wanted)}"

    def _wrong_state(self, name: str, run: Run) -> str:
        if name.startswith("health"):
            return "it is green without a voter"
        named = run.stdout.split()
        if name == "nodes":
            named = [row["address"] for row in json.loads(run.stdout) if row["leader"]]
        is_wrong = named != [self.new] if self.is_stable else self.old in named
        return f"{self.new} leads" if is_wrong else ""

    def _copied_tags(self, name: str, run: Run) -> list[str]:
        if name == "SELECT":
            return run.stdout.split()
        if name == "export":
            return [line.partition(",")[0] for line in (self.home / "export.csv").read_text().splitlines()]
        with closing(sqlite3.connect(self.home / "backup.db")) as copy:
            state = copy.execute("SELECT *, (SELECT count(*) FROM stock) FROM pragma_integrity_check").fetchone()
            if state != ("ok", STOCK_ROWS):
                raise sqlite3.DatabaseError(f"its integrity and its rows of stock are {state}")
            return [tag for (tag,) in copy.execute("SELECT tag FROM events")]

    def _false_cause(self, name: str, run: Run) -> str:
        if "firewall" in run.stdout + run.stderr:
            return f"it speaks of a firewall after a {self.fault}"
        if self.is_lenient:
            return ""
        late = run.ended - self.elected
        if run.code == _NO_LEADER and late > _STALE_SECONDS:
            return f"{self.new} had led for {late:.1f} s when it ended"
        other_fault = "connection refused" if self.fault == "freeze" else "frozen"
        if found := re.search(f"unreachable. no majority|{other_fault}", run.stdout + run.stderr):
            return f'it says "{found[0]}" after a {self.fault}'
        if name == "nodes" and run.stdout:
            blamed = {row["address"] for row in json.loads(run.stdout) if not row["online"]}
        elif run.code == _DEGRADED:
            blamed = HOSTS.keys() & re.findall(r"^problem: (\S+)", run.stdout, re.MULTILINE)
        else:
            return ""
        return "" if blamed == {self.old} else f"it blames {sorted(blamed)}, but only {self.old} has failed"


def _has_succeeded(name: str, run: Run) -> bool:
    if name == "nodes":  # it does not wait for an election
        return run.code in (0, _NO_LEADER)
    if name == "health --write":
        return run.code == _DEGRADED and f"a write to {DATABASE} took" in run.stdout
    return run.code == (_DEGRADED if name == "health" else 0)
