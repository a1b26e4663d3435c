"""Run by either program with SERVERS and DATABASE: print, as JSON, the public names of the library's objects.

Many attributes exist only on instances. So this also looks at objects that a program gets from a real cluster.
"""

from __future__ import annotations

import inspect
import json
import sys
from collections.abc import Iterator
from contextlib import closing
from typing import Any

from dqshell import driver, errors
from dqshell.driver import transport


def public(value: object) -> list[str]:
    """This includes special methods, such as those for `with` and `for`."""
    special = "__enter__", "__exit__", "__iter__", "__next__", "__len__", "__getitem__", "__call__"
    return [name for name in dir(value) if not name.startswith("_") or name in special]


def classes() -> Iterator[tuple[str, Any]]:
    for module in driver, transport, errors:
        for name in getattr(module, "__all__", public(module)):
            value = getattr(module, name)
            if inspect.isclass(value) and value.__module__.startswith("dqshell."):
                yield name, value


def instances(servers: list[str], database: str) -> Iterator[tuple[str, object]]:
    for name, kind in classes():
        if kind.__init__ is errors.Error.__init__:
            yield name, kind("it failed")
    yield "Limits", driver.Limits()
    yield "Listener", driver.Listener()
    yield "Network", driver.Network()
    yield "Search", driver.Search(servers)
    if hasattr(transport, "Via"):
        yield "Via", transport.Via()
    yield "Tls", transport.Tls(cert="a.crt", key="a.key")
    with driver.Session(servers, database) as session:
        yield "Result", session.run("SELECT 1")
        yield "Session", session
        yield "Session.transaction", session.transaction
        with driver.Connection.connect(str(session.node)) as node:
            node.open(database)
            yield "Connection", node
            yield "Server", node.leader()
            yield "ServerInfo", node.cluster()[0]
            yield "Metadata", node.describe()
            yield "Rows", node.query("SELECT 1")
    if hasattr(driver, "connect"):
        with closing(driver.connect(servers, database)) as connection:
            yield "DatabaseConnection", connection
            yield "Cursor", connection.execute("SELECT 1")


def main() -> None:
    servers, database = sys.argv[1:]
    objects = [*classes(), *instances(servers.split(","), database)]
    json.dump(sorted({f"{owner}.{name}" for owner, value in objects for name in public(value)}), sys.stdout)


if __name__ == "__main__":
    main()
