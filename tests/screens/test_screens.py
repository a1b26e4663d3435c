"""The commonest screens, on a terminal of 80 columns, are those in the files of this folder.

After a change of wording, run this with DQSHELL_TEST_SCREENS=write, and read the diff. Ids and times are levelled, and
it is open which follower gets the leadership.
"""

from __future__ import annotations

import os
import re
import subprocess
from contextlib import contextmanager
from itertools import permutations
from pathlib import Path

import pytest

from tests.on_path import with_dqshell
from tests.screen import Screen
from tests.test_readme import wait_for_prompt

pytestmark = pytest.mark.timing  # a plan prefers the nodes that answer quickly

HERE = Path(__file__).parent
COLUMNS = 80
A, B, C, D = SHOWN = [f"127.0.0.1:{port}" for port in range(19001, 19005)]  # as long as the real ones

# What a screen may print at most, without the lines that the user types.
MOST_WORDS = {
    "drain": 60,
    "drain-refused": 50,
    "remove-dead": 40,
    "add": 40,
    "health-green": 25,
    "health-reboot": 55,
    "health-down": 60,
    "vacuum": 60,
}
VARYING = [
    (r"\b[0-9a-f]{16}\b", "0123456789abcdef"),
    (r"\| +\d+\.\d+ +(?=\|)", lambda found: "| 0.5".ljust(len(found[0]))),
    (r"\b\d+(?:\.\d+)? (m?s)\b", r"1 \1"),
    (r" \([\d,]+ a second\)", ""),
    (r"\d{4}-\d\d-\d\dT[\d:]+Z", "2026-01-31T02:10:00Z"),
    (r"(?<=all nodes: dqlite ).*", "from 1.18.3 on"),
    (r"notice: \S+ did not hand over promptly[^$]*?again\n", ""),  # on a busy machine
    (r"notice: the cluster had no leader for \d+ s\n", ""),
]


class Desk:
    """A shell with a sandbox, in which A leads."""

    def __init__(self, screen, variables, home, port):
        self._screen = screen
        self._variables = variables
        self._home = home
        self._real = [f"127.0.0.1:{port + number}" for number in range(len(SHOWN))]

    def prepare(self, script):
        script = renamed(script, SHOWN, self._real)
        subprocess.run(["sh", "-ec", script], env=self._variables, cwd=self._home, check=True)

    def type(self, *lines):
        """Returns what then stands on the screen."""
        first = self._screen.row
        for line in lines:
            row = self._screen.row
            self._screen.type(renamed(line, SHOWN, self._real) + "\r")
            wait_for_prompt(self._screen, row)
        seen = renamed("".join(f"{line}\n" for line in self._screen.lines[first:-1]), self._real, SHOWN)
        for pattern, same in VARYING:
            seen = re.sub(pattern, same, seen)
        return seen

    def check(self, name, *lines):
        seen, file = self.type(*lines), HERE / f"{name}.txt"
        expected = file.read_text("utf-8") if file.exists() else ""
        if not any(renamed(seen, SHOWN, order) == expected for order in permutations(SHOWN)):
            if os.environ.get("DQSHELL_TEST_SCREENS") == "write":
                file.write_text(seen, "utf-8")
            else:
                assert seen == expected, name


def renamed(text, old, new):
    return re.sub("|".join(old), lambda found: new[old.index(found[0])], text)


@contextmanager
def opened(home, port, spares):
    servers = ",".join(f"127.0.0.1:{port + number}" for number in range(3))
    variables = with_dqshell(home, PS1="$ ", DQSHELL_SERVERS=servers, DQSHELL_DATABASE="shop")
    with Screen(["bash", "--norc", "--noprofile", "--noediting"], variables, home, columns=COLUMNS) as screen:
        desk = Desk(screen, variables, home, port)
        try:
            desk.prepare(f"dqshell sandbox up --port {port} --spares {spares}")
            desk.prepare("""dqshell shop "CREATE TABLE books (title); INSERT INTO books VALUES ('Solaris')" """)
            wait_for_prompt(screen)
            yield desk
        finally:
            desk.prepare("dqshell sandbox down")


@pytest.fixture
def desk(tmp_path, free_port):
    with opened(tmp_path, free_port, spares=0) as desk:
        yield desk


@pytest.fixture
def with_spare(tmp_path, free_port):
    with opened(tmp_path, free_port, spares=1) as desk:
        yield desk


def test_a_healthy_cluster(desk):
    desk.check("health-green", "dqshell health")
    desk.check("nodes", "dqshell nodes")
    desk.check("leader", "dqshell leader")
    desk.check("plan", f"dqshell plan remove {C}")
    desk.check("transfer", f"dqshell transfer {B}", "y")
    desk.check("without-terminal", f"dqshell remove {C} </dev/null")


def test_a_reboot(desk):
    desk.check("drain", f"dqshell drain {A}", "y")
    desk.prepare(f"dqshell transfer --yes {B}; dqshell sandbox stop 1")
    desk.check("health-reboot", "dqshell health")
    desk.check("drain-refused", f"dqshell drain {C}")
    desk.prepare("dqshell sandbox start 1")
    desk.check("undrain", f"dqshell undrain {A}", "y")


def test_a_dead_node(desk):
    desk.prepare("dqshell sandbox kill 3")
    desk.check("health-down", "dqshell health")
    desk.check("nodes-down", "dqshell nodes")
    desk.type("dqshell shop")
    desk.check("prompt-health", ".health")
    desk.type(".quit")
    desk.check("remove-dead", f"dqshell remove {C}", "y")
    desk.prepare("dqshell sandbox kill 2; while dqshell leader --wait 0; do :; done")
    desk.check("health-no-quorum", "dqshell health --wait 0")


def test_a_fourth_node(with_spare):
    desk = with_spare
    desk.check("assign", f"dqshell assign {D} standby", "y")
    desk.check("drain-with-stand-by", f"dqshell drain {C}", "y")
    desk.prepare("dqshell sandbox stop 3; dqshell sandbox start 3")
    desk.check("undrain-with-stand-by", f"dqshell undrain {C}", "y")
    desk.prepare(f"dqshell remove --yes {D}")
    desk.type("id=$(dqshell sandbox status | awk -F'|' '$1 == 4 {print $2}')")
    desk.check("add", f"dqshell add {D} --id $id --role voter", "y")


def test_a_rolling_restart(with_spare, tmp_path):
    script = tmp_path / "restart"
    script.write_text("#!/bin/sh\ndqshell sandbox stop $NODE; dqshell sandbox start $NODE\n")
    script.chmod(0o755)
    with_spare.check("rolling-restart", "dqshell rolling-restart --exec ./restart --stable 0", "y")


def test_the_data(desk, tmp_path):
    (tmp_path / "people.csv").write_text("name,born\nAda,1815\nAlan,1912\n")
    desk.check("backup", "dqshell backup shop.db")
    desk.check("import", "dqshell import people.csv")
    desk.check("export", "dqshell export people people.json")
    desk.check("compare", "dqshell compare")
    desk.check("restore", "dqshell restore --force shop.db shop", "y")


@pytest.mark.servers(since="1.18.3")
def test_vacuum(desk):
    desk.prepare('dqshell shop "CREATE TABLE old (a); DROP TABLE old"')
    desk.check("vacuum", "dqshell shop VACUUM")


@pytest.mark.parametrize("name", MOST_WORDS)
def test_a_screen_is_short(name):
    _, printed = (HERE / f"{name}.txt").read_text("utf-8").split("\n", 1)
    assert len(printed.split()) <= MOST_WORDS[name]
