"""docs/reference/messages.md quotes messages as the program has them. Other tests look for Facts in them."""

import re
from pathlib import Path

import pytest

from tests.facts import Facts

ROOT = Path(__file__).parent.parent
ROWS = re.findall(r"^\| (`.*?) \| ", (ROOT / "docs/reference/messages.md").read_text("utf-8"), re.MULTILINE)
OF_SQLITE = {"database is locked"}


@pytest.fixture(scope="module")
def source() -> str:
    """The code, with the pieces of each text joined, and `...` for what is put in."""
    text = "\n".join(path.read_text("utf-8") for path in (ROOT / "dqshell").rglob("*.py"))
    return re.sub(r"\{[^{}]*\}", "...", re.sub(r'"\n\s*f?"', "", text))


@pytest.mark.parametrize("message", [each for row in ROWS for each in re.findall("`(.*?)`", row)])
def test_each_message_is_one_of_the_program(message: str, source: str) -> None:
    assert message in OF_SQLITE or message.removesuffix(" ...") in source


def test_there_are_messages() -> None:
    assert len(ROWS) > 10


def test_a_fact_is_a_word_of_its_own_that_is_not_denied() -> None:
    said = "error: 12 rows of 'a' were not applied (node n1.invalid:9001)"
    assert said == Facts("not applied", 12, "n1.invalid:9001", "'a'")
    for wrong in "applied", 2, "n1.invalid:900", "b":
        assert said != Facts("error", wrong)
