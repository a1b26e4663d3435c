"""The check against released versions overlooks new words, and nothing else."""

from __future__ import annotations

import ast
import shutil
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.compatibility import check, manual
from tests.compatibility.differences import RELEASES, Difference
from tests.compatibility.rewriting import rewrite
from tests.compatibility.selection import marked_as_timing, select, select_examples, unchanged_files
from tests.compatibility.wording import Wording

SOURCE = ["error: ", "there is no table ", " leads already", "line "]


@pytest.mark.parametrize(
    ("assertion", "stdout", "stderr", "holds"),
    [
        ("done.stderr == 'error: there is no table books'", "", "error: books was not found", True),
        ("done.stderr == 'error: there is no table books'", "", "error: a table was not found", False),
        ("'line 3' in done.stderr", "", "error: in the statement at 4", False),
        ("'line 3' in done.stderr", "", "error: db.invalid:9003 refused it", False),
        ("'line 1' in done.stderr", "", "error: 127.0.0.1 refused it", False),
        ("'there is no table 1.' in done.stderr", "", "error: none is in version 1.10.0", True),
        ("'db.invalid:9003 leads already' in done.stderr", "", "notice: the leader is db.invalid:9003.", True),
        ("'there is no table' in done.stderr", "", "", False),
        ("done.stderr == ''", "", "notice: something", False),
        ("'no table' not in done.stderr", "", "error: no table", False),
        ("done.stderr.count('error') == 2", "", "error: both", True),
        ("(done.code, done.stderr) == (1, 'error: line 3')", "", "failed at 3", True),
        ("(done.code, done.stderr) == (7, 'error: line 3')", "", "failed at 3", False),
        ("done.stdout == 'node1 leads already'", "node1 is the leader", "", True),
        ("done.stdout == 'node1 leads already'", "node2 is the leader", "", False),
        ("done.stdout == '1|two words'", "1|two words|", "", False),
        ("done.stdout.split() == ['1', '2']", "2 1", "", False),
        ("dict.fromkeys(done.stdout.split()) == {'id': None}", "id new", "", True),
        ("dict.fromkeys(done.stdout.split()) == {'id': None}", "new id", "", False),
    ],
)
def test_only_the_words_of_messages_may_differ(
    assertion: str, stdout: str, stderr: str, holds: bool, tmp_path: Path
) -> None:
    wording = Wording(SOURCE)
    wording.messages.append(stderr)
    statement = ast.parse(rewritten(f"assert {assertion}", tmp_path).read_text()).body[-1]
    assert isinstance(statement, ast.Assert)
    names = {"_today": wording, "done": SimpleNamespace(code=1, stdout=stdout, stderr=stderr)}
    assert bool(eval(ast.unparse(statement.test), names)) == holds


def rewritten(text: str, tree: Path) -> Path:
    """A file with tests of the library, in a release that has the private module driver.state."""
    file = tree / "tests" / "driver" / "test_it.py"
    for path, content in {file: text, tree / "dqshell" / "driver" / "state.py": ""}.items():
        path.parent.mkdir(parents=True)
        path.write_text(content)
    rewrite(tree, Wording(SOURCE))
    return file


def test_tests_of_private_parts_are_left_out(tmp_path: Path) -> None:
    text = """
from dqshell.driver import Session, state
def peek(): return state.read()
def test_public(): Session().run()
def test_private_module(): Session().run(peek())
def test_private_attribute(): Session()._link.close()
def test_replaced(monkeypatch): monkeypatch.setattr(Session, "run", None)
"""
    imports = rewritten(text, tmp_path).read_text().splitlines()[:2]
    assert imports == ["from dqshell.driver import Session", "from released.driver import state"]
    assert select(tmp_path) == ["tests/driver/test_it.py::test_public"]


@pytest.mark.parametrize("way", ["within", "dqshell", "Running"])
def test_each_of_todays_ways_to_run_the_program_will_be_selected(way: str, tmp_path: Path) -> None:
    """A helper that seems to replace a part of the program would take most tests out of the check, in silence."""
    folder = tmp_path / "tests/cli"
    folder.mkdir(parents=True)
    shutil.copy(check.ROOT / "tests/cli/program.py", folder)
    (folder / "test_it.py").write_text(f"from tests.cli.program import {way}\ndef test_it(): {way}('nodes')")
    (tmp_path / "dqshell").mkdir()
    rewrite(tmp_path, Wording(SOURCE))
    assert select(tmp_path) == ["tests/cli/test_it.py::test_it"]


def test_a_fixture_of_a_neighbour_that_replaces_a_part_of_the_program_counts(tmp_path: Path) -> None:
    text = """
from tests.cli.program import within
from tests.driver import test_other
patched = test_other.patched
def test_patched(patched): within()
def test_plain(): within()
"""
    neighbour = rewritten(text, tmp_path).with_name("test_other.py")
    neighbour.write_text("def patched(monkeypatch): monkeypatch.setattr(restore, 'LARGEST', 0)")
    assert select(tmp_path) == ["tests/driver/test_it.py::test_plain"]


