"""size, .size and .references, with SQLite itself as the referee."""

import json
import random
import re
import sqlite3
from contextlib import closing
from functools import partial
from pathlib import Path

import pytest

from dqshell.commands.data import measuring
from dqshell.commands.sql.interpreter import Interpreter
from dqshell.driver import Session
from dqshell.node_data.copying import dump
from dqshell.sql.references import references
from tests.cli.program import within
from tests.conftest import STEADY_LATENCY_MS, running_sandbox, server_version
from tests.driver.nodes import leader_of
from tests.facts import Facts
from tests.memory import Shell, console
from tests.snapshots import launcher as with_snapshots

pytestmark = pytest.mark.slow

FILLED = """
CREATE TABLE big (id INTEGER PRIMARY KEY, data);
CREATE TABLE keyed (k TEXT PRIMARY KEY, v) WITHOUT ROWID;
CREATE INDEX "by data" ON big (data);
CREATE VIEW seen AS SELECT 1;
WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 6000)
INSERT INTO big SELECT i, printf('%0*d', 20 + i * 37 % 200, i * 7919 % 6007) FROM s;
INSERT INTO keyed SELECT id, zeroblob(IIF(id = 1, 50000, 30)) FROM big WHERE id <= 900;
DELETE FROM big WHERE id % 3 OR id > 4500;
"""

LINKED = """
CREATE TABLE project (id INTEGER PRIMARY KEY, name TEXT COLLATE NOCASE UNIQUE);
CREATE TABLE host (id INTEGER PRIMARY KEY, project REFERENCES Project ON DELETE CASCADE,
    parent REFERENCES host ON DELETE CASCADE);
CREATE TABLE disk (host REFERENCES host ON DELETE CASCADE, slot, PRIMARY KEY (slot, host)) WITHOUT ROWID;
CREATE TABLE part (s, h, FOREIGN KEY (s, h) REFERENCES disk ON DELETE CASCADE);
CREATE TABLE note (id INTEGER PRIMARY KEY, about REFERENCES project (name) ON DELETE SET NULL);
CREATE TABLE reply (note REFERENCES note);
CREATE TABLE lost (x REFERENCES nowhere);
INSERT INTO project VALUES (1, 'web'), (2, 'db'), (3, 'idle');
INSERT INTO note VALUES (1, 'WEB'), (2, 'db');
INSERT INTO reply VALUES (1);
"""


@pytest.fixture
def run(cluster):
    return partial(within, "-s", ",".join(cluster.addresses))


def by_name(done) -> dict:
    assert done.code == 0, done
    return {row["name"]: row for row in json.loads(done.stdout)}


def test_sizes_are_those_that_sqlite_finds(run, cluster, database, tmp_path, monkeypatch) -> None:
    assert run(database, FILLED).code == 0
    found = by_name(run("size", database, "-f", "json"))
    assert [found[name]["rows"] for name in ("big", "by data", "keyed", "sqlite_schema")] == [1500, 1500, 900, 4]
    assert (found["by data"]["type"], found["by data"]["table"]) == ("index", "big")
    total = found["(total)"]["pages"]
    assert sum(row["pages"] for row in found.values() if row["type"] in ("table", "index", "free")) == total

    assert run("backup", database, f"{tmp_path}/copy.db").code == 0
    assert found["(total)"]["bytes"] == (tmp_path / "copy.db").stat().st_size
    assert by_name(run("-f", "json", database, ".size")) == found
    with monkeypatch.context() as patch:
        patch.setattr("dqshell.sql.sizes._OBJECTS_PER_QUERY", 1)  # as in a database with many tables
        assert by_name(run("size", database, "-f", "json")) == found
    assert by_name(within("size", "--directory", f"{tmp_path}/copy.db", "-f", "json")) == found
    home = cluster.nodes[leader_of(cluster) - 1].home
    assert by_name(within("size", database, "--directory", str(home), "-f", "json")) == found
    monkeypatch.setattr(measuring, "can_measure", lambda _: False)
    assert by_name(run("size", database, "-f", "json")) == found

    with closing(sqlite3.connect(tmp_path / "copy.db")) as copy:
        assert copy.execute("PRAGMA freelist_count").fetchone() == (found["(free pages)"]["pages"],)
        copy.execute("VACUUM")
        gain = total - copy.execute("PRAGMA page_count").fetchone()[0]
    assert gain > 1.1 * found["(free pages)"]["pages"]
    assert found["(VACUUM frees)"]["pages"] == pytest.approx(gain, rel=0.05)

    if server_version() >= (1, 18, 3):
        monkeypatch.setattr(dump, "sends_pages", lambda _: False)
        assert run(database, "CREATE TABLE gone (a); DROP TABLE gone").code == 0
        done = run("size", database, "-f", "json")
        assert (by_name(done)["(total)"]["pages"], done.stderr) == (total, Facts("would have after a VACUUM"))
        assert by_name(done)["(VACUUM frees)"]["pages"] == pytest.approx(gain, rel=0.05)


