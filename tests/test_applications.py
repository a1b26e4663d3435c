"""Applications with SQLAlchemy's mapper, threads and processes give the same result on a cluster as on SQLite."""

import multiprocessing
import uuid
from concurrent.futures import ThreadPoolExecutor

import pytest
import sqlalchemy as sa
from sqlalchemy import orm

from dqshell.errors import Outcome
from tests.limits import LIMIT

pytestmark = pytest.mark.slow


class Base(orm.DeclarativeBase):
    pass


class Account(Base):
    __tablename__ = "accounts"
    id = sa.Column(sa.Uuid, primary_key=True, default=uuid.uuid4)
    number = sa.Column(sa.Integer, unique=True)
    balance = sa.Column(sa.Float, default=0.0)
    made = sa.Column(sa.DateTime, server_default=sa.func.now())
    is_closed = sa.Column(sa.Boolean, server_default="false")
    partner = sa.Column(sa.ForeignKey("accounts.number", deferrable=True, initially="DEFERRED"))


QUESTIONS = {f"answer_to_question_{number}": sa.Column(sa.Integer, default=number) for number in range(150)}
Survey = type(
    "Survey", (Base,), {"__tablename__": "surveys", "id": sa.Column(sa.Integer, primary_key=True), **QUESTIONS}
)


@pytest.fixture
def engine_with(cluster, database, tmp_path):
    engines = []

    def make(query):
        url = f"dqlite://{cluster.addresses[0]}/{database}?create=true&busy-timeout={LIMIT}&{query}"
        engines.append(sa.create_engine(f"sqlite:///{tmp_path}/file?timeout={LIMIT}" if query == "SQLite" else url))
        Base.metadata.create_all(engines[-1])
        return engines[-1]

    yield make
    for engine in engines:
        engine.dispose()


def open_accounts(engine, count):
    with orm.Session(engine) as session, session.begin():
        session.add_all([Account(number=number) for number in range(count)])


def pay(engine, number):
    for _ in range(8):
        with orm.Session(engine) as session, session.begin():
            session.query(Account).filter_by(number=number).one().balance += number


def balances(engine):
    with engine.connect() as connection:
        return connection.scalars(sa.select(Account.balance).order_by(Account.number)).all()


@pytest.mark.sampled(1)
@pytest.mark.parametrize("query", ["SQLite", "begin=sqlite3", "begin=immediate"])
def test_threads_change_their_own_rows(engine_with, query):
    engine = engine_with(query)
    open_accounts(engine, 8)
    with ThreadPoolExecutor(8) as threads:
        list(threads.map(pay, [engine] * 8, range(8)))
    assert balances(engine) == [8 * number for number in range(8)]


@pytest.mark.parametrize("query", ["SQLite", "begin=sqlite3"])
def test_forked_workers_inherit_a_pool(engine_with, query):
    engine = engine_with(query)
    open_accounts(engine, 4)
    if query == "SQLite":
        engine.dispose()  # it forbids carrying a connection across a fork
    workers = [multiprocessing.get_context("fork").Process(target=pay, args=(engine, number)) for number in range(4)]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join()
    assert balances(engine) == [8 * number for number in range(4)]


def test_many_objects_and_wide_ones_are_stored(engine_with):
    engine = engine_with("")
    open_accounts(engine, 300)
    with orm.Session(engine) as session:
        session.add(Survey())
        assert session.execute(sa.select(Account.balance, Account.is_closed)).all() == [(0.0, False)] * 300
        session.expire_all()
        survey = session.query(Survey).one()
        assert [getattr(survey, name) for name in QUESTIONS] == list(range(150))


@pytest.mark.parametrize(("text", "left"), [("false", []), ("0", []), ("No", []), ("true", [0.0])])
def test_autocommit_in_a_url_is_read_as_a_flag(engine_with, text, left):
    engine = engine_with(f"autocommit={text}")
    with engine.connect() as connection:
        connection.execute(sa.insert(Account))
        connection.rollback()
    assert balances(engine) == left


def test_a_commit_that_fails_leaves_nothing_for_the_next_user_of_the_pool(engine_with):
    engine = engine_with("")
    with pytest.raises(sa.exc.IntegrityError), engine.begin() as connection:
        connection.execute(sa.insert(Account), {"partner": 0})
    with engine.connect() as connection:
        connection.execute(sa.insert(Account), {"partner": 0})
        with pytest.raises(sa.exc.IntegrityError):
            connection.commit()
    open_accounts(engine, 1)
    assert balances(engine) == [0.0]


@pytest.mark.parametrize("returns", [False, pytest.param(True, marks=pytest.mark.servers(since="1.18.2"))])
def test_with_autocommit_a_failed_insert_counts_the_rows_that_stay(engine_with, returns):
    engine = engine_with("autocommit=true")
    insert = sa.insert(Account).returning(Account.made) if returns else sa.insert(Account)
    insert = insert.execution_options(insertmanyvalues_page_size=40)
    with engine.connect() as connection, pytest.raises(sa.exc.IntegrityError) as raised:
        connection.execute(insert, [{"number": number % 100} for number in range(101)])
    assert f"{len(balances(engine)):,} rows" in str(raised.value.orig)
    assert raised.value.orig.outcome is Outcome.APPLIED
