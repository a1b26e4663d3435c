"""Each form of statement, and each PRAGMA, ends as it does in the server's own SQLite on a local file.

The examples are in grammar.py. Whatever differs on purpose is listed here, with its reason and its releases.
"""

import re
from contextlib import closing
from typing import NamedTuple

import pytest

from dqshell.driver import Session
from dqshell.driver.quirks.releases import Releases
from dqshell.driver.sessions.exactly_once import token
from dqshell.errors import Error, Outcome
from tests.conftest import server_version
from tests.driver.grammar import NEWEST_SQLITE, SCENES, SCHEMA, examples
from tests.driver.referee import Referee
from tests.facts import Facts

pytestmark = [pytest.mark.slow, pytest.mark.servers(since="1.10")]  # that is every release

ALL = Releases("", "")
OLD = Releases("", "1.18.1")
NEW = Releases("1.18.2", "")


class Difference(NamedTuple):
    statements: str  # a pattern for their beginning
    releases: Releases
    reason: str


def sets(names):
    return rf"PRAGMA ({names})( = |\()"


def asks_or_sets(names):
    return rf"PRAGMA (main\.)?({names})\b"


# These are not applied. The reason is a part of the error's message, and the first entry that matches counts.
REFUSED = [
    # dqshell refuses what would harm a node.
    Difference(r"PRAGMA (count_changes = ON|hard_heap_limit = |incremental_vacuum|optimize)", ALL, "is refused"),
    Difference(r"SELECT (optimize\(|\* FROM pragma_optimize)", ALL, "it writes during a query"),
    Difference(r"UPDATE sqlite_schema", ALL, "a mistake there crashes all nodes"),
    Difference(r"ATTACH '[^']*' \|\|", ALL, "ATTACH is refused"),
    Difference(r"ATTACH '", OLD, "ATTACH is refused"),
    Difference(r"VACUUM", OLD, "VACUUM is refused"),
    Difference(r"(?!EXPLAIN).* RETURNING ", OLD, "RETURNING is refused"),
    Difference(r"PRAGMA (journal_mode = DELETE|page_size = 8192|wal_checkpoint)", OLD, "dqlite manages this itself"),
    Difference(sets("wal_autocheckpoint"), OLD, "dqlite manages this itself"),
    Difference(r"PRAGMA temp_store = FILE", OLD, "when it writes temporary data to a file"),
    Difference(r"PRAGMA synchronous = FULL", Releases("", "1.18.2"), "crashes at the next write"),
    # dqlite allows no other files, and no other settings for its journal and its locks.
    Difference(r"ATTACH DATABASE ':memory:'", Releases("1.13.0", "1.18.1"), "too many attached databases"),
    Difference(r"ATTACH (DATABASE )?'[^']", NEW, "not authorized"),
    Difference(r"VACUUM (main )?INTO '[^']", NEW, "authorization denied"),
    Difference(r"PRAGMA page_size = 8192", Releases("1.18.2", "1.18.2"), "changing page size is not supported"),
    Difference(r"PRAGMA (journal_mode = DELETE|page_size = 8192|synchronous = FULL)", NEW, "not authorized"),
    Difference(sets("wal_autocheckpoint") + "|PRAGMA wal_checkpoint", NEW, "not authorized"),
    Difference(
        asks_or_sets(r"busy_timeout|locking_mode(?!\(NORMAL)|read_uncommitted(?!\(OFF)"),
        Releases("1.18.3", ""),
        "not authorized",
    ),
    # These releases run every query that would write as if it had no rows.
    Difference(
        r"EXPLAIN (QUERY PLAN )?(.*(INSERT|UPDATE|DELETE) |CREATE|ALTER|DROP|ANALYZE|REINDEX|VACUUM|BEGIN IMMEDIATE)"
        r"|EXPLAIN PRAGMA user_version = ",
        Releases("1.15.1", "1.18.1"),
        "this server can explain only statements that read",
    ),
]

