"""What a restore in batches leaves behind: in the size of the database, in its history, and among its tables."""

import re
import tracemalloc
from pathlib import Path

import pytest

from dqshell.driver import Session
from dqshell.driver.quirks.typed_columns import TypedColumns
from dqshell.tools.backups import restore
from tests.cli.program import within
from tests.facts import Facts
from tests.tools.backups import test_swap
from tests.tools.backups.test_every_backup import as_a_program, commands_in, dqshell
from tests.tools.backups.test_restore import fetch, make
from tests.tools.backups.test_swap import FORCE, is_like, stop

node = test_swap.node


def numbers(count: int) -> str:
    return f"WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < {count})"


def notes(word: str) -> str:
    return f"CREATE TABLE notes(a); {numbers(500)} INSERT INTO notes SELECT '{word}' || hex(zeroblob(1950)) FROM s"


def megabytes(node) -> float:
    return fetch(node, "library", "PRAGMA page_count")[0][0] * 4096 / 1e6


def history(node, *words: str) -> str:
    done = within("-q", "history", "library", "--directory", str(Path(node.directory, "node1")), *words)
    assert done.code == 0, done
    return done.stdout


def entries(node, *words: str) -> list[int]:
    return sorted({int(line.split("|")[0]) for line in history(node, "-f", "list", *words).splitlines()})


@pytest.mark.parametrize("options", [(), ("--save-first",)], ids=["swap", "save first"])
def test_the_sizes_are_told_before_the_question_and_come_true(node, options):
    as_a_program(node, notes("replaced"))
    make(Path("large.db"), notes("restored"))
    dry = dqshell(node, *FORCE, "--dry-run", "large.db", "library")
    asked = dqshell(node, "restore", "--force", "large.db", "library")
    assert dry.stderr == Facts("grow", "memory", "unused space", "--save-first")
    foreseen, told = (done.stderr.replace("would", "will") for done in (dry, asked))
    assert (asked.code, told.startswith(foreseen)) == (7, True)
    before, swapped, saved = map(float, re.findall(r"([\d.]+) MB", dry.stderr))
    assert megabytes(node) == pytest.approx(before, abs=0.1)

    done = dqshell(node, *FORCE, *options, "large.db", "library")
    assert (done.code, megabytes(node)) == (0, pytest.approx(saved if options else swapped, abs=0.1))
    assert dqshell(node, "backup", "library", "later.db").code == 0
    assert (Path("later.db").read_bytes().count(b"replaced") > 400) == (not options)

    size = megabytes(node)
    assert dqshell(node, *FORCE, *options, "large.db", "library").stderr == Facts("keep its size")
    assert megabytes(node) == pytest.approx(size, abs=0.1)


@pytest.mark.parametrize("largest", [restore.MAX_ONE_TRANSACTION_BYTES, 0], ids=["in one transaction", "in batches"])
def test_what_was_saved_first_comes_back(node, monkeypatch, largest):
    monkeypatch.setattr(restore, "MAX_ONE_TRANSACTION_BYTES", largest)
    [back] = commands_in(dqshell(node, *FORCE, "--save-first", "new.db", "library").stderr)
    assert is_like(node, "new.db")
    assert within("--yes", *back).code == 0
    assert is_like(node, "old.db")


def test_more_small_tables_need_no_more_commits_or_readings_of_the_schema(node, monkeypatch):
    calls = []
    read_all, atomic = TypedColumns.read_all, Session.atomic
    monkeypatch.setattr(TypedColumns, "read_all", lambda *args: calls.append("read") or read_all(*args))
    monkeypatch.setattr(Session, "atomic", lambda self, **options: calls.append("commit") or atomic(self, **options))
    table = "CREATE TABLE t{0}(a DATE); CREATE INDEX i{0} ON T{0}(a); INSERT INTO t{0} VALUES (1);"
    counts = []
    for count in 2, 40:
        make(Path(f"{count}.db"), "".join(map(table.format, range(count))))
        calls.clear()
        assert dqshell(node, *FORCE, f"{count}.db", "library").code == 0
        counts.append(len(calls))
    assert counts[0] == counts[1]