def test_tests_of_timing_are_found_by_their_mark(tmp_path: Path) -> None:
    (tmp_path / "tests").mkdir()
    (tmp_path / "tests/test_it.py").write_text("@pytest.mark.timing\ndef test_election(): ...\ndef test_other(): ...")
    assert marked_as_timing(tmp_path) == {"tests/test_it.py::test_election"}


def test_the_list_must_have_each_difference_and_no_other(monkeypatch: pytest.MonkeyPatch) -> None:
    newest, listed, older, *_ = RELEASES
    monkeypatch.setattr(check, "DIFFERENCES", [Difference("It was wrong.", {listed: "test_it"})])
    failed = {"tests/test_file.py::test_it[1]"}
    assert check.judge(listed, failed, is_complete=True) == check.judge(older, failed, is_complete=True) == []
    (unlisted,) = check.judge(newest, failed, is_complete=True)
    assert "test_it[1] fails" in unlisted
    (needless,) = check.judge(listed, set(), is_complete=True)
    assert "test_it does not fail" in needless


def test_without_the_history_nothing_is_checked(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(check, "ROOT", tmp_path)
    with pytest.raises(SystemExit, match="git fetch --unshallow"):
        check.main(["newest"])


def test_without_a_network_namespace_no_test_of_a_release_runs(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("socket.if_nameindex", lambda: [(1, "lo"), (2, "eth0")])
    monkeypatch.setattr(check, "find_release", lambda _: RELEASES[0])
    monkeypatch.setattr(check, "find_differences", pytest.fail)
    with pytest.raises(SystemExit, match="network namespace"):
        check.main(["newest"])


def test_only_files_that_are_still_the_same_are_left_to_todays_suite(tmp_path: Path) -> None:
    release = {"same": "a", "changed": "a", "deleted": "a", "readme": "a"}
    today = {"same": "a", "changed": "b", "readme": "a"}
    release |= {"marked": "def f(): pass", "skipped": "def f(): pass", "public": "from dqshell.driver import a"}
    today |= {"marked": "@pytest.mark.slow\ndef f(): pass", "skipped": "@pytest.mark.skip\ndef f(): pass"}
    today |= {"public": "from dqshell.driver.moved import a"}
    for tree, files in ("release", release), ("today", today):
        (tmp_path / tree / "tests").mkdir(parents=True)
        for name, text in files.items():
            (tmp_path / tree / "tests" / f"test_{name}.py").write_text(text)
    assert unchanged_files(tmp_path / "release", tmp_path / "today") == {"tests/test_same.py", "tests/test_marked.py"}


def test_the_tests_that_take_blocks_from_todays_manual_will_be_selected(tmp_path: Path) -> None:
    for name in "tests/test_readme.py", "tests/guides/test_elections.py", "tests/hosts/pages.py":
        (tmp_path / name).parent.mkdir(exist_ok=True)
        shutil.copy(check.ROOT / name, tmp_path / name)
    selected = {test.partition("::")[2] for test in select_examples(tmp_path)}
    assert "test_the_index_lists_every_page" not in selected
    assert selected >= {
        "test_every_console_block_shows_what_happens",
        "test_examples_of_the_library_run",
        "test_the_state_before_a_mistake_is_restored_from_an_archive",
    }


@pytest.mark.parametrize(
    ("message", "result", "holds"),
    [
        ("node1 is the leader", "2", True),
        ("node2 is the leader", "2", False),
        ("node1 leads already", "12", False),
        ("node1 leads already", "2\n3", False),
    ],
)
def test_only_the_prose_of_a_console_block_may_differ(message: str, result: str, holds: bool) -> None:
    block = "$ transfer node1\n{}\n$ count\n{}"
    example = block.format("node1 leads already", "2")
    assert manual.shows_each_output(block.format(message, result), example, Wording(SOURCE), str.__eq__) == holds


def test_the_exit_codes_of_a_console_block_are_those_of_the_release() -> None:
    released = {test: {"runs": [["6", "health -s a.invalid:9001"]]} for test in ("same", "other")}
    today = {test: {"runs": [[code, "health -s a.invalid:9011"]]} for test, code in [("same", "6"), ("other", "0")]}
    assert list(manual.other_exit_codes(released, today)) == ["other"]


def test_a_block_counts_only_if_all_its_lines_were_typed(tmp_path: Path) -> None:
    (tmp_path / "README.md").write_text("```sh\none\n```\n```sh\ntwo\nthree\n```\n")
    assert manual.count_blocks(tmp_path, {"test": {"examples": ["one\n", "two"]}}) == (
        {"sh": 1},
        ["README.md:4: three"],
    )
