"""pandas reads and writes tables through both: a connection, and an engine of SQLAlchemy."""

from collections.abc import Iterator
from datetime import date, time

import numpy as np
import pandas as pd
import pytest
import sqlalchemy as sa

from dqshell import driver
from dqshell.driver.pep249.adapting import sql_values
from dqshell.errors import Outcome, ProgrammingError
from dqshell.sandbox.local import Sandbox

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore:pandas only supports SQLAlchemy:UserWarning")]


@pytest.fixture(params=["connection", "engine"])
def place(request: pytest.FixtureRequest, cluster: Sandbox, database: str) -> Iterator[object]:
    if request.param == "connection":
        connection = driver.connect(cluster.addresses, database, create=True)
        yield connection
        connection.close()
    else:
        engine = sa.create_engine(f"dqlite://{cluster.addresses[0]}/{database}?create=true")
        yield engine
        engine.dispose()


@pytest.fixture
def frame() -> object:
    return pd.DataFrame(
        {
            "number": [1, -(2**63), 2**63 - 1],
            "real": [0.1, -1e308, None],
            "text": ["x", "", None],
            "blob": [b"\0\xff", b"", None],
            "flag": [True, False, True],
            "moment": pd.to_datetime(["2026-12-24 13:00:00.123456", None, "1969-12-31 23:59:59.999999"]),
            "day": [date(2026, 12, 24), None, date(1, 1, 1)],
            "clock": [time(1, 2, 3), None, time(23, 59, 59, 999999)],
            "some": pd.array([1, None, 3], dtype="Int64"),
        }
    )


def test_a_frame_comes_back_as_from_sqlite(place: object, frame: object) -> None:
    import sqlite3

    read = {"index_col": "index", "parse_dates": ["moment", "day"]}
    frame.to_sql("t", place)
    ours = pd.read_sql("SELECT * FROM t", place, **read)
    sqlite = sa.create_engine("sqlite://") if isinstance(place, sa.Engine) else sqlite3.connect(":memory:")
    frame.to_sql("t", sqlite)
    theirs = pd.read_sql("SELECT * FROM t", sqlite, **read)
    sqlite.dispose() if isinstance(place, sa.Engine) else sqlite.close()
    pd.testing.assert_frame_equal(ours, theirs)
    assert ours["number"].tolist() == frame["number"].tolist()
    assert ours["moment"].tolist()[::2] == frame["moment"].tolist()[::2]


def test_a_table_is_replaced_or_appended_to(place: object) -> None:
    frame = pd.DataFrame({"a": range(1000), "b": "x"})
    for how, rows in [("fail", 1000), ("append", 2000), ("replace", 1000)]:
        assert frame.to_sql("t", place, if_exists=how, index=False, chunksize=300) == 1000
        assert pd.read_sql("SELECT count(*) AS n, sum(a) AS s FROM t", place).values.tolist() == [
            [rows, 499_500 * rows // 1000]
        ]
    with pytest.raises(ValueError, match="already exists"):
        frame.to_sql("t", place)
    pages = list(pd.read_sql("SELECT a FROM t ORDER BY a", place, chunksize=300))
    assert [len(page) for page in pages] == [300, 300, 300, 100]
    pd.testing.assert_frame_equal(pd.concat(pages, ignore_index=True), frame[["a"]])


def test_a_row_that_does_not_fit_leaves_nothing(place: object) -> None:
    run = "CREATE TABLE t (a INTEGER PRIMARY KEY)"
    if isinstance(place, sa.Engine):
        with place.begin() as connection:
            connection.exec_driver_sql(run)
    else:
        with place:
            place.execute(run)
    with pytest.raises((pd.errors.DatabaseError, driver.IntegrityError, sa.exc.IntegrityError), match="UNIQUE"):
        pd.DataFrame({"a": [*range(500), 0]}).to_sql("t", place, if_exists="append", index=False)
    assert pd.read_sql("SELECT count(*) AS n FROM t", place)["n"].tolist() == [0]


@pytest.mark.parametrize("place", ["engine"], indirect=True)
def test_a_transaction_of_the_caller_tells_that_a_lost_frame_was_not_applied(place: sa.Engine) -> None:
    pd.DataFrame({"a": [1]}).to_sql("t", place, index=False)

    @sa.event.listens_for(place, "before_cursor_execute")
    def lose_the_leader(connection, _cursor, sql, *_):
        if sql.startswith("INSERT"):
            connection.connection.driver_connection.session._state.link.connection.close()

    with pytest.raises((pd.errors.DatabaseError, sa.exc.OperationalError)) as raised, place.begin() as connection:
        pd.DataFrame({"a": [2, 3]}).to_sql("t", connection, if_exists="replace", index=False)
    error = raised.value.__cause__ if isinstance(raised.value, pd.errors.DatabaseError) else raised.value
    assert error.orig.outcome is Outcome.NOT_APPLIED
    assert pd.read_sql("SELECT a FROM t", place)["a"].tolist() == [1]


def test_scalars_of_numpy_are_bound_as_numbers() -> None:
    values = sql_values([np.int8(-3), np.uint64(2**63 - 1), np.bool_(True), np.float32(0.5), np.float64(1.5)])
    assert list(map(repr, values)) == ["-3", str(2**63 - 1), "1", "0.5", "1.5"]
    with pytest.raises(ProgrammingError, match="datetime64"):
        sql_values([np.datetime64("2026-01-01")])
