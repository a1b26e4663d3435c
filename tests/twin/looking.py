"""The scenes looking/MEGABYTES/COMMAND: a command that only looks, beside a writer of about 8 MB a second.

By hand, that is a bare DUMP request to the leader.
"""

from collections.abc import Iterator
from functools import partial

from tests.aftermath import check
from tests.aftermath.client import DUMP, Client

from .application import DATABASE, Application
from .harm import counting_losses
from .releases import mixed_cluster
from .scene import Dqshell, Scene

COMMANDS = {
    "backup": f"backup {DATABASE} copy.db",
    "export": f"export {DATABASE} bulk -o rows.csv",
    "dot-dump": f"{DATABASE} '.once dump.sql' .dump",
    "size": f"size {DATABASE}",
    "compare": f"compare {DATABASE} --wait 60",
}
_TWO_MEGABYTES = """WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 2000)
    INSERT INTO bulk SELECT hex(zeroblob(480)) FROM s"""
_PAGES = 200  # that each commit of the fast writer changes
_PAUSE = 0.07  # seconds; the search for the leader adds 0.03
_LATENCY_MS = 200  # which gives dqlite's own election timeout


def scenes(release: str) -> Iterator[Scene]:
    for megabytes in 25, 1000:
        for name, line in COMMANDS.items():
            yield Scene(f"looking/{megabytes}/{name}", partial(_play, release, megabytes, line), twins=2)


def add_bulk(client: Client, megabytes: int) -> None:
    client.execute("CREATE TABLE IF NOT EXISTS bulk(v)")
    [(rows,)] = client.query("SELECT count(*) FROM bulk")
    for _ in range(rows // 1000, megabytes, 2):
        client.execute(_TWO_MEGABYTES)


def _play(release: str, megabytes: int, line: str, dqshell: Dqshell | None) -> None:
    with mixed_cluster(release, release, release, latency_ms=_LATENCY_MS) as cluster, counting_losses(cluster):
        application = Application(cluster, _PAGES)
        check.on_leader(cluster, DATABASE, partial(add_bulk, megabytes=megabytes), "fill the database")
        # It takes a new connection to end a node that has a long reader.
        fast_writer = application.repeating(
            lambda client: client.execute("UPDATE stock SET n = n + 1"), pause=_PAUSE, timeout=20.0, reconnects=True
        )
        with application.writing(), fast_writer:
            if dqshell:
                dqshell.variables["DQSHELL_SERVERS"] = ",".join(cluster.addresses)
                dqshell.run(f"--readonly {line}")
            else:
                check.on_leader(cluster, "", lambda client: client.ask(DUMP, DATABASE), "copy the database")
        application.check_aftermath()
