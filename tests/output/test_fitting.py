"""However narrow the terminal is, each value stays with its row."""

from __future__ import annotations

from dqshell.output.fitting import fitted

ROWS = [
    ("node", "error", "weight", "role"),
    ("n1", "", "", "voter"),
    ("n2", "the connection was refused twice", "", "spare"),
]


def test_the_frame_and_the_empty_columns_go_first():
    assert list(fitted(ROWS, 46))[2] == "n2    the connection was refused twice  spare"


def test_then_the_widest_column_comes_last_and_wraps():
    assert list(fitted(ROWS, 45)) == [
        "node  role   error",
        "n1    voter",
        "n2    spare  the connection was refused",
        "             twice",
    ]


def test_at_last_each_value_gets_a_line():
    assert list(fitted(ROWS, 30)) == [
        "node  n1",
        "role  voter",
        "",
        "node   n2",
        "error  the connection was",
        "       refused twice",
        "role   spare",
    ]
