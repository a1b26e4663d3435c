"""A stand-in for k8s-dqlite, which no distribution packages: it keeps a real etcd and the table `kine` equal.

Each write of Kubernetes becomes a row, as k8s-dqlite would write it. The rows that others add reach etcd in the order
of their ids. The API server is paused meanwhile, because on k8s-dqlite it can never write between the rows of one
statement. Watchers still get the rows one by one.

It differs from k8s-dqlite in that a write of Kubernetes reaches the table some milliseconds late. If a row for the same
key is added in that time, the row wins, as if Kubernetes' write had come second and had failed with a conflict.
"""

import json
import time
from base64 import b64decode, b64encode
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, closing, contextmanager
from http.client import HTTPConnection
from socket import SHUT_RDWR
from threading import Event
from typing import Any

from dqshell.driver import Session
from tests.tools.kube.table import Table

# It adds nothing if somebody else has added rows that the bridge has not seen. It does not see its own rows, so it
# must have each key only once.
_APPEND = """
INSERT INTO kine(name, created, deleted, create_revision, prev_revision, lease, value, old_value)
WITH new(place, name, value, lease) AS (VALUES {})
SELECT new.name, ifnull(last.deleted, 1), new.value IS NULL,
    CASE WHEN ifnull(last.deleted, 1) THEN 0 WHEN last.created THEN last.id ELSE last.create_revision END,
    ifnull(last.id, 0), CASE WHEN new.value IS NULL THEN last.lease ELSE new.lease END, new.value, last.value
FROM new LEFT JOIN kine AS last ON last.id = (SELECT max(id) FROM kine WHERE name = new.name)
WHERE (SELECT max(id) FROM kine) = ? ORDER BY place"""
_MOST_ROWS = 30
_EVERYTHING = {"key": b64encode(b"/").decode(), "range_end": b64encode(b"0").decode()}

type Pause = Callable[[], AbstractContextManager[None]]


class _Bridge:
    def __init__(self, url: str, session: Session, paused: Pause) -> None:
        self.address = url.removeprefix("http://")
        self.session = session
        self.paused = paused
        self.last_id = Table(lambda sql, params: session.run(sql, params).fetchall()).revision()
        self.last_revision = 1  # of etcd; the table has everything up to it
        self.events: list[Any] = []
        self.overwritten: dict[str, int] = {}  # for each key, the revision of etcd at which it last got a row's value
        self.stop = Event()

    def ask_etcd(self, path: str, **request: Any) -> Any:
        with closing(HTTPConnection(self.address)) as connection:
            connection.request("POST", f"/v3/{path}", json.dumps(request))
            answer = json.load(connection.getresponse())
        assert "header" in answer, answer
        return answer

    def listen(self, watch: HTTPConnection) -> None:
        watch.request("POST", "/v3/watch", json.dumps({"create_request": {**_EVERYTHING, "start_revision": 1}}))
        for line in watch.getresponse():
            self.events.extend(json.loads(line)["result"].get("events", []))

    def carry(self) -> None:
        while not self.stop.wait(0 if self.events else 0.02):
            self._rows_to_etcd()
            self._events_to_table()

    def _rows_to_etcd(self) -> None:
        sql = "SELECT id, name, created, deleted, lease, value FROM kine WHERE id > ? ORDER BY id"
        rows: list[Any] = self.session.run(sql, (self.last_id,)).fetchall()
        if rows:
            with self.paused():
                for row in rows:
                    self._row_to_etcd(*row)

    def _row_to_etcd(self, id: int, name: str, created: int, deleted: int, lifetime: int, value: bytes) -> None:
        key = b64encode(name.encode()).decode()
        # If Kubernetes has just made the same key, the garbage collector must learn that its object is gone.
        if created or deleted:
            answer = self.ask_etcd("kv/deleterange", key=key)
        if not deleted:
            lease = self.ask_etcd("lease/grant", TTL=lifetime)["ID"] if lifetime else 0
            answer = self.ask_etcd("kv/put", key=key, value=b64encode(value).decode(), lease=lease)
        self.overwritten[name] = int(answer["header"]["revision"])
        self.last_id = id

    def _events_to_table(self) -> None:
        taken: list[Any] = []
        values: dict[str, tuple[bytes | None, int]] = {}
        for event in self.events[:_MOST_ROWS]:
            pair = event["kv"]
            name = b64decode(pair["key"]).decode()
            if name in values:
                break
            taken.append(pair)
            if int(pair["mod_revision"]) > self.overwritten.get(name, 0):
                lifetime = 3600 if "lease" in pair else 0  # only Events have one
                values[name] = (b64decode(pair["value"]) if "value" in pair else None, lifetime)
        if values:
            sql = _APPEND.format(", ".join(f"({place}, ?, ?, ?)" for place in range(len(values))))
            params = [field for name, fields in values.items() for field in (name, *fields)]
            if not self.session.run(sql, [*params, self.last_id]).rows_affected:
                return  # the rows of others go to etcd first
            self.last_id += len(values)
        if taken:
            self.last_revision = int(taken[-1]["mod_revision"])
            del self.events[: len(taken)]


@contextmanager
def bridge(url: str, addresses: list[str], paused: Pause) -> Iterator[Callable[[], None]]:
    """Join an empty etcd to a new table. Yields what waits until the table has all that Kubernetes has written."""
    with Session(addresses, "k8s", create=True) as session, ThreadPoolExecutor() as threads:
        joined = _Bridge(url, session, paused)
        with closing(HTTPConnection(joined.address)) as watch:
            watch.connect()
            jobs = [threads.submit(joined.listen, watch), threads.submit(joined.carry)]

            def catch_up() -> None:
                revision = int(joined.ask_etcd("kv/range", key=_EVERYTHING["key"])["header"]["revision"])
                while joined.last_revision < revision:
                    for job in jobs:
                        assert not job.done(), f"the bridge has ended: {job.exception()!r}"
                    time.sleep(0.02)

            try:
                yield catch_up
            finally:
                joined.stop.set()
                watch.sock.shutdown(SHUT_RDWR)
                jobs[1].result()