# These have SQLite's columns, but other rows.
OTHER_ROWS = [
    Difference(asks_or_sets("database_list"), ALL, "it names the file"),
    Difference(asks_or_sets("mmap_size"), ALL, "the file is in the node's memory, and cannot be mapped"),
    Difference(asks_or_sets("module_list"), ALL, "it also lists the tables of PRAGMAs that the connection has read"),
    Difference(asks_or_sets("wal_autocheckpoint"), Releases("", "1.18.2"), "the node makes its checkpoints by itself"),
]

# These succeed even inside a transaction, where SQLite rejects them.
ALWAYS_SUCCEED = [
    Difference(r"PRAGMA synchronous\(OFF", Releases("1.18.3", ""), "dqshell answers, because the value holds anyway"),
]

FILE = "local.db"

# What a node and a session set on each connection.
AS_ON_A_NODE = ("synchronous = OFF", "journal_mode = WAL", "cache_spill = OFF", "foreign_keys = ON")

# For each table, also the schema's own, a query that returns each of its rows as a text.
QUERIES_FOR_CONTENT = """
    SELECT format('SELECT %Q, %s FROM %s."%w"', t.name, group_concat(format('quote("%w")', c.name), ' || '','' || '),
        t.schema, t.name)
    FROM pragma_table_list AS t, pragma_table_xinfo(t.name, t.schema) AS c
    WHERE t.type IN ('table', 'shadow') AND t.name NOT GLOB 'dqshell_*'
        AND (t.schema = 'main' OR t.schema IN (SELECT schema FROM pragma_table_list WHERE name NOT GLOB 'sqlite_*'))
    GROUP BY t.schema, t.name"""


def reason_for(sql, differences):
    """The reason why the statement differs on the nodes' release, or ""."""
    version = ".".join(map(str, server_version()))
    here = Releases(version, version)
    return next((one.reason for one in differences if here.may(one.releases) and re.match(one.statements, sql)), "")


def without_our_own(content):
    return sorted(row for row in content if "dqshell_" not in row[1])


class Comparison:
    """Runs each statement in a session and in the referee, which have the same content before and after it."""

    def __init__(self, session, referee):
        self.session, self.referee = session, referee
        self.query, self.content = "", []  # all that the referee has, and the query that returns it

    def run(self, sql):
        """Returns the session's error, or None."""
        was_open = self.session.transaction.is_open
        result = error = None
        try:
            result = self.session.run(sql)
            rows = result.fetchall()
        except Error as caught:
            error = caught

        if refusal := self.refusal(sql, was_open):
            assert error is not None
            assert (error.message, self.session.transaction.is_open) == (Facts(refusal), was_open)
            return error
        # With a commit token, a statement that fails is rolled back as a whole.
        is_atomic = self.session.exactly_once and not was_open
        expected = self.referee.run(sql.replace(" OR FAIL ", " OR ABORT ") if is_atomic else sql)
        assert (error.reason if error else "") == ("" if reason_for(sql, ALWAYS_SUCCEED) else expected.error)
        assert self.session.transaction.is_open == expected.in_transaction
        if error is None:
            # An ALTER TABLE that checks the old rows has a column in SQLite, but never a row.
            assert (result.columns or []) == ([] if is_alter(sql) else expected.columns)
            assert repr(rows) == repr(expected.rows) or reason_for(sql, OTHER_ROWS)  # repr tells 1 from 1.0
            assert result.rows_affected == (expected.changes if changes_rows(sql) else None)
        return error

    def refusal(self, sql, is_in_transaction):
        reason = reason_for(sql, REFUSED)
        is_too_late = is_in_transaction and reason == "authorization denied"  # SQLite rejects that VACUUM before
        return "" if is_too_late else reason

    def check(self, sql):
        """Run the statement, and hold its outcome against what has changed."""
        before, was_open = self.content, self.session.transaction.is_open
        error = self.run(sql)
        if error is None and sql.startswith(("SELECT", "EXPLAIN", "PRAGMA")):
            return  # the next comparison is soon enough, and a query would end PRAGMA defer_foreign_keys
        self.read_content()
        self.compare_content(self.session)
        if error is not None:
            stays = self.content != before and self.session.transaction.is_open == was_open
            assert error.outcome is (Outcome.APPLIED if stays and not was_open else Outcome.NOT_APPLIED)
            assert error.stays or not stays

    def read_content(self):
        self.query = " UNION ALL ".join(one for (one,) in self.referee.rows(QUERIES_FOR_CONTENT))
        self.content = without_our_own(self.referee.rows(self.query))

    def compare_content(self, session):
        assert without_our_own(session.run(self.query).fetchall()) == self.content

    def check_in_transaction(self, sql):
        assert self.run("BEGIN") is None
        self.check(sql)
        if self.session.transaction.is_open and self.run("COMMIT"):  # a deferred foreign key is violated
            self.check("ROLLBACK")
        self.read_content()  # a virtual table writes during the COMMIT


