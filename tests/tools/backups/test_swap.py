"""However a restore in batches ends, the old content or the new one is whole, or a printed command makes it so."""

from pathlib import Path

import pytest

from dqshell.errors import Error
from dqshell.errors.classes import Cancelled
from dqshell.sql.loads import UsingTokens
from dqshell.tools.backups import batched_restore, loading, restore, row_order, staging
from tests.aftermath.client import Client
from tests.cli.program import within
from tests.facts import Facts
from tests.tools.backups.awkward import everything_in
from tests.tools.backups.test_every_backup import as_a_program, commands_in, dqshell
from tests.tools.backups.test_restore import fetch, make, once, run, tables

SCHEMA = """
    CREATE TABLE parents(id INTEGER PRIMARY KEY AUTOINCREMENT, age TEXT UNIQUE, CHECK (main.Parents.id > 0));
    CREATE TABLE[children](parent REFERENCES'parents'ON DELETE CASCADE, main, CHECK ("children".main <> 'children.'));
    CREATE INDEX by_parent ON Children /* ON x */ (parent) WHERE children.parent > 0;
    CREATE TABLE main(a PRIMARY KEY, b UNIQUE REFERENCES main, CHECK (main.main.a > main.b)) WITHOUT ROWID;
    CREATE VIRTUAL TABLE words USING fts5(age);
    INSERT INTO parents VALUES (1, '{0}'); INSERT INTO children VALUES (1, '{0}'); INSERT INTO words VALUES ('{0}')"""
FORCE = ("restore", "--force", "--yes")


