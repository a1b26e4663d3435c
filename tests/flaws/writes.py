"""Flaws of statements that write."""

from contextlib import suppress

from dqshell.driver.quirks import releases
from dqshell.driver.quirks.releases import Releases
from tests.aftermath.client import Client, Failure

from .lab import DATABASE, SILENCE_SECONDS, WRITE, Lab, Seen, fill, refusal
from .provocation import ALL, flaw

ROWS_IN_EXEC = "rows yielded", "another row available", "not an error"  # what releases say if EXEC meets a row


@flaw(releases.LOSES_RETURNING)
def loses_returning(lab: Lab) -> str:
    """A query with RETURNING is not applied, even if it gets its rows. The node crashes at the next write.

    v1.18.1:src/vfs.c, vfsFileShmLock
    """
    client = lab.with_table()
    refusal(client.query, f"{WRITE} RETURNING v", *ROWS_IN_EXEC)
    with lab.expecting_a_crash():
        if client.query("SELECT v FROM t") != [(1,)]:
            client.execute(WRITE)
            raise Seen("the row is lost")
        client.execute(WRITE)
    return "the row is there, and the next write works"


@flaw(releases.BEGINS_WRITES_WITH_ROWS)
def begins_writes_with_rows(lab: Lab) -> str:
    """An EXEC request with RETURNING fails after it has written. The next write crashes the node, or is locked out.

    v1.18.6:src/leader.c, exec_tick
    """
    client = lab.with_table()
    with lab.expecting_harm():
        refusal(client.execute, f"{WRITE} RETURNING v", *ROWS_IN_EXEC)
        refusal(client.execute, WRITE, "locked")
    return "later writes work"


@flaw(releases.KEEPS_LOCK_AFTER_FAIL)
def keeps_lock_after_fail(lab: Lab) -> str:
    """OR FAIL outside a transaction keeps its first rows, but they are not replicated, and the database stays locked.

    v1.18.6:src/leader.c, exec_tick
    """
    client = lab.with_table("CREATE TABLE d(x UNIQUE)")
    with lab.expecting_harm():
        assert refusal(client.execute, "INSERT OR FAIL INTO d VALUES (1), (1)", "UNIQUE")
        refusal(client.execute, WRITE, "locked")
    return "later writes work"


@flaw(releases.REFUSES_CHECKING_ALTER)
def refuses_checking_alter(lab: Lab) -> str:
    """An EXEC request refuses an ALTER TABLE that must check the old rows, because SQLite gives it a result column.

    v1.18.8:src/gateway.c, exec_work
    """
    client = lab.with_table(WRITE)
    if message := refusal(client.execute, "ALTER TABLE t ADD COLUMN c CHECK (c > 0)", *ROWS_IN_EXEC):
        raise Seen(message)
    return "a column with CHECK is added"


@flaw(Releases("", "", but=Releases("1.18.2", "1.18.2")))
def breaks_on_fts_optimize(lab: Lab) -> str:
    """The function optimize() of a full-text index writes during a SELECT, which crashes the node, or never ends.

    v1.18.6:src/leader.c, exec_tick
    """
    lab.with_table("CREATE VIRTUAL TABLE f USING fts4(x)", *["INSERT INTO f VALUES ('a')"] * 2)
    write_in_a_query(lab, lab.connect(timeout=SILENCE_SECONDS), "SELECT optimize(f) FROM f LIMIT 1")
    return "later writes work"


def write_in_a_query(lab: Lab, client: Client, sql: str) -> None:
    with lab.expecting_harm():
        try:
            client.query(sql)
        except TimeoutError as error:
            raise Seen("the query gets no answer") from error


@flaw(ALL)
def commits_unparsable_schemas(lab: Lab) -> str:
    """A schema that SQLite cannot parse is committed. The nodes then crash, do not start, or cannot open the database.

    v1.11.1:src/fsm.c, maybeCheckpoint
    """
    client = lab.with_table("PRAGMA writable_schema = ON")
    with lab.expecting_a_crash():
        if message := refusal(client.execute, "UPDATE sqlite_master SET sql = 'nonsense'", "authoriz", "modified"):
            return f"the change is refused: {message}"
        with suppress(Failure):
            client.execute(WRITE)
    lab.kill(lab.cluster.nodes[0])
    if problem := lab.problem_at_start():
        raise Seen(problem)
    try:
        lab.connect()
    except (Failure, ConnectionError) as error:
        raise Seen(f"after a restart, the database cannot be opened: {error}") from error
    return "after a restart, the database can be opened"


@flaw(releases.CRASHES_ON_FILES)
def crashes_on_files(lab: Lab) -> str:
    """The node crashes when a large temporary table leaves SQLite's cache.

    v1.18.1:src/vfs.c, vfsFileControlCommitPhaseTwo
    """
    client = lab.with_table("CREATE TEMP TABLE u(v, b)")
    with lab.expecting_harm():
        client.execute(fill(2000, "u"))
        client.execute("DROP TABLE u")
    return "a temporary table takes 8 MB"


@flaw(Releases("", "1.12.0"))
def crashes_on_attached_writes(lab: Lab) -> str:
    """A write to an attached database crashes the node.

    v1.11.1:src/vfs.c, vfsWalWrite
    """
    client = lab.with_table()
    if message := refusal(client.execute, f"ATTACH '{DATABASE}' AS same", "too many attached", "not authorized"):
        return f"ATTACH is refused: {message}"
    with lab.expecting_harm():
        client.execute("INSERT INTO same.t(v) VALUES (1)")
    return "later writes work"


@flaw(Releases("", "1.12.0"))
def crashes_on_vacuum_into(lab: Lab) -> str:
    """VACUUM INTO writes to an attached database, too, and crashes the node.

    v1.11.1:src/vfs.c, vfsWalWrite
    """
    client = lab.with_table(fill(1000))
    with lab.expecting_harm():
        message = refusal(client.execute, "VACUUM INTO 'copy'", "too many attached", "authoriz")
    return f"VACUUM INTO is refused: {message}" if message else "later writes work"


@flaw(Releases("", "1.12.0"))
def loses_spilled_pages(lab: Lab) -> str:
    """The first transaction of a database cannot read back the pages that no longer fit into SQLite's cache.

    v1.11.1:src/vfs.c, vfsWalRead
    """
    lab.start()
    client = lab.connect()
    with lab.expecting_a_crash():
        try:
            client.execute(f"BEGIN; CREATE TABLE t(v, b); {fill(2000)}; UPDATE t SET v = 3; COMMIT")
        except Failure as failure:
            if "malformed" not in failure.message and "I/O" not in failure.message:
                raise
            raise Seen(failure.message) from failure
    assert client.query("SELECT sum(v) FROM t") == [(6000,)]
    return "a first transaction writes 8 MB, and changes them"
