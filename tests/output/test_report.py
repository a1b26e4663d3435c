"""Errors are explained to a person, and to a program."""

import json
import re

import pytest

from dqshell.errors import Busy, Error, InterfaceError, NoLeader, ProgrammingError, TransactionLost
from dqshell.errors.classes import ConnectionLost, NotLeader
from dqshell.output.error_text import InputPlace, explain, explain_as_json, shortened


def searched(message: str, statement: str, report: list[str]) -> NoLeader:
    error = NoLeader(message, report)
    error.statement = statement
    return error


@pytest.mark.parametrize(
    ("error", "lines"),
    [
        (InterfaceError("bad"), ["error: bad"]),
        (
            ProgrammingError("no such table: t", code=1, node="n1.invalid:1", statement="SELECT * FROM t"),
            ["error: no such table: t (code 1)"],
        ),
        (
            Busy("database is locked", code=5, statement="INSERT"),
            ["error: database is locked (code 5); not applied", f"hint: {Busy('').advice}"],
        ),
        (
            NotLeader("gone", code=10250, node="n1.invalid:1", statement="INSERT\n  INTO t VALUES (1)"),
            [
                "error: gone (code 10250, node n1.invalid:1); not applied",
                "  INSERT INTO t VALUES (1)",
                f"hint: {NotLeader.default_advice}",
            ],
        ),
        (
            ConnectionLost("reset", node="n1.invalid:1", statement="COMMIT"),
            ["error: reset (node n1.invalid:1); outcome UNKNOWN", "  COMMIT", f"hint: {ConnectionLost('').advice}"],
        ),
        (
            TransactionLost("lost", statement="COMMIT", advice="Begin again."),
            ["error: lost; not applied", "  COMMIT", "hint: Begin again."],
        ),
        (
            searched("nobody", "SELECT 1", ["n1.invalid:1: refused", "n2.invalid:1: silent"]),
            ["error: nobody; no result was received", "  n1.invalid:1: refused", "  n2.invalid:1: silent"],
        ),
    ],
)
def test_an_error_says_what_happened_where_what_became_of_it_and_what_to_do(error: Error, lines: list[str]) -> None:
    assert explain(error) == lines
    assert explain(error, InputPlace("", 3, 1))[0] == lines[0].replace("error: ", "error: line 3: ")


def test_a_long_statement_is_shortened_to_one_line() -> None:
    assert shortened("SELECT\n\t1") == "SELECT 1"
    assert len(shortened("x" * 5000)) == 100
    assert shortened("x" * 5000).endswith("...")


def test_in_a_script_the_file_the_line_and_the_statement_are_told() -> None:
    error = ProgrammingError("no such table: t", code=1, statement="SELECT *\nFROM t")
    assert explain(error, InputPlace("a.sql", 7, 3)) == [
        "error: a.sql: line 7: no such table: t (code 1)",
        "  SELECT * FROM t",
    ]


def test_how_to_resume_depends_on_the_outcome() -> None:
    place = InputPlace("", 9, 5, resume=3)
    where = re.compile(r"--resume-from (\d(?:` if the statement was applied)?)")
    assert where.findall(explain(TransactionLost("lost", statement="COMMIT"), place)[-1]) == ["3"]
    assert where.findall(explain(ConnectionLost("lost", statement="COMMIT"), place)[-1]) == [
        "6` if the statement was applied",
        "3",
    ]


def test_a_program_gets_the_same_keys_always() -> None:
    place = InputPlace("a.sql", 7, 3, resume=2)
    error = NotLeader("gone", code=10250, node="n1.invalid:1", statement="INSERT INTO t VALUES ('\u00e9')")
    found = json.loads(explain_as_json(error, place))
    assert found == {
        "level": "error",
        "message": "gone",
        "outcome": "not applied",
        "code": 10250,
        "exit_code": 4,
        "node": "n1.invalid:1",
        "file": "a.sql",
        "line": 7,
        "statement": 3,
        "sql": "INSERT INTO t VALUES ('\u00e9')",
        "resume_from": 2,
        "advice": NotLeader.default_advice,
        "report": [],
        "may_still_arrive": False,
        "last_committed": None,
    }
    bare = json.loads(explain_as_json(NoLeader("nobody", ["a: refused"])))
    assert bare.keys() == found.keys()
    assert (bare["file"], bare["sql"], bare["report"]) == (None, None, ["a: refused"])
    assert json.loads(explain_as_json(ConnectionLost("lost")))["outcome"] == "unknown"


def test_blobs_are_left_out_of_what_is_quoted() -> None:
    assert shortened(f"INSERT INTO t VALUES (x'{'0' * 90000}', 'text')") == "INSERT INTO t VALUES (x'...', 'text')"
    assert shortened("INSERT INTO t VALUES (x'00ff')") == "INSERT INTO t VALUES (x'00ff')"
