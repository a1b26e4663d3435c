"""Input that is already waiting, when a question, a pager, a failure or Ctrl-C comes."""

import shlex
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox
from tests.cli.program import command, surroundings
from tests.facts import Facts
from tests.repl.terminal import CTRL_C, CTRL_D, ENTER, Terminal
from tests.screen import Screen

pytestmark = pytest.mark.slow

CTRL_P, CTRL_Z = "\x10", "\x1a"
MANY = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT 999) SELECT n FROM c;"
both_terminals = pytest.mark.parametrize("kind", ["xterm", "dumb"])


@pytest.fixture
def rows(cluster: Sandbox, database: str) -> Iterator[Callable[[], list[object]]]:
    """The values in the table `t`, which are 1 and 2 at first."""
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (a)")
        session.run("INSERT INTO t VALUES (1), (2)")
        yield lambda: [a for (a,) in session.run("SELECT a FROM t").fetchall()]


@pytest.fixture
def kind() -> str:
    return "xterm"


@pytest.fixture
def prompt(kind: str, rows: object, cluster: Sandbox, database: str, tmp_path: Path) -> Iterator[Terminal]:
    # It stands for a pager and an editor, which take all keys that are waiting.
    thief = tmp_path / "thief"
    thief.write_text("#!/bin/sh\ntimeout --foreground 0.3 cat </dev/tty >>stolen\necho 'thief has run'\n")
    thief.chmod(0o755)
    arguments = ("-s", cluster.addresses[0], database, "-f", "list")
    with Terminal(*arguments, home=tmp_path, TERM=kind, PAGER=str(thief), VISUAL=str(thief)) as terminal:
        terminal.prompt()
        yield terminal


@both_terminals
def test_a_program_may_answer_in_advance(prompt, rows):
    first, second = "DELETE FROM t;\ny\nINSERT INTO t VALUES (3);\n", "UPDATE t SET a = a + 1;\nYES\n"
    prompt.type(f"{first}{second}DELETE FROM t WHERE a = 0;\ny\nBEGIN;\nINSERT INTO t VALUES (5);\n.quit\nc\n")
    assert prompt.wait_for_end() == 0
    assert rows() == [4, 5]


def test_an_answer_may_follow_all_the_lines_that_are_being_run(prompt, rows):
    with prompt.busy(then="DELETE FROM t;\nINSERT INTO t VALUES (3);\n.quit\n"):
        prompt.type("y\n")
    assert (prompt.wait_for_end(), rows()) == (0, [3])


def test_no_answer_is_taken_from_behind_a_blank_line(prompt, rows):
    prompt.type("DELETE FROM t;\n\ny\n")
    prompt.wait_for(lambda: prompt.lines[-1].endswith("[y/N]"), "the question")
    assert rows() == [1, 2]


def test_an_unmarked_paste_keeps_a_form_feed_and_a_colour(prompt, rows):
    text = "a\x0cb\x1b[31mc"
    prompt.type(f"INSERT INTO t VALUES ('{text}');\n.quit\n")
    assert (prompt.wait_for_end(), rows()) == (0, [1, 2, text])


def test_a_line_of_an_unfinished_statement_is_no_answer(prompt, rows):
    with prompt.busy(then="DELETE FROM t;\nSELECT 1 AS\n"):
        prompt.type("y\n")
    prompt.wait_for(lambda: prompt.lines[-1].endswith("[y/N]"), "the question")
    assert rows() == [1, 2]


@both_terminals
def test_other_lines_wait_behind_a_question(prompt, rows):
    with prompt.busy():
        prompt.type("DELETE FROM t;\n\nINSERT INTO t SELECT 3 AS\ny\n;\n")
    prompt.expect("Go on? [y/N]")
    assert rows() == [1, 2]
    prompt.type("y\n.quit\n")
    assert (prompt.wait_for_end(), rows()) == (0, [3])


@pytest.mark.parametrize("way_out", ["n\r", "\r", "yes please\r", CTRL_C, CTRL_D])
def test_the_rest_is_counted_and_can_be_recalled(way_out, prompt, rows):
    prompt.type(".bail off\rDELETE FROM t;\rINSERT INTO t\rVALUES (3); INSERT INTO t VALUES (4);\r-- the end\r")
    prompt.expect("Go on? [y/N]")
    prompt.type(way_out)
    prompt.expect(f"{3 if 'please' in way_out else 2} later statements were not run")
    prompt.prompt()
    assert rows() == [1, 2]
    prompt.type(CTRL_P)
    prompt.wait_for(lambda: prompt.text.count("VALUES (4)") == 1, "the rest")
    if "please" not in way_out:
        prompt.type(f"{ENTER}.quit{ENTER}")
        assert (prompt.wait_for_end(), rows()) == (0, [1, 2, 3, 4])


