"""Programs for sqlite3 give the same result with default settings, beside a writer and through failovers."""

import sqlite3
from contextlib import closing, contextmanager, suppress

import pandas as pd
import pytest
import sqlalchemy as sa
from alembic.migration import MigrationContext
from alembic.operations import Operations
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

from dqshell import driver
from dqshell.errors import Refused
from tests.conftest import UNHURRIED_MS
from tests.driver.nodes import leader_of, transfer

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore:pandas only supports SQLAlchemy:UserWarning")]

SCHEMA = """CREATE TABLE events (what); CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT, visits INTEGER);
    CREATE TABLE orders (user REFERENCES users (id) ON DELETE CASCADE);
    INSERT INTO users VALUES (1, 'Ada', 0); INSERT INTO orders VALUES (1)"""


class Base(DeclarativeBase):
    pass


class User(Base):
    __tablename__ = "users"
    id: Mapped[int] = mapped_column(primary_key=True)
    name: Mapped[str]
    visits: Mapped[int]


def select_then_insert(connection, _):
    [(last,)] = connection.execute("SELECT max(id) FROM users")
    connection.execute("INSERT INTO users VALUES (?, 'Bo', 0)", [last + 1])
    connection.commit()


def setup_without_commit(connection, _):
    for sql in "CREATE TABLE IF NOT EXISTS users (a)", "CREATE INDEX names ON users (name)", "REINDEX names":
        connection.execute(sql)
        assert not connection.in_transaction
    connection.execute("CREATE TABLE saved AS SELECT * FROM users")


def look_then_create(connection, _):
    if not connection.execute("SELECT name FROM sqlite_master WHERE name = 'notes'").fetchall():
        connection.execute("CREATE TABLE notes (text)")
    connection.execute("INSERT INTO notes VALUES ('first')")
    connection.commit()


def numbered_migration(connection, _):
    if connection.execute("PRAGMA user_version").fetchone() == (0,):
        connection.execute("CREATE TABLE notes (text)")
        connection.execute("PRAGMA user_version = 1")
    assert not connection.in_transaction
    connection.execute("INSERT INTO notes SELECT user_version FROM pragma_user_version")
    connection.commit()


def column_that_may_exist(connection, _):
    with suppress(connection.OperationalError):
        connection.execute("ALTER TABLE users ADD COLUMN name")
    assert not connection.in_transaction


def savepoints(connection, _):
    for sql in "SAVEPOINT a", "UPDATE users SET visits = 1", "SAVEPOINT b", "SAVEPOINT A", "RELEASE a", "RELEASE b":
        connection.execute(sql)
        assert connection.in_transaction
    connection.execute("RELEASE SAVEPOINT [A]")


def frames(connection, _):
    pd.read_sql("SELECT * FROM users", connection).to_sql("report", connection)
    pd.DataFrame({"id": [5]}).to_sql("report", connection, if_exists="append")


def frames_with_engine(_, engine):
    frames(engine, None)


def orm_session(_, engine):
    with Session(engine) as session:
        session.get(User, 1).visits += 1
        session.add(User(name="Bo", visits=session.query(User).count()))
        session.commit()


def alembic_batch(_, engine):
    with engine.begin() as connection:
        context = MigrationContext.configure(connection)
        assert context.get_current_revision() is None
        with Operations(context).batch_alter_table("users", recreate="always") as users:
            users.drop_column("visits")


PROGRAMS = [
    select_then_insert,
    setup_without_commit,
    look_then_create,
    numbered_migration,
    column_that_may_exist,
    savepoints,
    frames,
    frames_with_engine,
    orm_session,
    alembic_batch,
]


def content(connection):
    objects = connection.execute("SELECT name, type FROM sqlite_master WHERE name <> 'events' ORDER BY 1").fetchall()
    return {name: kind == "table" and connection.execute(f"SELECT * FROM {name}").fetchall() for name, kind in objects}


@contextmanager
def opened(connect, url):
    engine = sa.create_engine(url)
    with closing(connect()) as connection:
        connection.executescript(SCHEMA)
        try:
            yield connection, engine
        finally:
            engine.dispose()


def on_cluster(cluster, database):
    url = f"dqlite://{cluster.addresses[0]}/{database}?create=true"
    return opened(lambda: driver.connect(cluster.addresses, database, create=True), url)


def check(program, cluster, database, path, disturb):
    """Run the program with sqlite3 and with us. `disturb` is called before each statement outside a transaction."""
    with opened(lambda: sqlite3.connect(path), f"sqlite:///{path}") as theirs:
        program(*theirs)
    execute = driver.Cursor.execute

    def disturbed(cursor, sql, *values):
        if not cursor.connection.in_transaction:
            disturb(sql)
        return execute(cursor, sql, *values)

    with on_cluster(cluster, database) as ours, pytest.MonkeyPatch.context() as patch:
        patch.setattr(driver.Cursor, "execute", disturbed)
        program(*ours)
    with closing(sqlite3.connect(path)) as file, closing(driver.connect(cluster.addresses, database)) as connection:
        assert content(connection) == content(file)


@pytest.mark.parametrize("program", PROGRAMS)
def test_beside_a_writer(cluster, database, tmp_path, program):
    with driver.Session(cluster.addresses, database) as other:
        check(program, cluster, database, tmp_path / "file", lambda _: other.run("INSERT INTO events VALUES (1)"))


def test_through_failovers(fresh_cluster, tmp_path):
    cluster = fresh_cluster(3, UNHURRIED_MS)

    def hand_over(sql):
        if not sql.lstrip().startswith(("SELECT", "PRAGMA")):
            leader = leader_of(cluster)
            transfer(cluster, leader, leader % 3 + 1)

    for program in select_then_insert, look_then_create, frames_with_engine, orm_session, alembic_batch:
        check(program, cluster, "shop", tmp_path / program.__name__, hand_over)
        with driver.Session(cluster.addresses, "shop") as session:  # some releases cannot have a second database
            for table in "orders", "users", "events", "notes", "report":
                session.run(f"DROP TABLE IF EXISTS {table}")


def test_sqlalchemy_keeps_create_and_release_in_its_transaction(cluster, database):
    with on_cluster(cluster, database) as (connection, engine):
        before = content(connection)
        with engine.connect() as unfinished:
            unfinished.exec_driver_sql("CREATE TABLE notes (text)")
        with engine.connect() as unfinished, unfinished.begin_nested():
            unfinished.exec_driver_sql("DELETE FROM orders")
        assert content(connection) == before


@pytest.mark.parametrize("with_engine", [False, True])
def test_pandas_does_not_replace_a_table_at_the_cost_of_its_children(cluster, database, with_engine):
    with on_cluster(cluster, database) as (connection, engine):
        place, before = engine if with_engine else connection, content(connection)
        with pytest.raises(sa.exc.InterfaceError if with_engine else Refused, match="orders"):
            pd.read_sql("SELECT * FROM users", place).to_sql("users", place, if_exists="replace", index=False)
        assert content(connection) == before


@pytest.mark.parametrize("way", ["PRAGMA foreign_keys=OFF", "autocommit"])
def test_pandas_replaces_such_a_table_where_the_children_can_stay(cluster, database, way):
    with on_cluster(cluster, database) as (connection, _):
        if way == "autocommit":
            connection.autocommit = True
        else:
            connection.execute(way)
        pd.DataFrame({"id": [1]}).to_sql("users", connection, if_exists="replace", index=False)
        assert content(connection) == {"orders": [(1,)], "users": [(1,)]}
