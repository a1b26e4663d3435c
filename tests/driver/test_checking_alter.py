"""An ALTER TABLE that must check the old rows works in every way in, although 1.18.8 refuses it in an EXEC request.

Earlier releases from 1.18.3 on get the same QUERY requests here, so that CI runs them on real nodes.
"""

from contextlib import closing

import pytest
import sqlalchemy as sa
from alembic.migration import MigrationContext
from alembic.operations import Operations

from dqshell import driver
from dqshell.driver import Connection, Limits, Session
from dqshell.driver.quirks.releases import REFUSES_CHECKING_ALTER
from dqshell.errors import Error, Outcome
from tests.aftermath.check import compare_voters, leader, on_leader, write_pages
from tests.cli.program import within
from tests.conftest import UNHURRIED_MS
from tests.facts import Facts

pytestmark = pytest.mark.servers(since="1.18.3")

SCHEMA = """CREATE TABLE items (id INTEGER PRIMARY KEY); INSERT INTO items VALUES (1);
    CREATE TABLE users (id INTEGER PRIMARY KEY) STRICT; CREATE TABLE orders (id INTEGER PRIMARY KEY)"""
MIGRATION = [
    "ALTER TABLE items ADD COLUMN stock INTEGER DEFAULT 0 CHECK (stock >= 0)",
    "ALTER TABLE users ADD COLUMN name TEXT",
    "ALTER TABLE orders ADD COLUMN placed TIMESTAMP DEFAULT CURRENT_TIMESTAMP",
    "ALTER TABLE orders ADD COLUMN customer INTEGER NOT NULL",
    "ALTER TABLE orders RENAME COLUMN id TO number",  # this one has no result column
]
MIGRATED = "id stock number placed customer id name"
COLUMNS = """SELECT group_concat(c.name, ' ') FROM (SELECT name FROM sqlite_master ORDER BY name) AS t,
    pragma_table_info(t.name) AS c WHERE t.name IN ('items', 'orders', 'users')"""


@pytest.fixture(autouse=True)
def queries(monkeypatch):
    """The statements that have gone in a QUERY request."""
    sent, send = [], Connection.exec_as_query
    monkeypatch.setattr(REFUSES_CHECKING_ALTER, "first", "1.18.3")
    monkeypatch.setattr(Connection, "exec_as_query", lambda *given: sent.append(given[1]) or send(*given))
    return sent


def create(cluster, database):
    on_leader(cluster, database, lambda client: client.execute(SCHEMA), "create the tables")


def columns(cluster, database):
    return on_leader(cluster, database, lambda client: client.query(COLUMNS), "list the columns")[0][0]


@pytest.mark.parametrize("options", ["", "--exactly-once", "--transaction", "--transaction --exactly-once", "--unsafe"])
def test_a_script_prints_nothing(cluster, database, queries, options):
    create(cluster, database)
    script = "".join(f"{sql};" for sql in MIGRATION)
    done = within("-s", ",".join(cluster.addresses), "--yes", "-H", *options.split(), database, script)
    assert (done.code, done.stdout, done.stderr) == (0, "", ""), done
    assert (columns(cluster, database), queries) == (MIGRATED, MIGRATION)


@pytest.mark.parametrize("autocommit", [False, True])
def test_a_cursor_has_no_result(cluster, database, autocommit):
    create(cluster, database)
    with closing(driver.connect(cluster.addresses, database, autocommit=autocommit)) as connection:
        for sql in MIGRATION:
            cursor = connection.execute(sql)
            assert (cursor.description, cursor.rowcount) == (None, -1)
        connection.commit()
    assert columns(cluster, database) == MIGRATED


def test_alembic_adds_such_columns(cluster, database, queries):
    create(cluster, database)
    engine = sa.create_engine(f"dqlite://{cluster.addresses[0]}/{database}", poolclass=sa.NullPool)
    with engine.begin() as connection:
        operations = Operations(MigrationContext.configure(connection))
        operations.add_column("users", sa.Column("name", sa.Text))
        operations.add_column("orders", sa.Column("customer", sa.Integer, nullable=False))
    assert (columns(cluster, database), len(queries)) == ("id id customer id name", 2)


@pytest.mark.parametrize("exactly_once", [False, True])
@pytest.mark.parametrize("in_transaction", [False, True])
def test_a_column_that_the_old_rows_forbid_is_not_applied(cluster, database, exactly_once, in_transaction):
    create(cluster, database)
    with Session(cluster.addresses, database, exactly_once=exactly_once) as session:
        if in_transaction:
            session.run("BEGIN")
        session.run(MIGRATION[1])
        for column, reason in ("NOT NULL", "NOT NULL column"), ("DEFAULT -1 CHECK (a > 0)", "CHECK constraint failed"):
            with pytest.raises(Error) as failed:
                session.run(f"ALTER TABLE items ADD a {column}")
            assert (failed.value.outcome, failed.value.message) == (Outcome.NOT_APPLIED, Facts(reason))
        assert session.transaction.is_open == in_transaction
        if in_transaction:
            session.run("COMMIT")
    assert columns(cluster, database) == "id id id name"


@pytest.mark.sampled(1)
@pytest.mark.parametrize("exactly_once", [False, True])
@pytest.mark.parametrize("has_run", [False, True])
def test_the_outcome_is_true_if_the_leader_dies(fresh_cluster, monkeypatch, exactly_once, has_run):
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    create(cluster, "d")
    first, send = leader(cluster), Connection.exec_as_query

    def send_and_kill(*arguments):
        monkeypatch.setattr(Connection, "exec_as_query", send)
        if has_run:
            send(*arguments)
        cluster.kill(first.number)
        if not has_run:
            send(*arguments)

    monkeypatch.setattr(Connection, "exec_as_query", send_and_kill)
    with Session(cluster.addresses, "d", exactly_once=exactly_once, limits=Limits(wait=60)) as session:
        try:
            session.run(MIGRATION[1])
            outcome = Outcome.APPLIED
        except Error as error:
            outcome = error.outcome
    cluster.start(first.number)
    assert not (exactly_once and outcome is Outcome.UNKNOWN)
    assert columns(cluster, "d") == ("id id id name" if outcome is Outcome.APPLIED else "id id id")
    write_pages(cluster, "d")
    compare_voters(cluster, "d")
