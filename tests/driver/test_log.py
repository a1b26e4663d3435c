"""The log can go into a public ticket."""

import logging
import subprocess
import sys

import pytest

from dqshell.driver import Session
from dqshell.errors import Error
from dqshell.sandbox.local import Sandbox
from tests.limits import LIMIT


@pytest.mark.parametrize("exactly_once", [False, True])
def test_the_log_has_no_sql_and_no_text_of_the_server(
    cluster: Sandbox, database: str, caplog: pytest.LogCaptureFixture, exactly_once: bool
) -> None:
    caplog.set_level(logging.DEBUG, "dqshell")
    with Session(cluster.addresses, database, create=True, exactly_once=exactly_once) as session:
        session.run("CREATE TABLE secret (a UNIQUE)")
        session.run("INSERT INTO secret VALUES (?)", ["secret"])
        for sql in "INSERT INTO secret VALUES ('secret')", "secret", "SELECT json_extract('{}', 'secret')":
            with pytest.raises(Error, match="secret"):
                session.run(sql)
    assert "IntegrityError" in caplog.text
    assert "secret" not in caplog.text.lower()


LATE_CONFIGURATION = """
import sys
from dqshell.driver import Connection

Connection.connect(sys.argv[1], 10).close()
assert "logging" not in sys.modules

import logging

logging.basicConfig(level=logging.DEBUG, format="%(name)s %(filename)s %(message)s", stream=sys.stdout)
Connection.connect(sys.argv[1], 10).close()
"""


def test_a_program_that_imports_logging_after_the_driver_gets_the_later_records(cluster: Sandbox) -> None:
    address = cluster.addresses[0]
    words = [sys.executable, "-c", LATE_CONFIGURATION, address]
    output = subprocess.run(words, check=True, capture_output=True, text=True, timeout=LIMIT).stdout
    assert output.splitlines() == [f"dqshell.driver.transport.dial dial.py connected to {address}"]
