"""The log can go into a public ticket."""

import logging

import pytest

from dqshell.driver import Session
from dqshell.errors import Error
from dqshell.sandbox.local import Sandbox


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
