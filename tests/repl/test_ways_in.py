"""A script leaves the same tables however it reaches dqshell, and a paste runs nothing behind a failure or a "no".

SQLite is the referee. The scripts are seeded. For more: ./dev campaign prompt
"""

import os
import random
import sqlite3
from collections.abc import Callable, Iterator
from contextlib import closing
from typing import NamedTuple

import pytest

from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox
from tests.cli.program import within
from tests.repl.terminal import ENTER, Terminal

pytestmark = pytest.mark.slow

SEEDS = range(int(os.environ.get("DQSHELL_TEST_SEEDS", "2")))
DATABASE = "ways_in"
EMPTY = [
    "DROP TABLE IF EXISTS notes",
    "DROP TABLE IF EXISTS precious",
    "DROP TABLE IF EXISTS made",
    "CREATE TABLE notes (id INTEGER PRIMARY KEY, text)",
    "CREATE TABLE precious (a)",
    "INSERT INTO precious VALUES (1)",
]
# Lines of a text that might be taken for something else.
TEXT_LINES = [
    *("  - name: ada", "\tindented", "a\tb", "trailing  ", "", "y", "n", "q", "quit", "help", "show tables", "it''s;"),
    *(
        ".quit",
        ".tables",
        "\\q",
        "x \\g",
        "\\watch 1",
        "# not a comment",
        "-- neither",
        "/* open",
        "é漢\xa0",
        "a\u2028b",
    ),
]
BETWEEN = ["", "-- a comment; \\g", "/* two\nlines; */", "# as in sqlite3", ".print it's a command", "\\echo psql"]
FAILURES = [
    "INSERT INTO nowhere VALUES (1);",
    "INSERT INTO notes\n  VALUE (1);",
    "EXPLIAN\nDELETE FROM notes WHERE id > 0;",
    "\xa0\nDELETE FROM notes WHERE id > 0;",
    ".use elsewhere -- not here",
    ".read /nowhere.sql",
    "\\nope",
]
QUESTION = "DELETE FROM precious;"


class Step(NamedTuple):
    text: str  # as it is sent
    sql: str = ""  # what SQLite runs for it


def random_steps(chance: random.Random) -> list[Step]:
    statements = []
    for number in range(6):
        text = "\n".join(chance.sample(TEXT_LINES, chance.randint(1, 4)))
        shapes = [
            f"INSERT INTO notes (text) VALUES ('{text}');",
            f"INSERT INTO notes (text)\n  VALUES ('{text}'\n);  -- watch it with \\watch 1",
            f"INSERT INTO notes (text) VALUES (0); UPDATE notes -- all? \\g\n\tSET text = '{text}'\nWHERE id = 1;",
            f"CREATE TABLE IF NOT EXISTS made (\n    a,\n\tb DEFAULT '{text}'\n);",
            f"CREATE TRIGGER t{number} AFTER INSERT ON notes BEGIN\n  INSERT INTO precious VALUES ('{text}');\nEND;",
        ]
        statements.append(chance.choice(shapes))
    begin, end = sorted(chance.sample(range(len(statements) + 1), 2))
    statements[begin:end] = ["BEGIN;", *statements[begin:end], chance.choice(["COMMIT;", "ROLLBACK;"])]
    steps = [Step(sql, sql) for sql in statements]
    for text in chance.sample(BETWEEN, 2):
        steps.insert(chance.randrange(len(steps)), Step(text))
    return steps


def tables(run: Callable[[str], list[tuple[object, ...]]]) -> list[object]:
    schema = run("SELECT name, sql FROM sqlite_master ORDER BY name")
    return [schema, run("SELECT * FROM notes"), run("SELECT * FROM precious")]


def by_sqlite(steps: list[Step]) -> list[object]:
    """The tables after these steps. A transaction that they leave open is committed, to see what it has done."""
    with closing(sqlite3.connect(":memory:")) as referee:
        referee.executescript(";".join(EMPTY) + ";" + "\n".join(step.sql for step in steps))
        return tables(lambda sql: referee.execute(sql).fetchall())


