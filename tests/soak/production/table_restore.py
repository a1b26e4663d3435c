"""The leader fails at a random moment of `restore --table`, while the writers go on with another table."""

from __future__ import annotations

import sqlite3
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from typing import TYPE_CHECKING

from tests.soak.production.cluster import DATABASE
from tests.soak.production.runs import EXCUSED, LIE, NEEDLESS, RIGHT, Finding, Run, User

if TYPE_CHECKING:
    from random import Random

_SUBJECT = "restore --table"
_TIMED_OUT = 124  # an exit code
_SCHEMA = """CREATE TABLE books (id INTEGER PRIMARY KEY, title UNIQUE, content);
    CREATE TABLE loans (book REFERENCES books ON DELETE CASCADE);
    CREATE TABLE events (tag);
    WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < {rows})
    INSERT INTO books SELECT i, 'title ' || i, randomblob(200) FROM s;
    INSERT INTO loans SELECT id FROM books LIMIT 100;
    CREATE TRIGGER lend AFTER INSERT ON books BEGIN INSERT INTO loans VALUES (NEW.id); END"""
_STATE = """SELECT count(*), count(title), (SELECT count(*) FROM loans),
    (SELECT count(*) FROM sqlite_master WHERE tbl_name = 'books') FROM books"""


def play(user: User, fault: str, random: Random, is_large: bool) -> tuple[str, list[Finding]]:
    """Return what happened, and the verdict. For a large table, the failed node returns after the election."""
    cluster, rows = user.cluster, 80_000 if is_large else 40_000
    with closing(sqlite3.connect(user.home / "saved.db")) as file:
        file.executescript(_SCHEMA.format(rows=rows))
    words = "restore", "--force", "--yes", "saved.db", DATABASE, "--table", "books"
    calm = user.run(*words, "--table", "loans")
    if calm.code != 0:
        return "no fault", [Finding(_SUBJECT, NEEDLESS, "it failed without a fault", calm)]
    cluster.execute("UPDATE books SET title = NULL WHERE id % 100 = 0")
    cluster.mend()
    old, delay = cluster.leader(), random.uniform(0.3, 1.0) * (calm.ended - calm.begun)
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(user.run, *words)
        time.sleep(delay)
        cluster.stop(old, fault)
        if is_large:
            cluster.leader()
            cluster.mend()
    run = running.result()
    story = f"{fault} of {old} after {delay:.1f} s; the restore of {rows} rows took {run.ended - run.begun:.1f} s"
    return story, [_judge(user, run, rows, is_large)]


def _judge(user: User, run: Run, rows: int, is_large: bool) -> Finding:
    user.cluster.tags()  # after this, no earlier write can still arrive
    [state] = user.cluster.query(_STATE)
    titles = rows if run.code == 0 else rows - rows // 100
    if state != (rows, titles, 100, 3):
        return Finding(_SUBJECT, LIE, f"the numbers of books, titles, loans and objects are {state}", run)
    if run.code == 0:
        return Finding(_SUBJECT, RIGHT)
    if is_large and run.code == _TIMED_OUT:
        return Finding(_SUBJECT, EXCUSED, "a large load does not go on while a voter is down", run)
    return Finding(_SUBJECT, NEEDLESS, "it did not come to its end", run)