@both_terminals
@pytest.mark.parametrize("end", [".quit\n", CTRL_D])
def test_a_program_can_still_leave_behind_a_failure(end, prompt, rows):
    with prompt.busy():
        prompt.type(f"SELECT x;\nINSERT INTO t VALUES (3);\n  SELECT 'secret';\n{end}")
    assert (prompt.wait_for_end(), rows()) == (1, [1, 2])
    assert prompt.text == Facts("2 later statements were not run")
    history = prompt.home / "dqshell/history"
    assert not history.exists() or "secret" not in history.read_text()


FAILING = "BEGIN;\nINSERT INTO t VALUES (3);\nSELECT x;\nCOMMIT;\n"


@pytest.fixture
def starting(kind: str, rows: object, cluster: Sandbox, database: str, tmp_path: Path) -> Iterator[Terminal]:
    """It has shown no prompt yet, as when `ssh -tt` sends a script."""
    with Terminal("-s", cluster.addresses[0], database, home=tmp_path, TERM=kind) as terminal:
        yield terminal


@pytest.mark.parametrize("end", ["-- done\n.exit 0\n-- bye\n", "\\q\nexit\n", ".quit\nc\n", f"{CTRL_D}\n"])
def test_leaving_behind_dropped_statements_rolls_back(end, prompt, rows):
    prompt.type(FAILING + end)
    assert (prompt.wait_for_end(), rows(), prompt.text) == (1, [1, 2], Facts("1 later statement", "rolled back"))


@both_terminals
@pytest.mark.parametrize(
    ("script", "code", "left"),
    [
        ("SELECT x;\nINSERT INTO t VALUES (3);\n.exit 0\n", 1, [1, 2]),
        ("SELECT x;\nINSERT INTO t VALUES (3);\n.exit 9\n", 9, [1, 2]),
        ("BEGIN;\nINSERT INTO t VALUES (3);\nCOMMIT x;\n.quit\n", 1, [1, 2]),
        ("BEGIN;\nINSERT INTO t VALUES (3);\nDROP TABLE t;\nCOMMIT;\n.quit\n", 1, [1, 2]),
        ("BEGIN;\nDELETE FROM t;\ny\nCOMMIT;\n.quit\n", 0, []),
        (f".bail off\n{FAILING}.quit\n", 0, [1, 2, 3]),
    ],
)
def test_a_script_that_is_fed_ends_with_a_true_exit_code(script, code, left, starting, rows):
    starting.type(script)
    assert (starting.wait_for_end(), rows()) == (code, left)


@both_terminals
def test_the_end_of_such_a_script_may_come_late(starting, rows):
    starting.type(FAILING)
    starting.expect("1 later statement")
    starting.type(CTRL_D)
    assert (starting.wait_for_end(), rows()) == (1, [1, 2])


def test_a_person_who_leaves_after_a_failed_paste_is_still_asked(prompt, rows):
    prompt.type(FAILING)
    prompt.expect("1 later statement")
    prompt.type(".quit\n")
    prompt.expect("[c/r/S]")
    prompt.type("c\n")
    assert (prompt.wait_for_end(), rows()) == (0, [1, 2, 3])


def test_a_line_that_is_being_typed_is_not_cut_in_two(prompt, rows):
    with prompt.busy(then="SELECT x;\n"):
        prompt.type("EXPLAIN QUERY PLAN ")
    prompt.expect("no such column")
    prompt.type("DELETE FROM t WHERE a > 0;\n.quit\n")
    assert (prompt.wait_for_end(), rows()) == (0, [1, 2])


def test_a_paste_of_many_pieces_stops_as_a_whole(prompt, rows):
    prompt.type("SELECT x;\r" + "".join(f"INSERT INTO t VALUES ({number});\r" for number in range(1000)))
    prompt.expect("1,000 later statements were not run")
    assert prompt.run("SELECT count(*) FROM t;") == ["2"]


@both_terminals
def test_a_line_that_the_terminal_has_cut_off_is_not_run(prompt, rows):
    with prompt.busy():
        prompt.type(f"DELETE FROM t WHERE a > 0 {' ' * 5000} AND a < 2\n;\n")
        prompt.expect("AND a < 2")
    prompt.expect("cut off a line")
    assert rows() == [1, 2]