def is_alter(sql):
    return re.match(r"(/\*.*\*/ )?ALTER ", sql, re.IGNORECASE)


def changes_rows(sql):
    return re.match(r"(WITH .*\) )?(INSERT|REPLACE|UPDATE|DELETE) ", sql)


@pytest.fixture(scope="module")
def referee(launcher):
    with closing(Referee(launcher)) as referee:
        yield referee


@pytest.fixture
def sqlite(referee, tmp_path):
    """The referee, on a new file."""
    referee.open(tmp_path / FILE)
    for setting in AS_ON_A_NODE:
        referee.rows(f"PRAGMA {setting}")
    return referee


def version_of(sqlite):
    [(version,)] = sqlite.rows("SELECT sqlite_version()")
    return tuple(map(int, version.split(".")[:2]))


@pytest.mark.parametrize("way", ["alone", "in a transaction", "exactly once"])
@pytest.mark.parametrize("scene", SCENES)
def test_statements_end_as_on_a_local_file(cluster, database, sqlite, tmp_path, scene, way):
    with Session(cluster.addresses, database, create=True, exactly_once=way == "exactly once") as session:
        both = Comparison(session, sqlite)
        if session.exactly_once:
            session.creation.is_settled = True  # so that the table of tokens comes first
            sqlite.rows(token.CREATE)  # so that the other tables get the same pages
        for sql in ["BEGIN", *SCHEMA, "COMMIT"]:
            assert both.run(sql) is None
        assert session.run("SELECT sqlite_source_id()").fetchall() == sqlite.rows("SELECT sqlite_source_id()")
        both.read_content()

        check = both.check_in_transaction if way == "in a transaction" else both.check
        for sql, _ in examples(SCENES[scene]):
            print(sql)  # the last line of a failed test names its statement
            check(sql)
        both.compare_content(session)

    # New connections see only what was committed.
    sqlite.open(tmp_path / FILE)
    both.read_content()
    with Session(cluster.addresses, database) as other:
        both.compare_content(other)


@pytest.mark.servers(since="1.18.7")  # the others are packaged with an older SQLite
@pytest.mark.parametrize("scene", SCENES)
def test_the_examples_succeed_or_fail_as_they_say(sqlite, scene):
    """A mistyped example would fail on both sides, and show nothing."""
    version = version_of(sqlite)
    if version < NEWEST_SQLITE:
        pytest.skip("an older SQLite lacks some forms of statements")
    for sql in SCHEMA:
        sqlite.rows(sql)
    for sql, fails in examples(SCENES[scene]):
        error = sqlite.run(sql).error
        may_be_new = fails and version > NEWEST_SQLITE
        assert bool(error) == fails or may_be_new, f"{sql}: {error}"


def test_each_pragma_has_an_example(sqlite):
    tried = set(re.findall(r"^PRAGMA (?:main\.)?(\w+)", "".join(SCENES.values()), re.MULTILINE))
    missing = sorted({name for (name,) in sqlite.rows("PRAGMA pragma_list")} - tried)
    if missing and version_of(sqlite) > NEWEST_SQLITE:  # the summary of CI shows this
        pytest.skip(f"tests/driver/grammar.py needs examples of SQLite's new PRAGMAs: {', '.join(missing)}")
    assert missing == []
