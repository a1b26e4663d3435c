"""Flaws of snapshots, of copies, and of the log."""

import os
from collections.abc import Callable
from pathlib import Path

from dqshell.config.sandbox_file import SandboxNode
from dqshell.driver.quirks import releases
from dqshell.errors.classes import SandboxError
from dqshell.sandbox.local import Sandbox
from tests.aftermath import check
from tests.aftermath.client import ASSIGN, DUMP, STANDBY, Client, Failure
from tests.data_directory.build import compress, snapshot_data, wal

from .lab import DATABASE, WRITE, Lab, Seen, fill, refusal, wait_for
from .provocation import ALL, flaw

_SNAPSHOT_AFTER = 64  # changes; as many stay in the log
_NO_VACUUM = "too many attached"


@flaw(releases.CANNOT_SHRINK)
def cannot_shrink(lab: Lab) -> str:
    """The node has no VACUUM, or can make neither a copy nor a snapshot after the checkpoint that follows one.

    v1.11.1:src/vfs.c, VfsSnapshot
    """
    client = lab.with_table(fill(2000), "DELETE FROM t")
    if message := refusal(client.execute, "VACUUM", _NO_VACUUM):
        raise Seen(f"VACUUM fails: {message}")
    for _ in range(1100):
        client.execute(WRITE)
    try:
        size = len(client.ask(DUMP, DATABASE).getvalue())
    except Failure as failure:
        raise Seen(f"after VACUUM, DUMP fails: {failure}") from failure
    assert size < 2000 * 4096, size
    return "after VACUUM and a checkpoint, the copy is smaller"


@flaw(releases.CRASHES_ON_DUMP)
def crashes_on_dump(lab: Lab) -> str:
    """DUMP overruns the heap while the transaction that made the database smaller is only in the WAL.

    v1.18.6:src/vfs.c, VfsAcquireSnapshot
    """
    client = lab.with_table(fill(2000), "DELETE FROM t")
    if message := refusal(client.execute, "VACUUM", _NO_VACUUM):
        return f"VACUUM fails: {message}"
    with lab.expecting_harm():
        client.ask(DUMP, DATABASE)
    return "DUMP works right after VACUUM"


@flaw(releases.CRASHES_ON_SHRUNK_SNAPSHOTS)
def crashes_on_shrunk_snapshots(lab: Lab) -> str:
    """A snapshot crashes the node while the WAL has pages beyond the end of a database that VACUUM has shrunk.

    v1.18.2:src/vfs.c, vfsWalShallowSnapshot
    """
    client = lab.with_table(fill(100), "DELETE FROM t", snapshot_after=_SNAPSHOT_AFTER)
    if message := refusal(client.execute, "VACUUM", _NO_VACUUM):
        return f"VACUUM fails: {message}"
    node = lab.cluster.nodes[0]
    with lab.expecting_a_crash():
        for _ in range(2 * _SNAPSHOT_AFTER):
            client.execute(WRITE)
        assert wait_for(lambda: check.newest_snapshot(node)), "the node takes no snapshot"
    return "the node takes a snapshot right after VACUUM"


def _write_until_a_snapshot(lab: Lab, client: Client) -> None:
    node = lab.cluster.nodes[0]
    before = check.newest_snapshot(node)
    for _ in range(_SNAPSHOT_AFTER):
        client.execute(WRITE)
    assert wait_for(lambda: check.newest_snapshot(node) > before), "the node takes no snapshot"


@flaw(releases.MIXES_DATABASES, tries=3)
def mixes_databases(lab: Lab) -> str:
    """If the first of two databases grows during a snapshot, the node crashes, or mixes up their pages.

    v1.18.1:src/fsm.c, freeSnapshotBufs
    """
    client = lab.with_table(fill(2000), snapshot_after=_SNAPSHOT_AFTER)
    lab.connect("other").execute(f"CREATE TABLE t(v, b); {fill(10)}")
    with lab.expecting_a_crash():
        for _ in range(10 * _SNAPSHOT_AFTER):
            client.execute(fill(1))
    assert check.newest_snapshot(lab.cluster.nodes[0]), "the node takes no snapshot"
    lab.kill(lab.cluster.nodes[0])
    if problem := lab.problem_at_start():
        raise Seen(problem)
    for database in DATABASE, "other":
        if (found := lab.connect(database).query("PRAGMA integrity_check(1)")) != [("ok",)]:
            raise Seen(f"after a restart, SQLite finds: {found}")
    return "two databases are sound after snapshots and a restart"