@pytest.mark.parametrize("create", ["", "true"])
def test_a_mistyped_database_has_no_size(create, run, database) -> None:
    done = run("size", database, DQSHELL_CREATE=create)
    assert (done.code, done.stdout, done.first) == (1, "", Facts("no database"))


def test_references_are_the_rows_that_a_delete_would_touch(run, database) -> None:
    chance = random.Random(1)
    hosts = [(n, chance.choice([1, 2, 2, 2]), chance.randint(1, n)) for n in range(1, 1500)]
    script = f"""{LINKED} INSERT INTO host VALUES {", ".join(map(str, hosts))};
        INSERT INTO disk SELECT id, 'it''s ' || id FROM host WHERE id % 2;
        INSERT INTO part SELECT slot, host FROM disk;"""
    assert run(database, script).code == 0
    with closing(sqlite3.connect(":memory:")) as referee:
        referee.executescript(f"PRAGMA foreign_keys=ON; {script}")
        counts = "SELECT (SELECT count(*) FROM disk), (SELECT count(*) FROM part)"
        before = referee.execute(counts).fetchone()
        referee.execute("DELETE FROM project WHERE id = 1")
        disks, parts = (old - new for old, new in zip(before, referee.execute(counts).fetchone(), strict=True))
    done = run("-f", "json", database, ".references project 1")
    rows = {(row["table"], row["columns"], row["direct"]): row["rows"] for row in json.loads(done.stdout)}
    assert rows.pop(("host", "parent", False)) > 400
    assert rows == {
        ("host", "project", True): sum(project == 1 for _, project, _ in hosts),
        ("note", "about", True): 1,
        ("disk", "host", False): disks,
        ("part", "s, h", False): parts,
    }
    assert run("-f", "json", database, ".references PROJECT name=Web").stdout == done.stdout
    assert run(database, '.references disk "it\'s 7" 7').stdout == "part|s, h|disk|yes|1|CASCADE\n"


@pytest.mark.parametrize(
    ("key", "up", "options"), [("INTEGER", "", ""), ("TEXT COLLATE NOCASE", "INTEGER", "WITHOUT ROWID")]
)
def test_a_table_is_scanned_only_a_few_times_for_references(key, up, options, cluster, database, monkeypatch) -> None:
    length = 200
    with Session(cluster.addresses, database, create=True) as session:
        session.run(f"CREATE TABLE chain(id {key} PRIMARY KEY, up {up} REFERENCES chain) {options}")
        session.run("CREATE TABLE leaf(of REFERENCES chain)")
        links = ", ".join(f"({number + 1}, {number})" for number in range(1, length))
        session.run(f"INSERT INTO chain VALUES (1, NULL), {links}")
        session.run("INSERT INTO leaf SELECT id FROM chain UNION ALL SELECT id FROM chain")
        sent = []
        send = session.run
        monkeypatch.setattr(session, "run", lambda sql, *params: sent.append(sql) or send(sql, *params))
        found = references(session, "chain", ["11"])
    assert {(one.key.table, one.is_direct): one.rows for one in found} == {
        ("chain", True): 1,
        ("leaf", True): 2,
        ("chain", False): length - 12,
        ("leaf", False): 2 * (length - 11),
    }
    assert len(sent) < 50


def test_a_row_without_references_or_a_wrong_key_is_explained(run, database) -> None:
    assert run(database, LINKED).code == 0
    done = run(database, "BEGIN", ".references project 3", "ROLLBACK")
    assert (done.code, done.stdout, done.stderr) == (0, "", Facts("no row refers"))
    for words, facts in {
        "project 4": Facts("has no row", 4),
        "project '1 OR 1'": Facts("has no row"),
        "nowhere 1": Facts("no table nowhere"),
        "disk 1": Facts("slot, host"),
    }.items():
        done = run(database, f".references {words}")
        assert (done.code, done.first) == (1, facts)