def test_history_and_undo_have_only_what_a_restore_has_changed(node):
    as_a_program(
        node,
        f"""CREATE TABLE long(id INTEGER PRIMARY KEY, a); CREATE TABLE keyed(k PRIMARY KEY, a) WITHOUT ROWID;
        {numbers(40)} INSERT INTO long SELECT i, hex(randomblob(3000)) FROM s; ALTER TABLE long ADD b DEFAULT 5;
        {numbers(900)} INSERT INTO keyed SELECT hex(randomblob(20)), i FROM s; CREATE TABLE gone AS SELECT 1 AS a""",
    )
    assert dqshell(node, "backup", "library", "night.db").code == 0
    as_a_program(
        node,
        """UPDATE long SET b = 5.0 WHERE id = 7; DELETE FROM keyed WHERE a = 3; INSERT INTO keyed VALUES ('5', 0);
        DROP TABLE gone; CREATE TABLE come AS SELECT 2 AS a""",
    )
    before = dqshell(node, "library", ".dump").stdout
    [last] = entries(node, "--last", "1")
    assert dqshell(node, *FORCE, "night.db", "library").code == 0

    [swap] = entries(node, "--since", str(last + 1))
    assert entries(node, "--last", "2") == [last, swap]
    assert len(history(node, "--last", "1", "-f", "list").splitlines()) == 7  # five rows and two tables
    assert "dqshell_" not in history(node, "--since", "1")
    end = entries(node, "--table", "dqshell_sessions")[-1]
    for span in f"{last + 1}..{end}", str(swap):
        script = history(node, "--undo", span)
        assert not re.search("dqshell_(restore|sessions)", script)
        assert len(script) < 60_000
    Path("undo.sql").write_text(script)
    assert dqshell(node, "--yes", "library", "--read", "undo.sql").code == 0
    assert sorted(dqshell(node, "library", ".dump").stdout.splitlines()) == sorted(before.splitlines())


@pytest.mark.parametrize("auto_vacuum", [False, pytest.param(True, marks=pytest.mark.servers(since="1.18.2"))])
def test_one_row_is_followed_across_the_swap(node, monkeypatch, auto_vacuum):
    if auto_vacuum:  # then the swap moves the roots of the new tables
        assert dqshell(node, "--yes", "library", "PRAGMA auto_vacuum=INCREMENTAL; VACUUM").code == 0
    assert dqshell(node, *FORCE, "new.db", "library").code == 0
    monkeypatch.setattr("dqshell.tools.history.history._timed_from", lambda _: 0)  # as in an archive
    assert history(node, "--table", "parents", "--key", "1").splitlines() == [Facts("insert"), Facts("'old' -> 'new'")]


def test_a_restore_that_has_dropped_first_is_undone_as_a_range(node):
    as_a_program(node, "DROP TABLE words")
    assert dqshell(node, "backup", "library", "night.db").code == 0
    as_a_program(node, "INSERT INTO parents VALUES (2, 'later')")
    before = dqshell(node, "library", ".dump").stdout
    assert dqshell(node, *FORCE, "--save-first", "night.db", "library").code == 0
    drop, swap = entries(node, "--last", "2")
    Path("undo.sql").write_text(history(node, "--undo", f"{drop}..{swap}"))
    done = dqshell(node, "--yes", "library", "--read", "undo.sql")
    assert done.code == 0, done
    assert sorted(dqshell(node, "library", ".dump").stdout.splitlines()) == sorted(before.splitlines())


@pytest.mark.slow
def test_the_undo_of_a_restore_does_not_hold_the_tables_in_memory(node):
    make(Path("large.db"), f"CREATE TABLE t(a); {numbers(2500)} INSERT INTO t SELECT randomblob(3900) FROM s")
    assert dqshell(node, *FORCE, "large.db", "library").code == 0
    as_a_program(node, "DELETE FROM t WHERE rowid = 1")
    assert dqshell(node, *FORCE, "large.db", "library").code == 0
    [swap] = entries(node, "--last", "1")
    history(node, "--undo", str(swap))  # so that imports do not count
    tracemalloc.start()
    try:
        assert len(history(node, "--undo", str(swap))) < 60_000
        assert tracemalloc.get_traced_memory()[1] < Path("large.db").stat().st_size
    finally:
        tracemalloc.stop()


def test_a_stopped_restore_is_in_neither_a_dump_nor_the_history(node):
    dump, past = dqshell(node, "library", ".dump").stdout, entries(node)
    stop(node, cleans_up=False)
    done = dqshell(node, "library", ".dump")
    assert (done.stdout, done.stderr) == (dump, Facts("unfinished restore", "leaves these tables out"))
    assert "CREATE TABLE dqshell_restore_" in dqshell(node, "library", ".dump dqshell_restore%").stdout
    assert dqshell(node, "restore", "--clean-up", "library").code == 0
    assert entries(node) == past


def test_a_table_that_only_has_a_name_like_ours_is_shown(node):
    as_a_program(node, "CREATE TABLE dqshell_restore_0123abcd_t AS SELECT 'theirs' AS a")
    assert "theirs" in history(node, "--last", "1")
    assert "theirs" in dqshell(node, "library", ".dump").stdout
