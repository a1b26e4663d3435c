"""Flaws of PRAGMAs."""

from contextlib import suppress

from dqshell.driver.quirks import releases
from dqshell.driver.quirks.releases import Releases
from tests.aftermath.client import Failure

from .lab import SILENCE_SECONDS, WRITE, Lab, Seen, fill, refusal
from .provocation import ALL, flaw
from .writes import ROWS_IN_EXEC, write_in_a_query

_REFUSED = "not authorized", "not allowed", "not supported", "only WAL"


def _set_and_write(lab: Lab, *pragmas: str) -> str:
    client = lab.with_table()
    answers = []
    for pragma in pragmas:
        with lab.expecting_harm():
            answers.append(refusal(client.execute, pragma, *_REFUSED, *ROWS_IN_EXEC) or "accepted")
            try:
                client.execute(WRITE)
            except Failure as failure:
                raise Seen(f"after {pragma}, a write fails: {failure}") from failure
    return f"later writes work ({'; '.join(dict.fromkeys(answers))})"


@flaw(releases.CRASHES_ON_SETTINGS)
def crashes_on_settings(lab: Lab) -> str:
    """One of the PRAGMAs for the journal crashes the node, at once or at a later write.

    v1.11.1:src/vfs.c, vfsFileControlPragma
    """
    settings = "page_size = 1024", "wal_autocheckpoint = 1", "wal_checkpoint", "journal_mode = DELETE"
    return _set_and_write(lab, *(f"PRAGMA {setting}" for setting in settings))


@flaw(Releases("", "1.11.1"))
def crashes_on_journal_mode(lab: Lab) -> str:
    """The node frees a constant text when it refuses another journal mode. That happens under EXPLAIN, too.

    v1.11.1:src/vfs.c, vfsFileControlPragma
    """
    return _set_and_write(lab, "PRAGMA journal_mode = DELETE")


@flaw(Releases("", "1.16"))
def crashes_after_checkpoints(lab: Lab) -> str:
    """After a client's checkpoint, the next write crashes the node.

    v1.11.1:src/vfs.c, vfsWalFrameGet
    """
    return _set_and_write(lab, "PRAGMA wal_checkpoint")


@flaw(releases.LOSES_SYNCHRONOUS)
def loses_synchronous(lab: Lab) -> str:
    """After synchronous = FULL or EXTRA, the next write crashes the node, or fails with "disk I/O error".

    v1.18.2:src/vfs.c, vfsNoopSync
    """
    return _set_and_write(lab, "PRAGMA synchronous = FULL")


@flaw(releases.BEGINS_WRITES_WITH_ROWS)
def breaks_on_count_changes(lab: Lab) -> str:
    """With count_changes, each write has a row, so an EXEC request fails after it has written, as with RETURNING.

    v1.18.6:src/leader.c, exec_tick
    """
    client = lab.with_table("PRAGMA count_changes = 1")
    with lab.expecting_harm():
        refusal(client.execute, WRITE, *ROWS_IN_EXEC)
    return "another client's writes work"


@flaw(Releases("", "", but=Releases("1.13.0", "1.18.1")))
def breaks_on_incremental_vacuum(lab: Lab) -> str:
    """PRAGMA incremental_vacuum has a row for each page, so an EXEC request fails after it has written.

    v1.18.6:src/leader.c, exec_tick
    """
    client = lab.with_table("PRAGMA auto_vacuum = INCREMENTAL")
    if message := refusal(client.execute, "VACUUM", "too many attached"):
        return f"auto_vacuum cannot be turned on, because VACUUM fails: {message}"
    client.execute(f"{fill(20)}; DELETE FROM t")
    assert client.query("PRAGMA auto_vacuum") == [(2,)]
    with lab.expecting_harm():
        refusal(client.execute, "PRAGMA incremental_vacuum(3)", *ROWS_IN_EXEC)
    return "later writes work"


@flaw(Releases("", "", but=Releases("1.18.2", "1.18.2")))
def breaks_on_optimize(lab: Lab) -> str:
    """PRAGMA optimize counts as a query, but writes. That crashes the node, or never ends.

    v1.18.6:src/leader.c, exec_tick
    """
    lab.with_table("CREATE INDEX i ON t(v)", fill(100))
    client = lab.connect(timeout=SILENCE_SECONDS)
    client.query("SELECT v FROM t WHERE v = 1")  # the index is now worth an analysis
    write_in_a_query(lab, client, "PRAGMA optimize")
    assert client.query("SELECT tbl FROM sqlite_stat1") == [("t",)]
    return "the table is analyzed, and later writes work"


@flaw(ALL)
def shares_the_heap_limit(lab: Lab) -> str:
    """PRAGMA hard_heap_limit limits the memory of the whole node, which then answers no request.

    v1.18.6:src/vfs.c, vfsAuthorizer
    """
    client = lab.with_table()
    with lab.expecting_a_crash():
        with suppress(Failure, ConnectionError):  # the limit may hit this very request
            client.query("PRAGMA hard_heap_limit = 10000")
        try:
            lab.connect(timeout=SILENCE_SECONDS).execute(WRITE)
        except (Failure, OSError) as error:
            raise Seen(f"another client's write fails: {error}") from error
    return "another client's write works"


@flaw(releases.CANNOT_DELETE)
def cannot_delete(lab: Lab) -> str:
    """The node has no PRAGMA delete_database, and ignores it. KEEPS_DELETED_DATABASES is the harm that follows.

    v1.18.2:src/vfs.c, vfsFileControlPragma
    """
    lab.with_table("BEGIN IMMEDIATE", "PRAGMA delete_database", "COMMIT")
    if lab.connect().query("SELECT name FROM sqlite_master"):
        raise Seen("the table is still there")
    return "the database is deleted"


@flaw(Releases("1.18.3", ""))
def deletes_under_explain(lab: Lab) -> str:
    """EXPLAIN PRAGMA delete_database deletes the database, even if the transaction is rolled back.

    v1.18.6:src/vfs.c, vfsPragmaDeleteDatabase
    """
    client = lab.with_table("BEGIN IMMEDIATE")
    client.query("EXPLAIN PRAGMA delete_database")
    client.execute("ROLLBACK")
    if not lab.connect().query("SELECT name FROM sqlite_master"):
        raise Seen("the table is gone")
    return "the table is still there"