def fill(run, database: str, megabytes: int) -> None:
    rows = f"WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < {1000 * megabytes})"
    assert run(database, f"CREATE TABLE big (data); {rows} INSERT INTO big SELECT randomblob(1000) FROM s").code == 0


def test_a_person_learns_that_making_room_first_takes_room(fresh_cluster) -> None:
    run = partial(within, "-s", fresh_cluster(1).addresses[0])
    fill(run, "shop", 6)
    done = run("size", "shop", "-f", "table")
    assert done.stderr == Facts("DELETE", "more disk space", "log", "9,000", "restart")
    assert done.stderr == Facts("add about 6.2 MB" if server_version() >= (1, 18, 2) else "VACUUM is refused")
    assert "that space" not in done.stderr.partition("VACUUM is refused")[2]
    for options in ([], ["-f", "json"], ["-f", "csv"], ["-q", "-f", "table"]):
        assert run("size", "shop", *options).stderr == ""


@pytest.mark.slow
def test_the_disk_space_comes_back_when_size_says(launcher) -> None:
    with running_sandbox(1, STEADY_LATENCY_MS, with_snapshots(launcher)) as sandbox:
        run = partial(within, "-s", sandbox.addresses[0])

        def log_megabytes() -> float:
            """Without the zeros that are reserved for further entries, which a stopped node does not keep."""
            sandbox.stop(1)
            size = sum(path.stat().st_size for path in Path(sandbox.nodes[0].home).glob("0*-0*"))
            sandbox.start(1)
            return size / 1e6

        def write(transactions: int) -> None:
            assert run("shop", stdin="UPDATE counter SET n = n + 1;\n" * transactions).code == 0

        assert run("shop", "CREATE TABLE counter AS SELECT 0 AS n").code == 0
        fill(run, "shop", 24)
        before = log_megabytes()
        assert run("shop", "DELETE FROM big WHERE rowid % 2").code == 0
        assert log_megabytes() > before + 10
        said = run("size", "shop", "-f", "table").stderr
        if server_version() >= (1, 18, 2):
            before = log_megabytes()
            assert run("--yes", "shop", "VACUUM").code == 0
            [promised] = re.findall(r"add about ([0-9.]+) MB", said)
            assert log_megabytes() - before == pytest.approx(float(promised), rel=0.05)
        assert said == Facts("9,000")
        largest = log_megabytes()
        write(8000)
        assert log_megabytes() > largest + 30  # the small entries have added 33 MB, and no restart has helped
        write(1300)
        assert log_megabytes() < 45  # only the small entries are left


def test_long_names_take_one_line_on_a_terminal_and_stay_whole_for_programs(cluster, database):
    parent, child = "instances_snapshots_devices", "instances_snapshots_devices_config"
    index = "storage_volumes_unique_storage_pool_id_node_id_project_id_name_type"
    with Session(cluster.addresses, database, create=True) as session:
        session.run(f"CREATE TABLE {parent} (id INTEGER PRIMARY KEY)")
        session.run(f"CREATE TABLE {child} (instance_snapshot_device_id REFERENCES {parent} ON DELETE CASCADE)")
        session.run(f"CREATE INDEX {index} ON {child} (instance_snapshot_device_id)")
        for table in parent, child:
            session.run(f"INSERT INTO {table} VALUES (1)")

        def shown(command, mode, on_terminal=True):
            shell = Shell(Interpreter(session, console(on_terminal=on_terminal, mode=mode)))
            return shell.run(f"{command}\n").splitlines()

        sizes, referrers = shown(".size", "auto"), shown(f".references {parent} 1", "auto")
        assert (len(sizes), len(referrers)) == (8, 2)  # a header, 3 tables, the index and 3 sums; a header and a table
        assert max(map(len, sizes + referrers)) < 80
        assert (child in "".join(sizes), index[-15:] in "".join(sizes)) == (True, True)
        for mode, on_terminal in ("csv", True), ("json", True), ("list", False):
            assert index in "".join(shown(".size", mode, on_terminal))
