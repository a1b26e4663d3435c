"""The tables that the actors work on."""

from __future__ import annotations

from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox
from tests.driver.workload import DATABASE

from .actors import FIXED


def create_tables(cluster: Sandbox, padding: int) -> None:
    """`padding`: random bytes in each row of the table `fixed`."""
    with Session(cluster.addresses, DATABASE, create=True) as session:
        session.run("CREATE TABLE t (n INTEGER)")
        session.run("CREATE TABLE marker (at)")
        session.run("INSERT INTO marker VALUES (0)")
        session.run("CREATE TABLE fixed (i INTEGER PRIMARY KEY, data TEXT)")
        many = f"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {FIXED})"
        session.run(f"{many} INSERT INTO fixed SELECT i, hex(randomblob({padding})) FROM n")