@pytest.mark.parametrize("kind", ["dumb"])
def test_a_shell_command_does_not_get_the_rest_of_its_paste(prompt, rows):
    prompt.type(".system ./thief\nBEGIN;\nDELETE FROM t WHERE a > 0;\nROLLBACK;\n.quit\n")
    assert (prompt.wait_for_end(), rows(), (prompt.home / "stolen").read_text()) == (0, [1, 2], "")


@pytest.mark.parametrize("kind", ["dumb"])
def test_a_program_may_switch_the_editing_of_lines_off_to_send_long_ones(prompt, rows):
    prompt.run(".system stty -icanon")
    prompt.type(f"DELETE FROM t WHERE a > 0 {' ' * 5000} AND a < 2;\n.quit\n")
    assert (prompt.wait_for_end(), rows()) == (0, [2])


def test_ctrl_c_stops_a_long_paste_wherever_it_comes(prompt, rows):
    prompt.type("".join(f"INSERT INTO t VALUES ({number});\r" for number in range(3, 1000)))
    for _ in range(5):
        prompt.read_until("INSERT")
    prompt.type(CTRL_C)
    prompt.expect("later statements were not run")
    assert len(rows()) < 900


@pytest.mark.parametrize("reader", [f".set pager on\n{MANY}", "SELECT 1;\n.edit"], ids=["pager", "editor"])
def test_no_other_program_gets_waiting_lines(reader, prompt, rows):
    with prompt.busy(then=f"{reader}\n"):
        prompt.type("BEGIN;\nDELETE FROM t WHERE a > 0;\nROLLBACK;\n.quit\n")
    assert (prompt.wait_for_end(), rows()) == (0, [1, 2])
    assert (prompt.home / "stolen").read_text() == ""


def test_the_pager_can_be_left_in_advance(prompt):
    prompt.type(f".set pager on\n{MANY}\nq\n.quit\n")
    assert prompt.wait_for_end() == 0
    assert "thief has run" not in prompt.text


@pytest.mark.parametrize("watch", [".watch 0.1 SELECT 'se' || 'en'", "SELECT 'se' || 'en' \\watch 0.1"])
def test_ctrl_c_in_a_watch_stops_the_paste(watch, prompt, rows):
    prompt.type(f"{watch}\rDELETE FROM t WHERE a > 0;\r")
    prompt.expect("seen")
    prompt.type(CTRL_C)
    prompt.expect("1 later statement was not run")
    assert rows() == [1, 2]


def test_only_a_whole_answer_commits(prompt, rows):
    prompt.run("BEGIN; DELETE FROM t WHERE a = 1;")
    for answer in "cancel", "clear", "rm x", "COMMIT;":
        prompt.clear()
        prompt.type(CTRL_D)
        prompt.expect("[c/r/S]")
        assert rows() == [1, 2]
        prompt.type(answer + ENTER)
    assert (prompt.wait_for_end(), rows()) == (0, [2])


@pytest.fixture
def bash(tmp_path: Path) -> Iterator[Screen]:
    variables = surroundings(XDG_STATE_HOME=str(tmp_path), TERM="xterm", PS1="shell: ")
    with Screen(["bash", "--norc", "--noprofile", "-i"], variables, tmp_path) as screen:
        yield screen


def shows(screen: Screen, text: str) -> None:
    screen.wait_for(lambda: text in "\n".join(screen.lines), text)


def test_a_question_on_the_command_line_takes_only_its_answer(bash, cluster):
    transfer = shlex.join(command("-s", cluster.addresses[0], "transfer"))
    bash.type(f"{transfer}\ntouch y;\nn\n")
    bash.wait_for(lambda: bash.lines[-1].endswith("[y/N]"), "the question")
    bash.type("n\n")
    shows(bash, "dropped 2 lines")
    bash.type(f"{transfer}\nn\necho ended with $?\n")
    shows(bash, "ended with 7")
    bash.type(f"{transfer}; echo first ended with $?; read next; echo then came $next\n\ny\n")
    shows(bash, "first ended with 7")
    shows(bash, "then came y")


def test_ctrl_z_warns_of_a_transaction_that_blocks_others(bash, rows, cluster, database):
    bash.type(shlex.join(command("-s", cluster.addresses[0], database)) + "\nBEGIN; DELETE FROM t WHERE a = 1;\n")
    bash.wait_for(lambda: bash.lines[-1].endswith("*>"), "the transaction")
    bash.type(CTRL_Z)
    shows(bash, "Stopped")
    shows(bash, "blocks other writers")
    bash.type("kill -9 %1\n")
    bash.type("wait; echo go''ne\n")
    shows(bash, "gone")
