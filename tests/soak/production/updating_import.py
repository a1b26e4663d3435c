"""The leader fails in the middle of `import --on-conflict update`, while a rival inserts some of the same keys."""

from __future__ import annotations

import time
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

from tests.soak.production.cluster import DATABASE
from tests.soak.production.runs import LIE, NEEDLESS, RIGHT, Finding, Run, User

if TYPE_CHECKING:
    from random import Random

_RECORDS = 20_000
_SUBJECT = "import --on-conflict"
# Each row tells who has inserted it, and how often it was updated.
_SCHEMA = f"""DROP TABLE IF EXISTS prices;
    CREATE TABLE prices (id INTEGER PRIMARY KEY, price, is_imported DEFAULT 1, updates DEFAULT 0);
    CREATE TRIGGER counted AFTER UPDATE OF price ON prices
    BEGIN UPDATE prices SET updates = updates + 1 WHERE id = NEW.id; END;
    WITH RECURSIVE s(i) AS (SELECT 0 UNION ALL SELECT i + 3 FROM s WHERE i + 3 < {_RECORDS})
    INSERT INTO prices (id, is_imported) SELECT i, 0 FROM s"""


def play(user: User, fault: str, random: Random) -> tuple[str, list[Finding]]:
    """Return what happened, and the verdict. The failed node stays down."""
    cluster = user.cluster
    cluster.execute(_SCHEMA)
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
    return f"{fault} of {old} after {done} of {_RECORDS} records", [_judge(user, running.result())]


def _judge(user: User, run: Run) -> Finding:
    if run.code != 0:
        return Finding(_SUBJECT, NEEDLESS, "it did not come to its end", run)
    [(right, new, updated)] = user.cluster.query(
        "SELECT sum(price = id || '.50' AND is_imported + updates = 1), sum(is_imported), sum(updates) FROM prices"
    )
    counts = f" {new!s} new {updated!s} updated"
    if right != _RECORDS or counts not in run.stderr.replace(",", ""):
        return Finding(_SUBJECT, LIE, f"{right!s} rows were written once:{counts}", run)
    return Finding(_SUBJECT, RIGHT)
