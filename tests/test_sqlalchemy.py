"""SQLAlchemy works on a cluster as it does on SQLite, and its pools survive a failover."""

import gc
from collections.abc import Iterator
from datetime import date, datetime
from unittest.mock import Mock

import pytest
import sqlalchemy as sa
from sqlalchemy.dialects import sqlite
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

from dqshell import __version__
from dqshell.driver import ServerInfo
from dqshell.errors import BusySnapshot, Outcome, TransactionLost
from dqshell.sandbox.local import Sandbox


class Base(DeclarativeBase):
    pass


class Book(Base):
    __tablename__ = "books"
    id: Mapped[int] = mapped_column(primary_key=True)
    title: Mapped[str] = mapped_column(unique=True)
    bought: Mapped[date | None]
    read: Mapped[datetime | None]


@pytest.fixture
def engine(cluster: Sandbox, database: str) -> Iterator[sa.Engine]:
    first, *others = cluster.addresses
    engine = sa.create_engine(f"dqlite://{first}/{database}?create=true&busy_timeout=9&host={'&host='.join(others)}")
    Base.metadata.create_all(engine)
    yield engine
    engine.dispose()


def lose_the_leader(connection: sa.Connection) -> None:
    """End the network connection below it."""
    driver_connection = connection.connection.driver_connection
    assert driver_connection is not None
    driver_connection.session._state.link.connection.close()


@pytest.mark.slow
def test_objects_come_back_as_they_were_stored(engine: sa.Engine) -> None:
    bought, read = date(2026, 12, 24), datetime(2026, 12, 25, 3, 4, 5, 678)
    with Session(engine) as session:
        session.add_all([Book(title=f"{number}", bought=bought, read=read) for number in range(300)])
        session.commit()
    with Session(engine) as session:
        books = session.scalars(sa.select(Book).order_by(Book.id)).all()
        assert [book.id for book in books] == list(range(1, 301))
        assert {(book.bought, book.read) for book in books} == {(bought, read)}
    assert [column["name"] for column in sa.inspect(engine).get_columns("books")] == ["id", "title", "bought", "read"]


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["plain", "default", "expression", "another key", "upsert"])
def test_many_rows_are_stored_as_in_sqlite(kind: str, engine: sa.Engine) -> None:
    table = sa.Table(
        "many",
        sa.MetaData(),
        sa.Column("id", sa.Integer, primary_key=True),
        sa.Column("a day", sa.Date),
        sa.Column("facts", sa.JSON),
        sa.Column("note", sa.Text, default="usual" if kind == "default" else None),
    )
    rows = [{"facts": {"n": [n]}, "a day": date.fromordinal(n) if n % 7 else None, "id": n} for n in range(1, 2501)]
    statement = sqlite.insert(table)
    if kind == "expression":
        statement = statement.values(note=sa.func.upper("same"))
    elif kind == "another key":
        rows[-1]["note"] = "only the first row says which columns there are"
    elif kind == "upsert":
        statement = statement.on_conflict_do_update(["id"], set_={"facts": statement.excluded.facts})
        rows += [{**row, "facts": None} for row in rows[::3]]
    stored = []
    for each in engine, (local := sa.create_engine("sqlite://")):
        with each.begin() as connection:
            table.create(connection)
            count = connection.execute(statement, rows).rowcount
            stored.append((count, connection.exec_driver_sql("SELECT * FROM many").all()))
    local.dispose()
    assert stored[0] == stored[1]
    assert len(stored[0][1]) == 2500


@pytest.mark.parametrize("last", [{"title": "z"}, {"title": "z", "bought": "yesterday"}])
def test_a_bad_row_at_the_end_of_many_inserts_none(last: dict[str, object], engine: sa.Engine) -> None:
    rows = [{"title": f"{number}", "bought": date(2026, 1, 1)} for number in range(2500)]
    with engine.connect() as connection:
        with pytest.raises(sa.exc.StatementError):
            connection.execute(sa.insert(Book), [*rows, last])
        assert connection.scalars(sa.select(Book.title)).all() == []


