"""The data of a real node whose SQLite is newer than Python's is neither called damaged nor thrown away."""

import shutil
import sqlite3
from pathlib import Path

import pytest

from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox
from tests.cli.program import within
from tests.conftest import ClusterFactory
from tests.facts import Facts

NEWER = (
    "CREATE TABLE item(price REAL, note TEXT, CHECK (json_valid(price, 1)))",
    "CREATE VIEW notes AS SELECT group_concat(note ORDER BY note) FROM item",
    "CREATE INDEX cents ON item(round(price, 2))",
    "CREATE INDEX cheap ON item(price) WHERE price < 1_000",
    "CREATE INDEX label ON item(concat(price, note))",
    "INSERT INTO item VALUES (2.675, 'one'), (1.005, 'two')",
)
NEWER_TABLE = ("CREATE TABLE stock(name, count DEFAULT 1_000)", "INSERT INTO stock(name) VALUES ('nails')")


def fill(cluster: Sandbox, database: str, *statements: str) -> None:
    with Session(cluster.addresses, database, create=True) as session:
        for sql in statements:
            session.run(sql)


def test_every_command_says_what_it_could_not_check(fresh_cluster: ClusterFactory, tmp_path: Path) -> None:
    cluster = fresh_cluster(1)
    way = ["-s", cluster.addresses[0]]
    version = within(*way, "-f", "list", "shop", "SELECT sqlite_version()", DQSHELL_CREATE="true").stdout
    if not sqlite3.sqlite_version_info < (3, 44) < (3, 46) <= tuple(map(int, version.split("."))):
        pytest.skip("the server's SQLite is not much newer than Python's")
    fill(cluster, "shop", *NEWER)
    fill(cluster, "store", *NEWER_TABLE)
    backup, store, archive = (str(tmp_path / name) for name in ("shop.db", "store.db", "archive"))

    def says(words: list[str], *facts: str) -> None:
        done = within(*words)
        said = " ".join((done.stdout + done.stderr).split())
        assert (done.code, said) == (0, Facts(*facts))
        assert "DAMAGE" not in said
        assert "damaged:" not in said

    unchecked = ("view notes", "index cheap")
    says([*way, "backup", "shop", backup], *unchecked, "index cents", "index label", "PRAGMA integrity_check")
    says(["backup", "--verify", backup], *unchecked, "as far as it was checked")
    says([*way, "restore", backup, "again"], *unchecked, "2 rows")
    says([*way, "-f", "list", "again", "SELECT * FROM notes, pragma_integrity_check"], "one,two|ok")
    says([*way, "backup", "store", store], "table stock")
    done = within(*way, "restore", store, "nowhere")
    assert (done.code, done.stderr) == (1, Facts("cannot read the SQL of the table 'stock'", "Nothing was restored"))

    cluster.stop(1)
    home = str(shutil.copytree(cluster.nodes[0].home, tmp_path / "node"))
    says(["inspect", home], *unchecked, "table stock")
    says(["recover", home, "--keep", cluster.addresses[0], "--dry-run"], "not checked", *unchecked)
    says(["backup", "shop", f"{backup}2", "--directory", home], *unchecked)
    says(["archive", home, archive], "new")
    says(["archive", "--verify", archive], "every point in time can be restored", *unchecked)
    says(["history", "store", "--directory", archive], "nails", "count 1000")
    says(["compare", "--directory", home, "--directory", str(cluster.nodes[0].home)], "has the same data")
    for path in (home, backup):
        says(["shop", "--directory", path, "SELECT * FROM item"], "2.675", *unchecked)
    done = within("--yes", "shop", "--directory", home, "DELETE FROM item")
    assert (done.code, done.stderr) == (7, Facts("read-only, because", "index cheap"))
