"""Flaws in the encoding of results."""

import os

from dqshell.driver.quirks.releases import Releases
from tests.aftermath.client import QUERY_SQL

from .lab import Lab, Seen, refusal
from .provocation import ALL, flaw

PAGE_BYTES = os.sysconf("SC_PAGE_SIZE")  # of memory
_NULL = 5  # the type

WIDE_COLUMNS = [f"c{number}" for number in range(40)]
WIDE_TEXT = "x" * (PAGE_BYTES - 681)  # with it in the first row, the second starts 8 bytes before the end of the page
WIDE_TABLE = f"CREATE TABLE t({', '.join(WIDE_COLUMNS)})", f"INSERT INTO t(c0) VALUES ('{WIDE_TEXT}'), ('second')"


@flaw(ALL)
def crashes_on_mistyped_dates(lab: Lab) -> str:
    """Reading a real number or a blob from a column of the type DATETIME, DATE or TIMESTAMP crashes the node.

    v1.18.6:src/query.c, value_type
    """
    return _read_back(lab, "DATETIME", "1.5")


@flaw(ALL)
def crashes_on_mistyped_booleans(lab: Lab) -> str:
    """Reading anything but an integer or NULL from a column of the type BOOLEAN crashes the node.

    v1.18.6:src/query.c, value_type
    """
    return _read_back(lab, "BOOLEAN", "'yes'")


def _read_back(lab: Lab, type: str, value: str) -> str:
    client = lab.with_table(f"CREATE TABLE d(x {type})", f"INSERT INTO d VALUES ({value})")
    with lab.expecting_a_crash():
        [_] = client.query("SELECT x FROM d")
    return f"{value} is read from a {type} column"


@flaw(Releases("", "1.18.7"))
def mistypes_null(lab: Lab) -> str:
    """NULL arrives as an empty text from a column of dates, and as false from a BOOLEAN column.

    v1.18.6:src/query.c, value_type
    """
    client = lab.with_table("CREATE TABLE d(x DATETIME, y BOOLEAN)", "INSERT INTO d VALUES (NULL, NULL)")
    answer = client.ask(QUERY_SQL, 0, "SELECT x, y FROM d")
    assert [answer.text() for _ in range(answer.number())] == ["x", "y"]
    boolean, date = divmod(answer.number(), 16)
    if (date, boolean) != (_NULL, _NULL):
        raise Seen(f"NULL has the types {date} and {boolean} instead of {_NULL}")
    return "NULL has its own type"


@flaw(ALL)
def cuts_texts_at_nul(lab: Lab) -> str:
    """The node cuts a text off at its first NUL character.

    v1.18.6:src/query.c, encode_row
    """
    answer = lab.with_table().ask(QUERY_SQL, 0, "SELECT 'before' || char(0) || 'after' AS x").getvalue()
    assert b"before" in answer
    if b"after" not in answer:
        raise Seen("what follows the NUL is not sent")
    return "the whole text is sent"


@flaw(ALL, tries=3)
def crashes_on_wide_rows(lab: Lab) -> str:
    """The node clears a row's header before it makes room for it. With more than 16 columns, that overruns the heap.

    v1.18.6:src/tuple.c, tuple_encoder__init
    """
    lab.start()
    for sql in WIDE_TABLE:
        lab.connect().execute(sql)
    with lab.expecting_a_crash(), lab.connect() as client:
        assert len(client.query("SELECT * FROM t")) == 2
    return "the rows arrive"


@flaw(ALL)
def repeats_long_column_names(lab: Lab) -> str:
    """If the column names of a result fill a page of memory, the node sends them again and again.

    v1.18.6:src/query.c, query__batch
    """
    client = lab.with_table()
    client.send(QUERY_SQL, 0, f"SELECT 'value' AS {'x' * PAGE_BYTES}")
    if not any(b"value" in client.receive().getvalue() for _ in range(100)):
        raise Seen("100 parts of the result have only the name")
    return "the row arrives"


@flaw(Releases("", "1.18.7"))
def hides_errors_behind_rows(lab: Lab) -> str:
    """If a query fails midway, its error arrives behind the rows that were not sent yet.

    v1.18.6:src/gateway.c, failure
    """
    client = lab.with_table("INSERT INTO t(v) VALUES (1), (-9223372036854775808)")
    message = refusal(client.query, "SELECT abs(v) AS probe FROM t", "probe", "integer overflow")
    assert message, "the query does not fail"
    if message == "probe":
        raise Seen("the failure begins with the name of the column")
    return f"the failure has only the error: {message}"
