"""A wide row that starts at the end of a page crashes a node, unless its connection has had a large answer."""

import shutil
import sqlite3
import subprocess
from contextlib import closing

import pytest

from dqshell.driver import Connection, Session, connect
from dqshell.driver.node import wide_rows
from dqshell.driver.quirks.declared_types import FIRST_LOOK
from dqshell.errors.classes import ConnectionLost
from dqshell.node_data.copying.by_sql import copy_rows
from dqshell.wire.messages import Open, QuerySql
from tests.cli.program import within
from tests.conftest import LATENCY_MS, running_sandbox
from tests.flaws.results import PAGE_BYTES, WIDE_COLUMNS, WIDE_TABLE, WIDE_TEXT

ROWS = [(WIDE_TEXT, *[None] * 39), ("second", *[None] * 39)]


@pytest.fixture
def node(fresh_cluster):
    [address] = fresh_cluster(1).addresses
    with Session([address], "wide", create=True) as session:
        for sql in WIDE_TABLE:
            session.run(sql)
    return address


def test_the_library_and_the_commands_read_such_rows(node):
    for sql in (
        "SELECT * FROM t",
        f"SELECT {', '.join(WIDE_COLUMNS)} FROM t",
        "WITH u AS (SELECT * FROM t) SELECT u.* FROM u",
    ):
        with closing(connect(node, "wide")) as connection:
            assert connection.execute(sql).fetchall() == ROWS
    with Session([node], "wide") as session:
        assert session.run(f"SELECT {', '.join('1' * 500)}").fetchall() == [(1,) * 500]
    for words in ["wide", "SELECT 1; SELECT 2; SELECT * FROM t"], ["wide", ".dump"], ["export", "wide", "t"]:
        done = within("-s", node, *words)
        assert (done.code, WIDE_TEXT in done.stdout, "second" in done.stdout) == (0, True, True), done


def test_each_new_connection_gets_room_and_a_transaction_goes_on(node):
    with Session([node], "wide") as session:
        assert session.run("SELECT * FROM t").fetchall() == ROWS
        session.close()
        session.run("BEGIN")
        session.run("INSERT INTO t(c0) VALUES ('third')")
        assert session.run("SELECT * FROM t").fetchall()[:2] == ROWS
        session.run("COMMIT")
        assert session.run("SELECT count(*) FROM t").fetchall() == [(3,)]


@pytest.mark.servers(since="1.18.2")
def test_returning_has_room_too(node):
    with Session([node], "wide") as session:
        assert session.run("DELETE FROM t RETURNING *").fetchall() == ROWS


def test_each_way_to_send_a_query_makes_room(node):
    sql = "SELECT * FROM t"
    for way in "plain", "behind", "foreseen", "foreseen with Open":
        with Connection.connect(node) as connection:
            if way == "foreseen with Open":
                connection.foresee((Open("wide"), 0), (QuerySql(0, sql), 0))
            connection.open("wide")
            if way == "behind":
                connection.query("SELECT 1", behind=[sql])
            if way == "foreseen":
                connection.foresee((QuerySql(0, sql), 0))
            rows = connection.query(sql)
            assert rows.fetchall() == ROWS, way
            before = connection.requests
            connection.query(sql).fetchall()
            assert connection.requests == before + 1


def test_a_copy_by_rows_has_room_wherever_its_second_row_starts(node, tmp_path):
    for length in range(1680, 1720, 4):  # a text travels as hex digits
        with Connection.connect(node) as connection:
            connection.open("wide")
            connection.exec("UPDATE t SET c0 = ? WHERE rowid = 1", [WIDE_TEXT[:length]])
            copy_rows(connection, str(tmp_path / f"{length}.db"), str, with_lock=False)
        with closing(sqlite3.connect(tmp_path / f"{length}.db")) as copy:
            assert copy.execute("SELECT c0 FROM t").fetchall() == [(WIDE_TEXT[:length],), ("second",)]


def test_only_a_result_that_may_be_wide_costs_a_request():
    many = ", ".join("1" * 17)
    for sql in (
        *FIRST_LOOK,
        f"SELECT count(*), a * b, max({many}), '{many}' FROM (SELECT * FROM t) WHERE a IN ({many})",
        f"INSERT INTO t SELECT {many} RETURNING id",
        "VALUES " + ", ".join(["(1, 2)"] * 20),
    ):
        assert not wide_rows.room_for(sql), sql
    for sql in (
        f"VALUES ({many})",
        f"WITH u AS (SELECT 1 FROM t) SELECT a IS DISTINCT FROM b, {many} FROM u",
        "select distinct /* all */ * from t",
        "SELECT 'returning', t.* FROM t",
        "INSERT INTO t SELECT 1 FROM u RETURNING *",
    ):
        assert wide_rows.room_for(sql), sql


OTHER_PAGE_SIZE = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <string.h>
#include <unistd.h>

long sysconf(int name) {
    Dl_info caller;
    if (name == _SC_PAGESIZE && dladdr(__builtin_return_address(0), &caller) && strstr(caller.dli_fname, "libdqlite"))
        return SIZE;
    return ((long (*)(int))dlsym(RTLD_NEXT, "sysconf"))(name);
}
"""


@pytest.mark.skipif(not shutil.which("cc"), reason="needs a C compiler")
@pytest.mark.servers(before="1.18.8")
@pytest.mark.parametrize("size", [16384, 65536])
def test_a_server_with_larger_pages_has_room(size, launcher, tmp_path, monkeypatch):
    library = tmp_path / "pages.so"
    build = ["cc", "-shared", "-fPIC", f"-DSIZE={size}", "-o", str(library), "-xc", "-"]
    subprocess.run(build, input=OTHER_PAGE_SIZE, text=True, check=True)
    text = WIDE_TEXT + "x" * (size - PAGE_BYTES)
    with running_sandbox(1, LATENCY_MS, ["env", f"LD_PRELOAD={library}", *launcher]) as sandbox:
        [node] = sandbox.addresses
        with Session([node], "wide", create=True) as session:
            session.run(f"CREATE TABLE t({', '.join(WIDE_COLUMNS)})")
            session.run("CREATE VIEW v AS SELECT * FROM t")
            session.run("INSERT INTO t(c0) VALUES (?), ('second')", [text])
        for sql in "SELECT * FROM t", "SELECT 1; SELECT * FROM v", f"SELECT {', '.join(WIDE_COLUMNS)} FROM t", ".dump":
            done = within("-s", node, "wide", sql)
            assert (done.code, text in done.stdout, "second" in done.stdout) == (0, True, True), done.stderr

        def read_without_schema(local_page_bytes):
            monkeypatch.setattr(wide_rows, "_LOCAL_PAGE_BYTES", local_page_bytes)
            with Connection.connect(node) as connection:
                connection.open("wide")
                return connection.query("SELECT * FROM t").fetchall()

        assert len(read_without_schema(size)) == 2
        with pytest.raises(ConnectionLost):  # the limit that the manual states
            read_without_schema(4096)
