"""What goes to a terminal by another way than standard output cannot steer it either."""

import os
import select

import pytest

from dqshell.sandbox.local import Sandbox
from tests.cli.program import within

SQL = "SELECT char(27) || '[31m' || char(8238) || 'x' || char(8207) AS a"


@pytest.mark.parametrize(
    "words",
    [
        ["export", "DB", "--query", SQL, "-o", "TTY"],
        ["DB", ".once TTY", SQL],
        ["DB", ".output TTY", SQL],
        ["DB", ".output TTY", ".print \x1b[31m\u202ex\u200f"],
    ],
    ids=lambda words: words[-2],
)
def test_a_terminal_is_one_by_any_name(words: list[str], cluster: Sandbox, database: str) -> None:
    within("-s", cluster.addresses[0], database, "CREATE TABLE t (a)")
    master, slave = os.openpty()
    try:
        name = os.ttyname(slave)
        done = within(
            "-s", cluster.addresses[0], *[word.replace("TTY", name).replace("DB", database) for word in words]
        )
        assert (done.code, done.stdout) == (0, "")
        assert select.select([master], [], [], 5)[0]
        assert "\\x1b[31m\\u202ex\\u200f" in os.read(master, 4096).decode()
    finally:
        os.close(master)
        os.close(slave)
