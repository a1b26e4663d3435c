"""SQL and commands that would break Kubernetes in silence warn, and name the command that does it right."""

from pathlib import Path

import pytest

from dqshell.applications import kine_dangers
from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox
from dqshell.sql.script import FAILED_UNDO
from dqshell.sqltext.statement import Statement
from tests.cli.program import Finished, within
from tests.conftest import STEADY_LATENCY_MS, ClusterFactory
from tests.repl.terminal import ENTER, Terminal
from tests.tools.kube.conftest import File, Running
from tests.tools.kube.table import encode, thing


def _sql(live: Running, *words: str, stdin: str = "") -> Finished:
    done = within(*live.servers, live.session.database, *words, stdin=stdin)
    assert done.code == 0, done
    return done


@pytest.mark.parametrize(
    ("sql", "danger"),
    [
        ("DELETE FROM kine WHERE name LIKE 'gap-%'", kine_dangers.DELETES),
        ('with old as (select 1) delete /* x */ from main."KINE" where id in old', kine_dangers.DELETES),
        ("DROP TABLE IF EXISTS [kine]", kine_dangers.DELETES),
        ("UPDATE OR IGNORE kine SET value = NULL", kine_dangers.REWRITES),
        ("REPLACE INTO kine SELECT * FROM saved", kine_dangers.REWRITES),
        ("INSERT OR REPLACE INTO kine(id) VALUES (1)", kine_dangers.REWRITES),
        ("INSERT INTO kine(id) VALUES (1) ON CONFLICT DO UPDATE SET lease = 1", kine_dangers.REWRITES),
        ("ALTER TABLE kine RENAME TO old", kine_dangers.REWRITES),
        ("INSERT INTO kine(name) VALUES ('UPDATE')", None),
        ("DELETE FROM saved WHERE id IN (SELECT id FROM kine)", None),
        ("CREATE TABLE saved AS SELECT * FROM kine", None),
        ("CREATE TABLE kine(id)", None),
        ("DELETE", None),
    ],
)
def test_statements_that_kubernetes_does_not_notice(sql: str, danger: kine_dangers.Danger | None) -> None:
    assert kine_dangers.unnoticed(Statement(sql)) is danger


def test_a_script_that_deletes_rows_is_warned_once_and_goes_on(live: Running) -> None:
    live.put(thing("Pod", "shop/a"), thing("Pod", "shop/b"))
    done = _sql(live, "-q", stdin="DELETE FROM kine WHERE id = 3;\nDELETE FROM kine WHERE id = 4;\n")
    assert done.stderr.count("warning:") == 1
    assert "dqshell kube delete" in done.stderr
    assert live.revision() == 2


@pytest.mark.parametrize(
    "words",
    [
        ["BEGIN IMMEDIATE; COMMIT"],
        ["BEGIN; INSERT INTO kine(name, create_revision) VALUES ('x', 0); ROLLBACK"],
        ["--transaction", "INSERT INTO kine(name, create_revision) VALUES ('x', 0)"],
    ],
)
def test_a_write_transaction_is_warned_of(live: Running, words: list[str]) -> None:
    assert _sql(live, *words).stderr.count(kine_dangers.LOCKS.what) == 1


def test_reading_and_new_rows_get_no_warning_and_scripts_get_the_bytes(live: Running) -> None:
    live.write("/registry/pods/a/b", b"k8s\0\1")
    sql = "INSERT INTO kine(name, create_revision) VALUES ('x', 0); BEGIN; SELECT value FROM kine WHERE id = 3; COMMIT"
    done = _sql(live, "-f", "quote", sql)
    assert (done.stdout.lower(), done.stderr) == ("x'6b38730001'\n", "")


def test_another_table_of_that_name_is_left_alone(cluster: Sandbox, database: str) -> None:
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE kine(id, name, value)")
    done = within("-s", ",".join(cluster.addresses), database, "BEGIN IMMEDIATE; DELETE FROM kine; COMMIT")
    assert (done.code, done.stderr) == (0, "")


def test_restore_over_kubernetes_warns_before_it_asks(live: Running, file: File) -> None:
    live.put(thing("Pod", "shop/a"))
    done = within(*live.servers, "restore", "--force", file.path, live.session.database)
    assert done.code == 7
    assert "frozen" in done.first
    assert "dqshell kube restore" in done.stderr
    assert live.revision() == 3


def test_an_import_is_warned_of(live: Running) -> None:
    words = ["import", live.session.database, "-", "--table", "kine", "-f", "csv", "-H"]
    assert kine_dangers.LOCKS.what in within(*live.servers, *words, stdin="name,create_revision\nx,0\n").stderr


@pytest.mark.slow
def test_undo_is_refused(fresh_cluster: ClusterFactory) -> None:
    node = fresh_cluster(1, STEADY_LATENCY_MS)
    with Session(node.addresses, "other", create=True) as session:
        Running(session).put(thing("Pod", "shop/a"))
    words = ["history", "other", "--directory", node.directory]
    entry = within(*words, "--last", "1", "-f", "list").stdout.partition("|")[0]
    done = within(*words, "--undo", entry)
    assert (done.code, done.stdout) == (7, f"{FAILED_UNDO};\n")
    assert "dqshell kube undelete" in done.stderr


@pytest.mark.slow
def test_the_prompt_names_values_and_asks(live: Running, tmp_path: Path) -> None:
    value = encode(thing("Pod", "shop/web-1"))
    live.write("/registry/pods/shop/web-1", value)
    with Terminal(*live.servers, live.session.database, home=tmp_path) as terminal:
        select = "SELECT value FROM kine WHERE id = 3;"
        assert f"| <Pod shop/web-1, {len(value)} bytes> |" in terminal.run(select)
        terminal.run(f".once {tmp_path}/out")
        terminal.run(select)
        assert "<Pod" not in (tmp_path / "out").read_text("latin-1")
        for sql in ("DELETE FROM kine WHERE id = 3;", "BEGIN IMMEDIATE;"):
            terminal.clear()
            terminal.type(sql + ENTER)
            terminal.expect("Go on?")
            terminal.type("n" + ENTER)
            terminal.expect("the statement was not run")
            terminal.prompt()
    assert live.revision() == 3
