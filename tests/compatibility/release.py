"""The last release, the tests of its manual, and the examples that today's program has changed on purpose."""

from typing import NamedTuple

RELEASE = "bd9fe50f"

# The tests of that release which run examples of its manual, and need no separate hosts.
TESTS = [
    "tests/test_readme.py::test_every_console_block_shows_what_happens",
    "tests/test_readme.py::test_examples_of_the_library_run",
    "tests/test_readme.py::test_the_python_of_the_readme_runs",
    "tests/guides/test_elections.py::test_the_state_before_a_mistake_is_shown_and_the_mistake_undone",
    "tests/guides/test_elections.py::test_the_state_before_a_mistake_is_restored_from_an_archive",
    "tests/guides/test_examples.py",
    "tests/guides/test_recipes.py",
    "tests/cluster/test_reboot_recipes.py::test_the_unit_hands_over_only_on_the_machine_that_leads",
    "tests/cluster/test_reboot_recipes.py::test_machines_that_ask_together_reboot_one_at_a_time",
]

# A screen does not show exit codes. So these patterns have those of each page's console blocks, in their order, and
# without the zeros. On the other pages, every command succeeds.
EXIT_CODES = {
    "docs/guides/monitoring.md": "6",
    "docs/guides/recovery.md": "[36] 1",  # `health` gives 6 until the leader steps down, and then 3
    "docs/guides/scripts.md": "5",
}


class Change(NamedTuple):
    """A text that is replaced in a page of the release's manual before the replay. The page must have it once."""

    page: str
    before: str
    after: str
    reason: str


# The examples that a deliberate break has changed. `after` follows the step in docs/guides/upgrading.md, so the
# replay also shows that this step works. For example:
#
#     Change("docs/guides/data.md", "import library books.csv", "import library books.csv --yes", "It asks first."),
#
# A test finds its block by some words in it. If you replace those words, keep them in a comment of the example.
CHANGES: list[Change] = [
    Change(
        "docs/guides/monitoring.md",
        "problem: 127.0.0.1:9003 does not answer",
        "leader: 127.0.0.1:9001\nproblem: 127.0.0.1:9003 does not answer",
        "A degraded `health` names the leader.",
    ),
]

# The tests that no such change can mend, each with the reason. They must fail. Name them as pytest does.
BROKEN: dict[str, str] = {}