def test_each_of_many_values_is_converted_once_and_none_is_dropped(engine: sa.Engine) -> None:
    class Ticket(sa.TypeDecorator[int]):
        impl, cache_ok = sa.Integer, True

        def process_bind_param(self, value: object, dialect: object) -> int:
            return next(tickets)

    table = sa.Table("tickets", sa.MetaData(), sa.Column("number", Ticket))
    tickets = iter(range(2900))
    with engine.begin() as connection:
        table.create(connection)
        connection.execute(table.insert(), [{"number": None}] * 1500)
        assert connection.scalars(sa.select(table)).all() == list(range(1500))
        with pytest.raises(sa.exc.StatementError):  # StopIteration
            connection.execute(table.insert(), [{"number": None}] * 1500)


def test_a_transaction_and_a_savepoint_are_what_they_say(engine: sa.Engine) -> None:
    titles = sa.select(Book.title)
    with engine.connect() as connection:
        connection.execute(sa.insert(Book), [{"title": "a"}, {"title": "b"}])
        connection.rollback()
        with connection.begin_nested() as savepoint:
            connection.execute(sa.insert(Book), {"title": "c"})
            savepoint.rollback()
        connection.execute(sa.insert(Book), {"title": "d"})
        connection.commit()
        assert connection.scalars(titles).all() == ["d"]
    with engine.connect().execution_options(isolation_level="AUTOCOMMIT") as connection:
        connection.execute(sa.insert(Book), {"title": "e"})
        connection.rollback()
        assert connection.scalars(titles).all() == ["d", "e"]
    with engine.connect() as connection:
        assert connection.get_isolation_level() == "SERIALIZABLE"


def test_a_session_that_has_only_read_holds_no_transaction_and_loses_no_update(engine: sa.Engine) -> None:
    with Session(engine) as first, Session(engine) as second:
        first.add(Book(id=1, title="a"))
        first.commit()
        mine, theirs = first.get_one(Book, 1), second.get_one(Book, 1)
        assert not first.connection().connection.in_transaction
        theirs.title += " theirs"
        second.commit()
        mine.title += " mine"
        with pytest.raises(sa.exc.OperationalError) as caught:
            first.commit()
        assert isinstance(caught.value.orig, BusySnapshot)
        first.rollback()
        mine.title += " mine"
        first.commit()
        assert second.get_one(Book, 1).title == "a theirs mine"


def test_a_connection_returns_to_the_pool_without_its_queries(engine: sa.Engine) -> None:
    with engine.connect() as writer:
        with engine.connect() as reader:
            reader.execute(sa.select(Book)).all()
        writer.execute(sa.insert(Book).values(title="a"))
        writer.commit()
        with engine.begin() as reused:
            assert reused.execute(sa.delete(Book)).rowcount == 1


def test_a_lost_transaction_says_so_and_the_pool_goes_on(engine: sa.Engine) -> None:
    with engine.connect() as connection:
        connection.execute(sa.insert(Book), {"title": "a"})
        lose_the_leader(connection)
        with pytest.raises(sa.exc.OperationalError) as raised:
            connection.execute(sa.insert(Book), {"title": "b"})
        assert raised.value.connection_invalidated
        assert isinstance(raised.value.orig, TransactionLost)
        assert raised.value.orig.outcome is Outcome.NOT_APPLIED
    with engine.begin() as connection:
        assert connection.scalars(sa.select(Book.title)).all() == []


def test_an_idle_connection_of_the_pool_is_replaced(engine: sa.Engine) -> None:
    for options in ({"pool_pre_ping": True}, {}):
        pinging = sa.create_engine(engine.url, **options)
        with pinging.connect() as connection:
            lose_the_leader(connection)
        with pinging.begin() as connection:
            connection.execute(sa.insert(Book), {"title": str(options)})
        pinging.dispose()


