"""PEP 249's own test suite, and why some of it does not apply."""

import dbapi20
import pytest

from dqshell import driver
from dqshell.driver.pep249.connection import DatabaseConnection
from dqshell.sandbox.local import Sandbox

NOT_APPLICABLE = {
    "test_nextset": "a statement has one result, so cursors have no nextset()",
    "test_setoutputsize": "for drivers in which it does something",
    "test_description": "in SQLite, values have types, and columns have none: the type is None, as in sqlite3",
    "test_non_idempotent_close": "closing again does nothing, as in sqlite3",
}


class TestCompliance(dbapi20.DatabaseAPI20Test):
    driver = driver

    @pytest.fixture(autouse=True)
    def _place(self, cluster: Sandbox, database: str) -> None:
        self.connect_args = (cluster.addresses, database)
        self.connect_kw_args = {"create": True}

    def _connect(self) -> DatabaseConnection:
        connection = super()._connect()
        self.addCleanup(connection.close)
        return connection

    def tearDown(self) -> None:
        """Nothing is left to remove: each test has a database of its own."""


for _name, _reason in NOT_APPLICABLE.items():
    setattr(TestCompliance, _name, pytest.mark.skip(_reason)(getattr(TestCompliance, _name)))
