"""The leader fails while dqshell loads a table."""

import sqlite3
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from random import Random

from tests.soak.production.cluster import DATABASE
from tests.soak.production.runs import EXCUSED, LIE, NEEDLESS, RIGHT, Finding, Run, User

_RECORDS = 20_000
_IMPORT = "import --on-conflict"
# Each row tells who has inserted it, and how often it was updated.
_PRICES = f"""DROP TABLE IF EXISTS prices;
    CREATE TABLE prices (id INTEGER PRIMARY KEY, price, is_imported DEFAULT 1, updates DEFAULT 0);
    CREATE TRIGGER counted AFTER UPDATE OF price ON prices
    BEGIN UPDATE prices SET updates = updates + 1 WHERE id = NEW.id; END;
    WITH RECURSIVE s(i) AS (SELECT 0 UNION ALL SELECT i + 3 FROM s WHERE i + 3 < {_RECORDS})
    INSERT INTO prices (id, is_imported) SELECT i, 0 FROM s"""


def play_import(user: User, fault: str, random: Random) -> tuple[str, list[Finding]]:
    """The leader fails in the middle of `import --on-conflict update`, while a rival inserts some of the same keys.

    Returns what happened, and the verdict. The failed node stays down.
    """
    cluster = user.cluster
    cluster.execute(_PRICES)
    (user.home / "prices.csv").write_text("id,price\n" + "".join(f"{id},{id}.50\n" for id in range(_RECORDS)))
    words = "import", DATABASE, "prices.csv", "prices", "-H", "--on-conflict", "update", "--batch", "200"
    old, fails_at, done = cluster.leader(), random.randrange(1, _RECORDS // 2), 0
    with ThreadPoolExecutor(2) as pool:
        running = pool.submit(user.run, *words)

        def compete() -> None:
            while not running.done():
                cluster.execute(f"INSERT OR IGNORE INTO prices VALUES ({random.randrange(_RECORDS)}, NULL, 0, 0)")
                time.sleep(0.05)

        rival = pool.submit(compete)
        while done < fails_at and not running.done():
            done = int(str(cluster.query("SELECT count(price) FROM prices")[0][0]))
        cluster.stop(old, fault)
        rival.result()
    return f"{fault} of {old} after {done} of {_RECORDS} records", [_judge_import(user, running.result())]


def _judge_import(user: User, run: Run) -> Finding:
    if run.code != 0:
        return Finding(_IMPORT, NEEDLESS, "it did not come to its end", run)
    [(right, new, updated)] = user.cluster.query(
        "SELECT sum(price = id || '.50' AND is_imported + updates = 1), sum(is_imported), sum(updates) FROM prices"
    )
    counts = f" {new!s} new {updated!s} updated"
    if right != _RECORDS or counts not in run.stderr.replace(",", ""):
        return Finding(_IMPORT, LIE, f"{right!s} rows were written once:{counts}", run)
    return Finding(_IMPORT, RIGHT)


_RESTORE = "restore --table"
_TIMED_OUT = 124  # an exit code
_BOOKS = """CREATE TABLE books (id INTEGER PRIMARY KEY, title UNIQUE, content);
    CREATE TABLE loans (book REFERENCES books ON DELETE CASCADE);
    CREATE TABLE events (tag);
    WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < {rows})
    INSERT INTO books SELECT i, 'title ' || i, randomblob(200) FROM s;
    INSERT INTO loans SELECT id FROM books LIMIT 100;
    CREATE TRIGGER lend AFTER INSERT ON books BEGIN INSERT INTO loans VALUES (NEW.id); END"""
_STATE = """SELECT count(*), count(title), (SELECT count(*) FROM loans),
    (SELECT count(*) FROM sqlite_master WHERE tbl_name = 'books') FROM books"""


def play_restore(user: User, fault: str, random: Random, is_large: bool) -> tuple[str, list[Finding]]:
    """The leader fails at a random moment of `restore --table`, while the writers go on with another table.

    Returns what happened, and the verdict. For a large table, the failed node returns after the election.
    """
    cluster, rows = user.cluster, 80_000 if is_large else 40_000
    with closing(sqlite3.connect(user.home / "saved.db")) as file:
        file.executescript(_BOOKS.format(rows=rows))
    words = "restore", "--force", "--yes", "saved.db", DATABASE, "--table", "books"
    calm = user.run(*words, "--table", "loans")
    if calm.code != 0:
        return "no fault", [Finding(_RESTORE, NEEDLESS, "it failed without a fault", calm)]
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
    return story, [_judge_restore(user, run, rows, is_large)]


def _judge_restore(user: User, run: Run, rows: int, is_large: bool) -> Finding:
    user.cluster.tags()  # after this, no earlier write can still arrive
    [state] = user.cluster.query(_STATE)
    titles = rows if run.code == 0 else rows - rows // 100
    if state != (rows, titles, 100, 3):
        return Finding(_RESTORE, LIE, f"the numbers of books, titles, loans and objects are {state}", run)
    if run.code == 0:
        return Finding(_RESTORE, RIGHT)
    if is_large and run.code == _TIMED_OUT:
        return Finding(_RESTORE, EXCUSED, "a large load does not go on while a voter is down", run)
    return Finding(_RESTORE, NEEDLESS, "it did not come to its end", run)