def typed(terminal: Terminal, script: str) -> None:
    for line in script.split("\n"):
        row = terminal.row
        terminal.type(line)
        terminal.wait_for(lambda: True, "a pause")
        terminal.type(ENTER)
        terminal.wait_for(lambda row=row: terminal.row > row and terminal.lines[-1].endswith(">"), "the next prompt")  # type: ignore[misc]


def marked(terminal: Terminal, script: str) -> None:
    terminal.type("\x1b[200~" + script.replace("\n", ENTER) + "\x1b[201~" + ENTER)


def unmarked(terminal: Terminal, script: str) -> None:
    terminal.type(script.replace("\n", ENTER) + ENTER)


def ahead(terminal: Terminal, script: str) -> None:
    with terminal.busy():
        unmarked(terminal, script)


PASTES = [("xterm", marked), ("xterm", unmarked), ("xterm", ahead), ("dumb", unmarked), ("dumb", ahead)]


@pytest.fixture(scope="module")
def terminals(cluster: Sandbox, tmp_path_factory: pytest.TempPathFactory) -> Iterator[dict[str, Terminal]]:
    with Session(cluster.addresses, DATABASE, create=True) as session:
        empty(session)
    arguments, home = ("-s", ",".join(cluster.addresses), DATABASE), tmp_path_factory.mktemp("ways")
    with Terminal(*arguments, home=home) as xterm, Terminal(*arguments, home=home, TERM="dumb") as dumb:
        yield {"xterm": xterm, "dumb": dumb}


@pytest.fixture
def session(cluster: Sandbox, terminals: dict[str, Terminal]) -> Iterator[Session]:
    with Session(cluster.addresses, DATABASE) as session:
        yield session


def empty(session: Session) -> None:
    for sql in EMPTY:
        session.run(sql)


def found(session: Session) -> list[object]:
    return tables(lambda sql: list(session.run(sql).fetchall()))


def begin(terminal: Terminal, session: Session) -> None:
    empty(session)
    terminal.prompt()
    terminal.run("SELECT * FROM notes;")  # until a connection reads, SQLite believes that dropped triggers still exist
    terminal.type(r".system printf '\033[H\033[2J'; echo" + ENTER)
    terminal.wait_for(lambda: terminal.row == 1 and terminal.lines[-1].endswith(">"), "an empty screen")


@pytest.mark.parametrize("seed", SEEDS)
def test_every_way_in_leaves_the_same_tables(
    seed: int, terminals: dict[str, Terminal], session: Session, cluster: Sandbox
) -> None:
    steps = random_steps(random.Random(seed))
    script, wanted = "\n".join(step.text for step in steps), by_sqlite(steps)
    empty(session)
    assert within("-s", cluster.addresses[0], DATABASE, stdin=f"{script}\n").code == 0
    assert found(session) == wanted
    for kind, send in [*PASTES, ("xterm" if seed % 2 else "dumb", typed)]:
        terminal = terminals[kind]
        begin(terminal, session)
        send(terminal, f"{script}\n.system echo fini''shed")
        terminal.expect("finished")
        terminal.prompt()
        assert found(session) == wanted, f"{send.__name__} on {kind}:\n{terminal.text}"


@pytest.mark.parametrize("seed", SEEDS)
def test_a_paste_runs_nothing_behind_a_failure_or_a_no(
    seed: int, terminals: dict[str, Terminal], session: Session
) -> None:
    chance = random.Random(seed)
    for kind, send in PASTES:
        steps = random_steps(chance)
        place = chance.randrange(len(steps))
        obstacle = chance.choice([QUESTION, chance.choice(FAILURES)])
        texts = [step.text for step in steps]
        terminal = terminals[kind]
        begin(terminal, session)
        send(terminal, "\n".join([*texts[:place], obstacle, *texts[place:], "INSERT INTO notes VALUES (99, 'last');"]))
        if obstacle == QUESTION:
            terminal.expect("Go on? [y/N]")
            terminal.type(f"n{ENTER}")
        terminal.expect(" later statement")
        if terminal.prompt().endswith("*>"):
            terminal.run("COMMIT;")
        assert found(session) == by_sqlite(steps[:place]), f"{send.__name__} on {kind}:\n{terminal.text}"
