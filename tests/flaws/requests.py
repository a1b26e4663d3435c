"""Flaws in the handling of requests, and of the names of databases."""

from contextlib import suppress

from dqshell.driver.quirks import releases
from dqshell.driver.quirks.releases import Releases
from tests.aftermath.client import DESCRIBE, EXEC, FINALIZE, LEADER, PREPARE, QUERY_SQL, Failure

from .lab import Lab, Seen
from .provocation import ALL, flaw


@flaw(releases.COUNTS_IN_A_BYTE)
def counts_in_a_byte(lab: Lab) -> str:
    """The node counts parameters in one byte, and binds NULLs if there are 256.

    v1.11.1:src/tuple.c, tuple_decoder__init
    """
    client = lab.with_table()
    # Schema 1 has a count of four bytes, a byte for each type (1 is an integer), and then the values.
    head = (256).to_bytes(4, "little") + b"\1" * 256
    words = [int.from_bytes(head[at : at + 8], "little") for at in range(0, len(head), 8)]
    client.send(QUERY_SQL, 0, "SELECT quote(?1 + ?256)", *words, *[7] * 256, schema=1)
    [(total,)] = client.rows()
    if total == "NULL":
        raise Seen("the sum of two of 256 parameters is NULL")
    assert total == "14", total
    return "256 parameters are bound"


@flaw(Releases("", "1.14.0"))
def crashes_on_empty_requests(lab: Lab) -> str:
    """A request without a body crashes the node.

    v1.11.1:src/conn.c, read_request
    """
    lab.start()
    client = lab.connect("", timeout=1.0)  # later releases do not answer
    with lab.expecting_a_crash(), suppress(Failure, OSError):
        client.ask(LEADER)
    return "the node lives on"


@flaw(ALL)
def crashes_on_unknown_formats(lab: Lab) -> str:
    """DESCRIBE with an unknown format gets two answers at once, which crashes the node.

    v1.18.6:src/gateway.c, handle_describe
    """
    lab.start()
    client = lab.connect("")
    with lab.expecting_a_crash(), suppress(Failure):
        client.ask(DESCRIBE, 1)
    return "the node lives on"


@flaw(ALL)
def crashes_on_finalized_ids(lab: Lab) -> str:
    """A request with the id of a prepared statement that was already finalized crashes the node.

    v1.18.6:src/lib/registry.h, REGISTRY_METHODS
    """
    client = lab.with_table()
    ids = client.ask(PREPARE, 0, "SELECT 1").number()  # of the database and the statement
    client.ask(PREPARE, 0, "SELECT 2")  # so that the first one leaves a gap
    client.ask(FINALIZE, ids)
    with lab.expecting_a_crash(), suppress(Failure):
        client.ask(EXEC, ids)
    return "the node lives on"


@flaw(releases.COMPARES_BEGINNINGS)
def compares_beginnings(lab: Lab) -> str:
    """The node compares only the beginning of a database's name.

    v1.14.0:src/vfs.c, vfsDatabaseLookup
    """
    lab.start()
    lab.connect("shop2020").execute("CREATE TABLE t(v)")
    if lab.connect("shop").query("SELECT name FROM sqlite_master"):
        raise Seen("shop has the table of shop2020")
    return "shop is empty beside shop2020"


@flaw(ALL)
def crashes_on_memory_names(lab: Lab) -> str:
    """The first write to the database ":memory:" crashes the node. So does one to "", or to "file:x?mode=memory".

    v1.18.6:src/gateway.c, handle_exec_sql
    """
    return _write_to(lab, ":memory:")


@flaw(Releases("1.13.0", "1.18.2"))
def crashes_on_long_names(lab: Lab) -> str:
    """A database's name of 600 bytes crashes the node.

    v1.18.1:src/registry.c, registry__db_get
    """
    return _write_to(lab, "x" * 600)


@flaw(Releases("1.15.1", "1.18.2"))
def crashes_on_wal_names(lab: Lab) -> str:
    """A database's name that ends in -wal crashes the node. So does one that ends in -journal.

    v1.18.1:src/leader.c, exec_apply
    """
    return _write_to(lab, "a-wal")


def _write_to(lab: Lab, database: str) -> str:
    lab.start()
    with lab.expecting_a_crash():
        try:
            lab.connect(database).execute("CREATE TABLE t(v); INSERT INTO t VALUES (1)")
            answer = "the write works"
        except (Failure, ConnectionError) as error:
            answer = f"the name is refused: {error}"
    return answer