@pytest.mark.slow
def test_the_garbage_collector_of_the_program_is_left_alone(engine: sa.Engine, monkeypatch: pytest.MonkeyPatch) -> None:
    switches = Mock()
    titles = [str(number) for number in range(2500)]
    with monkeypatch.context() as patch, engine.begin() as connection:
        patch.setattr(gc, "isenabled", lambda: True)  # as in a program; the tests run without it
        for name in ("disable", "enable", "freeze", "unfreeze", "set_threshold", "collect"):
            patch.setattr(gc, name, getattr(switches, name))
        connection.execute(sa.insert(Book), [{"title": title} for title in titles])
        rows = connection.execute(sa.select(Book.title).order_by(Book.id)).all()
    assert [row.title for row in rows] == titles
    assert switches.mock_calls == []


@pytest.mark.skipif(sa.__version__.startswith("2.0."), reason="SQLAlchemy 2.0 has no dbapi_version")
def test_the_version_of_the_driver_is_that_of_dqshell() -> None:
    dialect = sa.create_engine("dqlite://node.invalid:9001/library").dialect
    assert ".".join(map(str, dialect.dbapi_version)) == __version__


def test_the_version_is_that_of_sqlite_on_the_server(engine: sa.Engine) -> None:
    engine = sa.create_engine(engine.url, poolclass=sa.NullPool)  # the first one began before there was a database
    with engine.connect() as connection:
        version = connection.scalar(sa.text("SELECT sqlite_version()"))
    assert ".".join(map(str, engine.dialect.server_version_info or ())) == version


@pytest.mark.parametrize(
    "url", ["dqlite://me:secret@n1.invalid:9001/library", "dqlite://n1.invalid:9001/library?nonsense=1"]
)
def test_a_wrong_url_is_refused(url: str) -> None:
    with pytest.raises(sa.exc.SQLAlchemyError):
        sa.create_engine(url).connect()


@pytest.mark.parametrize("pings", [False, True])
def test_a_connection_that_refuses_the_present_cluster_leaves_the_pool(engine: sa.Engine, pings: bool) -> None:
    pooled = sa.create_engine(engine.url, pool_pre_ping=pings)
    with pooled.connect() as connection:
        known = connection.connection.session.cluster
        known.members = [ServerInfo(one.id ^ 2, one.address, one.role) for one in known.members]  # as after a rebuild
        lose_the_leader(connection)
    if not pings:
        with pytest.raises(sa.exc.InterfaceError, match="ANOTHER cluster"), pooled.connect() as connection:
            connection.scalar(sa.select(7))
    with pooled.connect() as connection:
        assert connection.scalar(sa.select(7)) == 7
    pooled.dispose()


def test_a_refused_statement_is_no_disconnect(engine: sa.Engine) -> None:
    reading = sa.create_engine(engine.url, connect_args={"read_only": True})
    with pytest.raises(sa.exc.InterfaceError) as caught, reading.connect() as connection:
        connection.execute(sa.delete(Book))
    reading.dispose()
    assert not caught.value.connection_invalidated


@pytest.mark.parametrize(
    "insert",
    [sa.insert(Book).values(read=sa.func.now()), sa.text("INSERT INTO books (title, bought) VALUES (:title, NULL)")],
    ids=["current time", "text"],
)
def test_rows_with_a_constant_are_inserted_with_few_requests(engine: sa.Engine, insert: sa.Executable) -> None:
    titles = [f"volume {number}" for number in range(300)]
    with engine.begin() as connection:
        node = connection.connection.driver_connection.session._state.link.connection
        before = node.requests
        assert connection.execute(insert, [{"title": title} for title in titles]).rowcount == 300
        assert node.requests - before < 30
        assert connection.scalars(sa.select(Book.title).order_by(Book.id)).all() == titles