@pytest.fixture
def node(fresh_cluster, tmp_path, monkeypatch):
    """One node with the content of old.db. Every file counts as large."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setattr(restore, "MAX_ONE_TRANSACTION_BYTES", 0)
    monkeypatch.setattr("dqshell.system.progress._REPORT_INTERVAL_SECONDS", -1)
    for age in "old", "new":
        make(Path(f"{age}.db"), SCHEMA.format(age))
    cluster = fresh_cluster(nodes=1)
    run(cluster, Path("old.db"), "library")
    return cluster


def is_like(node, file: str) -> bool:
    """Whether SQLite finds the same schema and rows in a backup as in the file."""
    for path in Path().glob("now.db*"):
        path.unlink()
    assert dqshell(node, "backup", "library", "now.db").code == 0
    return everything_in(Path("now.db")) == everything_in(Path(file))


def stop(node, *, cleans_up: bool):
    """Restore new.db until the swap is nearly done. Without the cleanup, that leaves what kill -9 would."""

    def interrupt(*_) -> None:
        raise Cancelled("interrupted")

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(loading.BackupLoader, "finish", interrupt)
        if not cleans_up:
            patch.setattr(batched_restore.BatchedRestore, "_drop_staged", interrupt)
            patch.setattr(UsingTokens, "__exit__", lambda *_: None)
            patch.setattr("dqshell.driver.Session._end_once", lambda *_: None)
        return dqshell(node, *FORCE, "new.db", "library")


@pytest.mark.parametrize("quick_to_index", [100, 0], ids=["indexes last", "indexes first"])
def test_a_program_sees_and_changes_only_the_old_content_until_the_swap(node, monkeypatch, quick_to_index):
    monkeypatch.setattr(row_order, "_MAX_LATE_INDEX_ROWS", quick_to_index)
    ages = "SELECT age FROM words('old OR new') UNION SELECT main FROM children"
    seen = []
    with Client(node, node.addresses[0], "library") as program:

        def work(text: str) -> None:
            if text.startswith("restoring"):
                seen.append(program.query(ages))
                program.execute("PRAGMA foreign_keys=ON")
                program.execute("DELETE FROM parents; INSERT INTO parents VALUES (1, 'live')")
                program.execute("CREATE TABLE IF NOT EXISTS migrated(a)")

        run(node, Path("new.db"), "library", force=True, progress=work)
        assert len(seen) > 3
        assert all(rows == [("old",)] for rows in seen)
        assert program.query(ages) == [("new",)]
    assert is_like(node, "new.db")


@pytest.mark.servers(since="1.18.2")
@pytest.mark.servers(before="1.18.8")
def test_a_large_file_gets_a_warning(node, monkeypatch):
    assert "warning" not in dqshell(node, *FORCE, "--dry-run", "new.db", "library").stderr
    monkeypatch.setattr("dqshell.driver.sessions.large_loads.LARGE_LOAD_BYTES", 10)
    assert dqshell(node, *FORCE, "--dry-run", "new.db", "library").stderr == Facts("warning", "library", "crash")


@pytest.mark.servers(since="1.18.2")
def test_a_database_with_auto_vacuum_is_saved_and_emptied_first(node):
    assert dqshell(node, "--yes", "library", "PRAGMA auto_vacuum=FULL; VACUUM").code == 0
    done = dqshell(node, *FORCE, "new.db", "library")
    assert (done.code, done.stderr) == (0, Facts("has auto_vacuum", "saved in")), done
    assert fetch(node, "library", "SELECT age, integrity_check FROM parents, pragma_integrity_check") == [("new", "ok")]


def test_an_interrupt_leaves_the_database_as_it_was(node):
    done = stop(node, cleans_up=True)
    assert (done.code, done.stderr) == (130, Facts("nothing was restored", "library has its old content")), done
    assert is_like(node, "old.db")


def test_a_schema_that_the_server_cannot_read_is_never_committed(node, monkeypatch):
    rename = staging.Staging.rename
    monkeypatch.setattr(
        staging.Staging, "rename", lambda self, items: rename(self, [*items[:-1], items[-1]._replace(sql="CREATE (")])
    )
    done = dqshell(node, *FORCE, "new.db", "library")
    assert (done.code, done.stderr) == (1, Facts("malformed")), done
    assert is_like(node, "old.db")


def test_what_a_killed_restore_leaves_is_named_and_cleaned_up(node):
    [clean_up] = commands_in(stop(node, cleans_up=False).stderr)
    health = dqshell(node, "health", "library")
    assert (health.code, health.stdout + health.stderr) == (
        0,
        Facts("unfinished restore", "still has all its old data"),
    )
    assert commands_in(health.stdout + health.stderr) == [clean_up]
    assert "unfinished restore" in dqshell(node, "backup", "library", "nightly.db").stderr
    verified = within("backup", "--verify", "nightly.db")
    assert (verified.code, verified.stderr) == (0, Facts("warning", "unfinished restore"))

    assert within(*clean_up, "--dry-run").code == 0
    assert not is_like(node, "old.db")
    assert within(*clean_up).code == 0
    assert is_like(node, "old.db")

    stop(node, cleans_up=False)
    assert dqshell(node, *FORCE, "new.db", "library").code == 0
    assert is_like(node, "new.db")
    assert dqshell(node, *FORCE, "nightly.db", "library").code == 0
    assert is_like(node, "old.db")


def test_a_killed_restore_into_an_empty_database_is_not_green_and_needs_no_force_again(node):
    as_a_program(node, "DROP TABLE words; DROP TABLE children; DROP TABLE parents; DROP TABLE main")
    stop(node, cleans_up=False)
    assert dqshell(node, "health", "library").code == 6
    assert dqshell(node, "restore", "new.db", "library").code == 0
    assert is_like(node, "new.db")


def test_without_force_tables_that_appear_meanwhile_are_kept(node):
    as_a_program(node, "DROP TABLE words; DROP TABLE children; DROP TABLE parents; DROP TABLE main")
    creating = once("restoring", lambda: as_a_program(node, "CREATE TABLE theirs(a)"))
    with creating as progress, pytest.raises(Error, match="changed in the meantime"):
        run(node, Path("new.db"), "library", progress=progress)
    assert tables(node, "library") == ["sqlite_sequence", "theirs"]


def test_of_two_restores_the_later_one_wins_and_the_other_says_so(node):
    make(Path("later.db"), SCHEMA.format("later"))
    overtaking = once("restoring children", lambda: dqshell(node, *FORCE, "later.db", "library"))
    with overtaking as progress, pytest.raises(Error, match="another restore"):
        run(node, Path("new.db"), "library", force=True, progress=progress)
    assert is_like(node, "later.db")


@pytest.mark.sampled(1)
@pytest.mark.parametrize("cleans_up", [True, False], ids=["interrupted", "killed"])
def test_without_room_the_old_content_is_saved_and_both_ways_out_work(node, monkeypatch, cleans_up):
    monkeypatch.setattr(restore, "MAX_OLD_AND_NEW_BYTES", 0)
    done = stop(node, cleans_up=cleans_up)
    first_way_back, again, back = commands_in(done.stderr)
    assert first_way_back == back
    assert "parents" not in tables(node, "library")
    health = dqshell(node, "health", "library")
    assert (health.code, commands_in(health.stdout + health.stderr)) == (6, [again, back]), health
    assert dqshell(node, "backup", "library", "ruin.db").code == 0
    verified = within("backup", "--verify", "ruin.db")
    assert (verified.code, verified.stderr) == (1, Facts("in the middle of a restore")), verified
    assert dqshell(node, *FORCE, "ruin.db", "library").code == 7
    ways = [(back, "old.db"), (again, "new.db")]
    for words, file in reversed(ways) if cleans_up else ways:
        assert within("--yes", *words).code == 0
        assert is_like(node, file)


def test_nothing_is_dropped_if_the_old_content_cannot_be_saved(node, monkeypatch):
    monkeypatch.setattr(restore, "MAX_OLD_AND_NEW_BYTES", 0)
    done = within("-s", node.addresses[0], *FORCE, "new.db", "library", XDG_STATE_HOME=str(Path("old.db").resolve()))
    assert (done.code, done.stderr) == (1, Facts("could not be saved", "Nothing was restored")), done
    assert is_like(node, "old.db")


def test_the_marker_of_an_earlier_version_is_understood(node, monkeypatch):
    monkeypatch.setattr(restore, "MAX_OLD_AND_NEW_BYTES", 0)
    as_a_program(node, "CREATE TABLE dqshell_restore_unfinished AS SELECT 'new.db' AS file")
    health = dqshell(node, "health", "library")
    [again] = commands_in(health.stdout + health.stderr)
    assert (health.code, within("--yes", *again).code) == (6, 0)
    assert is_like(node, "new.db")