def _start_from(lab: Lab, snapshot: Callable[[bytes], bytes]) -> str:
    """Replace a node's snapshot by one that is made from its database. Returns why it does not start, or "".

    A compressed snapshot without a WAL is tried first, which shows that the node can read such a replacement.
    """
    client = lab.with_table(snapshot_after=_SNAPSHOT_AFTER)
    _write_until_a_snapshot(lab, client)
    [node] = lab.cluster.nodes
    pages = _pages(client)
    lab.kill(node)
    _replace_snapshots(node, compress(snapshot_data(**{DATABASE: (pages, b"")})))
    problem = lab.problem_at_start()
    assert not problem, problem
    lab.kill(node)
    _replace_snapshots(node, snapshot(pages))
    return lab.problem_at_start()


def _pages(client: Client) -> bytes:
    """The database, which must have only the first page and that of the table t."""
    answer = client.ask(DUMP, DATABASE)
    files = {answer.text(): answer.padded(answer.number()) for _ in range(answer.number())}
    main, log = files.values()
    pages = {1: main[:4096], 2: main[4096:]}
    for at in range(32, len(log), 24 + 4096):  # each frame begins with the number of its page
        pages[int.from_bytes(log[at : at + 4], "big")] = log[at + 24 : at + 24 + 4096]
    return pages[1] + pages[2]


def _replace_snapshots(node: SandboxNode, content: bytes) -> None:
    for path in Path(node.home).glob("snapshot-*[0-9]"):
        path.write_bytes(content)


@flaw(releases.READS_ONE_COMPRESSION)
def reads_one_compression(lab: Lab) -> str:
    """A node that compresses its snapshots, as it does by default, does not start from an uncompressed one.

    v1.18.6:src/raft/uv_snapshot.c, uvSnapshotLoadData
    """
    if problem := _start_from(lab, lambda pages: snapshot_data(**{DATABASE: (pages, b"")})):
        raise Seen(problem)
    return "the node starts from an uncompressed snapshot"


@flaw(releases.ABORTS_ON_WAL)
def aborts_on_wal(lab: Lab) -> str:
    """A node does not start from a snapshot that has a WAL, as releases before 1.17.0 wrote it.

    v1.18.4:src/fsm.c, decodeDatabase
    """

    def with_wal(pages: bytes) -> bytes:
        return compress(snapshot_data(**{DATABASE: (pages, wal((2, 2, pages[4096:])))}))

    if problem := _start_from(lab, with_wal):
        raise Seen(problem)
    return "the node starts from a snapshot with a WAL"


@flaw(releases.REFUSES_LARGE_MESSAGES)
def refuses_large_messages(lab: Lab) -> str:
    """A node refuses messages above 500 MiB, so the snapshot of a larger database reaches no new node.

    v1.18.7:src/raft/uv_recv.c, uvServerReadCb
    """
    _, spare = lab.start(spares=1, snapshot_after=_SNAPSHOT_AFTER)
    lab.kill(spare)
    lab.cluster.launcher = ["env", "LIBDQLITE_TRACE=1", *lab.cluster.launcher]  # only its trace has the refusal
    lab.revive(spare)
    client = lab.connect(timeout=60)
    client.execute("CREATE TABLE t(v, b)")
    _write_until_a_snapshot(lab, client)
    for _ in range(26):
        client.execute(fill(5000))
    _write_until_a_snapshot(lab, client)  # with this second one, the log loses its beginning
    client.ask(ASSIGN, spare.id, STANDBY)

    def refusals() -> list[str]:
        return [line for line in spare.log.read_text(errors="replace").splitlines() if "too long" in line]

    assert wait_for(lambda: refusals() or check.newest_snapshot(spare), 60), "no snapshot arrives, and none is refused"
    if refusals():
        raise Seen(refusals()[0][refusals()[0].index("message") :])
    return "a new node gets a snapshot of 508 MiB"


def cut_a_large_commit(cluster: Sandbox, database: str) -> None:
    """Stop the only node, and make its files as they are in the middle of a commit of 25 MB.

    A real kill would seldom hit that moment. The database must have a table t with one column.
    """
    [node] = cluster.nodes
    with Client(cluster, node.address, database) as client:
        client.execute("INSERT INTO t VALUES (randomblob(25000000))")
    cluster.stop(1)
    home = Path(node.home)
    [large] = [file for file in home.glob("0*") if file.stat().st_size > 25_000_000]
    for later in [file for file in home.glob("0*") if file.name > large.name]:
        later.unlink()
    os.truncate(large.rename(home / "open-1"), 9_000_000)


@flaw(ALL)
def cannot_start_in_large_commits(lab: Lab) -> str:
    """A node that is killed while it writes a commit of more than 8 MB cannot start again.

    v1.18.6:src/raft/uv_segment.c, uvLoadEntriesBatch
    """
    lab.start()
    with lab.connect() as client:
        client.execute("CREATE TABLE t(v)")
    cut_a_large_commit(lab.cluster, DATABASE)
    try:
        lab.cluster.start(1)
    except SandboxError as error:
        if "short read" not in error.message:
            raise
        raise Seen(error.message) from error
    return "the node starts"
