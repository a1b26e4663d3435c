"""Every code in words."""

import pytest

from dqshell.errors.facts import EXIT_CODE_MEANINGS
from dqshell.errors.server_codes import known_codes
from tests.cli.program import dqshell, within


@pytest.mark.slow
def test_an_exit_code_and_a_code_of_a_server_with_the_same_number_are_both_explained() -> None:
    done = dqshell("errors", "5")
    assert done.code == 0
    assert done.stdout.startswith(f"exit code 5: {EXIT_CODE_MEANINGS[5]}\n\ncode 5 from a server (SQLITE_BUSY):\n")  # type: ignore[index]
    assert "--busy-timeout" in done.stdout


@pytest.mark.parametrize(
    ("code", "condition", "outcome"),
    [
        ("10506", "", "statement: unknown; exit code 5; class LeadershipLost"),
        ("10250", "", "statement: not applied; exit code 4; class NotLeader"),
        (
            "7",
            ', with a text like "no more rows available"',
            "statement: not applied; exit code 4; class LeadershipMoving",
        ),
        (
            "5",
            ", in answer to a change of the membership",
            "statement: not applied; exit code 1; class MembershipChanging",
        ),
        ("2067", "", "statement: not applied; exit code 1; class IntegrityError"),
    ],
)
def test_what_became_of_the_statement_is_said(code: str, condition: str, outcome: str) -> None:
    paragraphs = within("errors", code).stdout.split("\n\n")
    [paragraph] = [text for text in paragraphs if f"){condition}:\n" in text]
    assert outcome in paragraph


def test_the_list_has_every_code() -> None:
    lines = within("errors").stdout.splitlines()
    listed = [int(line.split()[0]) for line in lines if line.startswith("  ")]
    assert listed == [*EXIT_CODE_MEANINGS, 141, *known_codes()]


@pytest.mark.parametrize("code", ["abc", "-1", "99999999", "125"])
def test_what_is_no_code_is_bad_usage(code: str) -> None:
    done = within("errors", "--", code)
    assert (done.code, done.stdout) == (2, "")
    assert code in done.first
