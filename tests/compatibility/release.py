"""The last release, the tests of its manual, and the examples that today's program has changed on purpose."""

from typing import NamedTuple

RELEASE = "9bc902fd"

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


# The examples that a deliberate break has changed. `after` follows the step in the changelog's "Upgrading", so the
# replay also shows that this step works. For example:
#
#     Change("docs/guides/data.md", "import library books.csv", "import library books.csv --yes", "It asks first."),
#
# A test finds its block by some words in it. If you replace those words, keep them in a comment of the example.
CHANGES = [
    Change(
        "README.md",
        "to 127.0.0.1:9002, then to 127.0.0.1:9003, to\n"
        "check that the other voters can commit. Open transactions may be rolled back.",
        "to 127.0.0.1:9002. ...",
        "The quorum check no longer moves the leadership.",
    ),
    Change("README.md", "and follows the leader, so", "and has caught up, so", "`undrain` always checks that."),
    Change(
        "docs/guides/operations.md",
        "1. check that ... can commit without 127.0.0.1:9001: move the leadership to ...\n2. remove",
        "first, a roll call ...\n1. remove",
        "The quorum check is no longer a step.",
    ),
    Change(
        "docs/guides/operations.md",
        "0 more failures\n...\n",
        "0 more failures\n",
        "The quorum check no longer moves the leadership, so it rolls back no transaction.",
    ),
    Change(
        "docs/guides/tutorial.md",
        "not committed yet (0.2 ms, 127.0.0.1:9001)",
        "not committed yet (0.2 ms, 127.0.0.1:9001)... write lock held for ... s",
        "The prompt shows the write lock.",
    ),
    Change(
        "docs/guides/scripts.md",
        '; dqshell sandbox pause 3\n$ dqshell demo "INSERT',
        '\n$ dqshell demo ".shell dqshell sandbox pause 3" "INSERT',
        "This is no break. On a busy machine, the leader steps down before a new dqshell has started, in any version.",
    ),
    Change(
        "docs/guides/recovery.md",
        "left out: 127.0.0.1:9002, 127.0.0.1:9003\nperhaps lost: the last changes may be missing,",
        "no longer members: 127.0.0.1:9002, 127.0.0.1:9003\nperhaps lost: the last committed changes,",
        "Only the wording differs.",
    ),
    Change(
        "docs/guides/monitoring.md",
        "hint: Run `dqshell health` on that node's machine to see why. Remove the node",
        "hint: To see why, run on that node's machine:\n  dqshell health\nRemove the node",
        "Only the wording differs.",
    ),
]

# The tests that no such change can mend, each with the reason. They must fail. Name them as pytest does.
BROKEN: dict[str, str] = {}
