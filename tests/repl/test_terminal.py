"""A person at the prompt, on a real terminal."""

import os
import re
import shlex
import signal
import time
from pathlib import Path

import pytest

from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox
from tests.cli.program import COUNTING, command, surroundings
from tests.conftest import ClusterFactory
from tests.driver.nodes import leader_of
from tests.facts import Facts
from tests.limits import AT_ONCE
from tests.repl.terminal import BACKSPACE, CTRL_C, CTRL_D, CTRL_L, ENTER, TAB, UP, Start, Terminal
from tests.screen import Screen

pytestmark = pytest.mark.slow


PATIENT = ("--timeout", "100", "--wait", "100")  # seconds


def servers(cluster: Sandbox) -> str:
    return ",".join(cluster.addresses)


def test_a_session_from_the_first_statement_to_the_last(cluster: Sandbox, database: str, start: Start) -> None:
    with start() as terminal:
        leader = cluster.addresses[leader_of(cluster) - 1]
        terminal.wait_for(lambda: terminal.lines[-1] == f"{database}@{leader}>", "the leader")
        assert terminal.run("CREATE TABLE t (a, b);")[0].startswith("applied (")
        changed = terminal.run("INSERT INTO t VALUES (1, NULL), (2, 'a' || char(27) || '[31m');")
        assert changed[0].startswith("applied, 2 rows changed (")
        *table, footer = terminal.run("SELECT * FROM t;")
        assert re.fullmatch(rf"2 rows \(\d+\.\d+ m?s(, .* network)?, {leader}\)", footer)
        assert table == [
            "+---+-----------+",
            "| a |     b     |",
            "+---+-----------+",
            "| 1 | NULL      |",
            r"| 2 | a\x1b[31m |",
            "+---+-----------+",
        ]
        terminal.run("CREATE TRIGGER last AFTER DELETE ON t BEGIN UPDATE t SET b = b; END;")
        terminal.run("INSERT INTO t VALUES (3, NULL);")
        deleted = terminal.run("DELETE FROM t WHERE a = 3;")
        assert deleted[0].startswith("applied, 1 row changed, and 2 more by foreign keys or triggers")
        assert terminal.run("SELECT;") == ["error: incomplete input (code 1)", "  SELECT", "        ^"]
        assert terminal.run(".leader") == [leader]
        assert terminal.run(".mode csv") == []
        assert terminal.run("SELECT a FROM t;") == ["1", "2"]
        assert any(line.split()[:1] == [".help"] for line in terminal.run(".help"))
        terminal.type(CTRL_D)
        assert terminal.wait_for_end() == 0, "what went wrong at a prompt is no failure of the program"


def type_until_offered(terminal: Terminal, keys: str, last: str, offered: str) -> None:
    """Names are read in the background when there are new ones, and the menu is made with each key that is typed."""
    terminal.type(keys)
    for _ in range(10):
        terminal.type(last)
        try:
            terminal.wait_for(lambda: offered in terminal.below, "the menu", 3.0)
            return
        except TimeoutError:
            terminal.type(BACKSPACE)
    raise TimeoutError(terminal.text)


def test_a_menu_offers_what_is_in_the_database(start: Start) -> None:
    with start("-f", "list") as terminal:
        terminal.run("CREATE TABLE people (id, full_name); INSERT INTO people VALUES (1, 'Ada');")
        type_until_offered(terminal, "SELECT full", "_", "full_name")
        type_until_offered(terminal, f"{TAB} FROM pe", "o", "people")
        terminal.type(TAB + ENTER)
        terminal.expect("SELECT full_name FROM people")
        terminal.wait_for(lambda: terminal.lines[-1].endswith("FROM people"), "what Enter takes without running it")
        terminal.type(f";{ENTER}")
        terminal.expect("\nAda\n")


def test_the_menu_knows_a_table_that_was_made_in_a_transaction(terminal: Terminal) -> None:
    for line in "BEGIN;", "CREATE TABLE made_later (a);", "COMMIT;":
        terminal.run(line)
    type_until_offered(terminal, "SELECT * FROM made", "_", "made_later")
    terminal.type(CTRL_C)


def test_what_is_typed_has_colours(terminal: Terminal) -> None:
    terminal.type("select 'x")
    terminal.expect("select 'x")
    assert terminal.colour_of("select") == "0087d7"
    terminal.type(CTRL_C)


def test_one_line_confirms_what_shows_no_result(terminal: Terminal) -> None:
    assert terminal.run("\\copy (VALUES (1), (2)) to numbers.csv csv") == ["notice: 2 rows written to numbers.csv"]
    assert (terminal.home / "numbers.csv").read_bytes().splitlines() == [b"1", b"2"]
    assert terminal.run("\\x") == ["notice: expanded display is on"]
    assert terminal.run("\\x") == ["notice: expanded display is off"]
    terminal.run(".mode list")


def test_nothing_has_colours_for_somebody_who_wants_none(start: Start) -> None:
    with start(NO_COLOR="1") as terminal:
        terminal.prompt()
        terminal.type("select 'x")
        terminal.expect("select 'x")
        assert terminal.colour_of("select") == "default"


@pytest.mark.sampled(1)
@pytest.mark.parametrize("kind", ["dumb", ""])
def test_a_dumb_terminal_has_a_plain_prompt(kind: str, start: Start) -> None:
    with start("-f", "list", TERM=kind) as terminal:
        assert terminal.run("SELECT 'plain';") == ["plain"]
        prompt = terminal.prompt()
        terminal.type(f"SELECT 'a{ENTER}")
        terminal.wait_for(lambda: terminal.lines[-1] == "...>".rjust(len(prompt)), "the next line")
        terminal.type(f"b';{ENTER}")
        terminal.expect("\na\nb\n")
        terminal.type(f"SELECT 'given up{CTRL_C}")
        terminal.wait_for(lambda: terminal.lines[-1] == prompt, "a new prompt")
        terminal.type(
            f"WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT 999) SELECT n FROM c;{ENTER}"
        )
        terminal.expect(f"\n999\n{prompt}")
        terminal.type(CTRL_D)
        assert terminal.wait_for_end() == 0
        assert "\x1b" not in terminal.received


def test_a_terminal_of_a_few_lines_and_columns_shows_what_is_typed(
    cluster: Sandbox, database: str, tmp_path: Path
) -> None:
    with Terminal("-s", servers(cluster), "few", "-f", "list", home=tmp_path, columns=20) as terminal:
        terminal.resize(4, 20)
        assert terminal.prompt() == "few>"
        terminal.type(f"SELECT {ENTER}'seen';{ENTER}")
        terminal.expect("seen\nfew>")
        terminal.type("SELECT * FROM sql")
        terminal.expect("few> SELECT * FROM")
        assert terminal.toolbar.startswith("leader")


def test_ctrl_z_stops_it_and_fg_finds_the_line_as_it_was(cluster: Sandbox, database: str, tmp_path: Path) -> None:
    variables = surroundings(XDG_STATE_HOME=str(tmp_path), TERM="xterm", PS1="shell: ")
    with Screen(["bash", "--norc", "--noprofile", "-i"], variables, tmp_path) as screen:
        screen.type(shlex.join(command("-s", servers(cluster), database, "-f", "list")) + ENTER)
        screen.wait_for(lambda: screen.lines[-1].startswith(f"{database}@127.0.0.1:"), "a prompt")
        prompt = screen.lines[-1]
        screen.type("SELECT 'half\x1a")
        screen.wait_for(lambda: screen.lines[-1] == "shell:", "the shell's prompt")
        assert "Stopped" in "".join(screen.lines)
        screen.type(f"fg{ENTER}")
        screen.wait_for(lambda: screen.lines[-1] == f"{prompt} SELECT 'half", "the line")
        screen.type(f" typed';{ENTER}")
        screen.wait_for(lambda: screen.lines[-2:] == ["half typed", prompt], "the result")
        screen.type(CTRL_D)
        screen.wait_for(lambda: screen.lines[-1] == "shell:", "the end")


def test_ctrl_l_typed_ahead_leaves_nothing_on_the_screen(terminal: Terminal) -> None:
    def is_clean(attempt: int) -> bool:
        before = len(terminal.received)
        terminal.type(f"SELECT 1;{ENTER}{CTRL_L}SELECT 'ahead {attempt}';{ENTER}" * 10)
        terminal.wait_for(lambda: terminal.received.count(f"ahead {attempt}\r\n") == 10, "all results")
        terminal.prompt()
        return "^[" not in terminal.received[before:]

    # Where the terminal is asked for its cursor and takes a second to answer, the answer is echoed all the same.
    assert any(is_clean(attempt) for attempt in range(3))


def test_a_statement_may_have_many_lines(terminal: Terminal) -> None:
    prompt = terminal.prompt()
    terminal.type(f"SELECT 'a;{ENTER}")
    terminal.expect("...>")
    terminal.type(f".help', ({ENTER}1{ENTER}){ENTER}")
    terminal.type(f"AS x;{ENTER}")
    terminal.expect("\n.help|1\n")
    assert terminal.prompt() == prompt
    assert terminal.lines[0] == f"{prompt} SELECT 'a;"
    assert terminal.lines[1].strip() == "string...> .help', ("


def test_the_leader_dies_while_nobody_types(fresh_cluster: ClusterFactory, tmp_path: Path) -> None:
    cluster = fresh_cluster()
    with Terminal("-s", servers(cluster), "db", "-f", "list", home=tmp_path) as terminal:
        terminal.run("CREATE TABLE t (a);")
        old = leader_of(cluster)
        cluster.kill(old)
        terminal.run("INSERT INTO t VALUES (1);")
        new = cluster.addresses[leader_of(cluster, [number for number in (1, 2, 3) if number != old]) - 1]
        assert (
            len([line for line in terminal.lines if line.startswith("notice: ") and f"reconnected to {new}" in line])
            == 1
        )
        assert "error" not in terminal.text
        assert terminal.prompt() == f"db@{new}>"
        assert terminal.run("SELECT count(*) FROM t;") == ["1"]


def test_leadership_moves_while_a_line_is_typed(fresh_cluster: ClusterFactory, tmp_path: Path) -> None:
    cluster = fresh_cluster()
    with Terminal("-s", servers(cluster), "db", "-f", "list", home=tmp_path) as terminal:
        terminal.run("BEGIN;")
        assert terminal.prompt().endswith("*>")
        terminal.type("SELECT 'kept")
        old = leader_of(cluster)
        terminal.wait_for(lambda: terminal.toolbar.startswith(f"leader {cluster.addresses[old - 1]} "), "the toolbar")
        cluster.kill(old)
        terminal.expect("transaction is lost")
        terminal.expect("nothing of it was applied")
        terminal.expect("the new leader")
        new = cluster.addresses[leader_of(cluster, [number for number in (1, 2, 3) if number != old]) - 1]
        terminal.expect(f"db@{new}!> SELECT 'kept")
        terminal.wait_for(lambda: terminal.toolbar.startswith(f"leader {new} "), "the new leader below")
        assert "does not answer" in terminal.toolbar
        terminal.type(f"';{ENTER}")
        terminal.expect("hint: Run ROLLBACK")
        terminal.run("ROLLBACK;")
        assert terminal.prompt() == f"db@{new}>"


def test_a_cluster_that_does_not_answer_keeps_nobody_from_the_prompt(
    fresh_cluster: ClusterFactory, tmp_path: Path
) -> None:
    cluster = fresh_cluster(1)
    cluster.pause(1)
    with Terminal("-s", servers(cluster), *PATIENT, "db", "-f", "list", home=tmp_path) as terminal:
        # A machine that is slow to show it knows by then that nobody answers, and says so.
        terminal.wait_for(lambda: terminal.lines[-1] in ("db@(connecting)>", "db@(no leader)>"), "a prompt")
        assert "at once" in terminal.run(".print at once")
        cluster.resume(1)
        terminal.expect(f"db@{cluster.addresses[0]}>")
        assert terminal.run("SELECT 1;") == ["1"]
        cluster.pause(1)
        begun = time.monotonic()
        terminal.type(f"quit{ENTER}")
        assert terminal.wait_for_end() == 0
        assert time.monotonic() - begun < AT_ONCE


def test_the_leader_dies_inside_a_transaction(fresh_cluster: ClusterFactory, tmp_path: Path) -> None:
    cluster = fresh_cluster()
    with Terminal("-s", servers(cluster), "db", "-f", "list", home=tmp_path) as terminal:
        terminal.run("CREATE TABLE t (a);")
        terminal.run("BEGIN; INSERT INTO t VALUES (1);")
        cluster.kill(leader_of(cluster))
        text = "".join(terminal.run("INSERT INTO t VALUES (2);"))
        assert "transaction was lost" in text
        assert "hint: Run ROLLBACK" in text
        assert terminal.prompt().endswith("!>")
        words = " ".join(terminal.run("INSERT INTO t VALUES (3);")).split()  # the message is wrapped and indented
        assert "statement was not run" in " ".join(words)
        terminal.run("ROLLBACK;")
        assert not terminal.prompt().endswith(("!>", "*>"))
        assert terminal.run("SELECT count(*) FROM t;") == ["0"]


def test_no_leader_is_waited_for_once_and_then_there_is_a_prompt(fresh_cluster: ClusterFactory, tmp_path: Path) -> None:
    cluster = fresh_cluster()
    with Terminal("-s", servers(cluster), "--wait", "3", "db", "-f", "list", home=tmp_path) as terminal:
        terminal.run("CREATE TABLE t (a);")
        for number in (1, 2):
            cluster.kill(number)
        lines = terminal.run("SELECT 1;")
        if lines == ["1"]:  # the third node led, and goes on for a moment
            lines = terminal.run("INSERT INTO t VALUES (1);")
        text = "\n".join(lines)
        assert text.count("2 of 3 voters unreachable") == 1, "it searched twice"
        assert terminal.prompt() == "db@(no leader)>"
        cluster.start(1)
        leader_of(cluster, [1, 3])
        terminal.run("SELECT 1;")
        assert terminal.prompt() != "db@(no leader)>"


def test_transfer_asks_and_moves(cluster: Sandbox, terminal: Terminal) -> None:
    terminal.prompt()
    old = leader_of(cluster)
    target = cluster.addresses[old % 3]
    for answer, moved in (("n", False), ("y", True)):
        terminal.type(f".transfer {target}{ENTER}")
        terminal.wait_for(lambda: terminal.lines[-1].endswith("Go on? [y/N]"), "the question")
        terminal.type(f"{answer}{ENTER}")
        terminal.expect(f"shared@{target}>" if moved else "error: cancelled")
        terminal.prompt()
    assert leader_of(cluster) == old % 3 + 1


def test_ctrl_c_stops_waiting_for_an_answer(fresh_cluster: ClusterFactory, tmp_path: Path) -> None:
    cluster = fresh_cluster(1)
    options = ("--timeout", "0.5", "--wait", "60", "-f", "list")
    with Terminal("-s", servers(cluster), "db", *options, home=tmp_path) as terminal:
        terminal.run("CREATE TABLE t (a);")
        # The node does nothing else meanwhile.
        terminal.type(f"{COUNTING}INSERT INTO t SELECT count(*) FROM c;{ENTER}")
        terminal.expect(f"the answer of {cluster.addresses[0]}")
        terminal.type(CTRL_C)
        terminal.expect("outcome UNKNOWN")
        terminal.wait_for(lambda: terminal.lines[-1].endswith("?>"), "a prompt, whatever the cluster does", AT_ONCE)
        cluster.kill(1)
        cluster.start(1)
        assert terminal.run("SELECT 'again';")[-1] == "again"
        assert not terminal.prompt().endswith("?>")


def test_ctrl_c_stops_rows_that_stream(terminal: Terminal) -> None:
    counting = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT 3000000) SELECT n FROM c;"
    terminal.run(".set pager ''")
    terminal.type(counting + ENTER)
    terminal.read_until("\n9\r\n")
    terminal.type(CTRL_C)
    terminal.expect("interrupted; the result is incomplete")
    terminal.clear()
    assert terminal.run("SELECT 'usable';") == ["usable"]
    terminal.run(".set pager 'less -SRXF'")


def test_ctrl_c_ends_what_a_command_does(terminal: Terminal) -> None:
    for command_line in (".shell echo begun; sleep 600", ".watch 600 SELECT 'begun'"):
        terminal.clear()
        terminal.type(command_line + ENTER)
        terminal.expect("\nbegun\n")
        terminal.type(CTRL_C)
        terminal.expect("\n^C\n")
        terminal.prompt()


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP])
def test_a_signal_ends_it_and_leaves_the_terminal_as_it_was(number: signal.Signals, start: Start) -> None:
    with start() as terminal:
        terminal.prompt()
        assert not terminal.echoes
        os.kill(terminal.pid, number)
        assert terminal.wait_for_end() == -number
        assert terminal.echoes


def test_what_empties_a_table_is_asked_about_until_one_says_not_to(terminal: Terminal) -> None:
    terminal.run("CREATE TABLE users (a); INSERT INTO users VALUES (1), (2);")
    terminal.type(f"DELETE FROM users;{ENTER}")
    terminal.expect("This empties 'users', which has 2 rows. Go on? [y/N]")
    terminal.type(CTRL_C)
    terminal.expect("Go on? [y/N] ^C\nerror: interrupted")
    terminal.prompt()
    terminal.type(f"DELETE FROM users;{ENTER}")
    terminal.wait_for(lambda: terminal.lines[-1].endswith("Go on? [y/N]"), "the question again")
    terminal.type(f"n{ENTER}")
    terminal.expect("error: the statement was not run")
    assert terminal.run("SELECT count(*) FROM users;") == ["2"]
    terminal.run(".set confirm off")
    assert terminal.run("DELETE FROM users;") == []
    assert terminal.run("SELECT count(*) FROM users;") == ["0"]
    terminal.run(".set confirm on")


def test_what_was_pasted_runs_in_order_and_stops_at_the_first_error(terminal: Terminal) -> None:
    terminal.prompt()
    terminal.type("\x1b[200~SELECT 'one';\nSELECT\n\t'two';\nSELEC;\nSELECT 'never run';\x1b[201~")
    terminal.expect("'never run';")
    assert "...>     'two';\n" in terminal.text, "a tab is a space"
    terminal.type(ENTER)
    terminal.expect("syntax error")
    terminal.prompt()
    printed = terminal.text.partition("\none\n")[2]
    assert printed.startswith("two\nerror: line 4: near ")
    assert "\nnever run\n" not in terminal.text


def test_a_line_that_begins_with_a_space_is_not_kept(tmp_path: Path, start: Start) -> None:
    with start("-f", "list") as terminal:
        terminal.run("SELECT 'harmless';")
        terminal.run(" SELECT 'secret';")
        terminal.type(UP)
        terminal.expect("> SELECT 'harmless';")
        terminal.type(f"{CTRL_C}quit{ENTER}")
        terminal.wait_for_end()
    assert "secret" not in (tmp_path / "dqshell" / "history").read_text()


def test_a_statement_can_be_changed_in_an_editor(start: Start) -> None:
    with start("-f", "list", VISUAL="sed -i s/before/after/") as terminal:
        terminal.prompt()
        terminal.type("SELECT 'before';\x1be")
        terminal.expect("SELECT 'after';")
        terminal.type(ENTER)
        terminal.expect("\nafter\n")


def test_the_configuration_is_heeded(tmp_path: Path, start: Start) -> None:
    config = tmp_path / "config.toml"
    config.write_text('[shell]\nkeys = "vi"\ntoolbar = false\nmode = "csv"\n[queries]\nanswer = "SELECT 6 * 7, ?1"\n')
    with start(DQSHELL_CONFIG=str(config)) as terminal:
        assert terminal.run(".run answer 'a,b'") == ['42,"a,b"']
        assert terminal.toolbar == ""
        terminal.type("SELECT 1;\x1b0cwVALUES (7) UNION SELECT ")
        terminal.expect("VALUES (7) UNION SELECT 1;")
        terminal.type(ENTER)
        terminal.expect("\n1\n7\n")
    config.write_text('[shell]\ntheme = "nonsense"\n')
    with start(DQSHELL_CONFIG=str(config)) as terminal:
        assert terminal.wait_for_end() == 2
        assert "line 2: there is no theme" in terminal.text


@pytest.mark.sampled(1)
@pytest.mark.parametrize(("answer", "rows"), [("c", "1"), ("r", "0"), ("", "0")])
def test_an_open_transaction_is_not_left_without_a_word(
    answer: str, rows: str, cluster: Sandbox, database: str, tmp_path: Path
) -> None:
    with Terminal("-s", cluster.addresses[0], database, home=tmp_path) as terminal:
        terminal.run("CREATE TABLE t (a);")
        terminal.run("BEGIN; INSERT INTO t VALUES (1);")
        terminal.type(f".quit{ENTER}")
        question = Facts("transaction is open", "[c/r/S]")
        terminal.wait_for(lambda: question == " ".join(terminal.lines), "the question")
        terminal.type(f"{answer}{ENTER}")
        if not answer:
            terminal.wait_for(lambda: terminal.lines[-1].endswith("*>"), "the prompt again")
            terminal.run("ROLLBACK;")
            terminal.type(f".quit{ENTER}")
        assert terminal.wait_for_end() == 0
    with Session(cluster.addresses, database) as session:
        assert str(session.run("SELECT count(*) FROM t").fetchall()[0][0]) == rows


def test_whoever_could_not_commit_stays(cluster: Sandbox, database: str, tmp_path: Path) -> None:
    with Terminal("-s", cluster.addresses[0], database, home=tmp_path) as terminal:
        terminal.run("CREATE TABLE p (a PRIMARY KEY);")
        terminal.run("CREATE TABLE c (a REFERENCES p DEFERRABLE INITIALLY DEFERRED);")
        terminal.run("PRAGMA foreign_keys=ON; BEGIN; INSERT INTO c VALUES (1);")
        terminal.type(f".quit{ENTER}")
        terminal.wait_for(lambda: "[c/r/S]" in " ".join(terminal.lines), "the question")
        terminal.type(f"c{ENTER}")
        terminal.wait_for(lambda: terminal.lines[-1].endswith("*>"), "the prompt again")
        terminal.run("INSERT INTO p VALUES (1); COMMIT;")
        terminal.type(f".quit{ENTER}")
        assert terminal.wait_for_end() == 0
    with Session(cluster.addresses, database) as session:
        assert session.run("SELECT a FROM c").fetchall() == [(1,)]


def test_spares_do_not_make_the_prompt_wait_for_a_leader(fresh_cluster: ClusterFactory, tmp_path: Path) -> None:
    cluster = fresh_cluster(nodes=2, spares=1)
    with Terminal("-s", ",".join(cluster.addresses), "--wait", "600", "--yes", "db", home=tmp_path) as terminal:
        terminal.run("CREATE TABLE t(a); BEGIN; INSERT INTO t VALUES (1);")
        cluster.kill(1 + cluster.addresses.index(terminal.run(".leader")[0]))
        terminal.wait_for(lambda: terminal.lines[-1].endswith("(no leader)!>"), "the loss")
        assert "ROLLBACK" in "".join(terminal.run("INSERT INTO t VALUES (2);"))


def test_the_log_stands_above_the_input_line_and_the_background_does_not_repeat_itself(
    cluster: Sandbox, database: str, tmp_path: Path
) -> None:
    log = tmp_path / "log"
    connected = f"dial: connected to {cluster.addresses[0]}"
    with Terminal("-vv", "--log", str(log), "-s", ",".join(cluster.addresses), database, home=tmp_path) as terminal:
        terminal.prompt()
        assert "PRAGMA optimize is refused" in " ".join(terminal.run("PRAGMA optimize;"))
        assert any("debug: " in line and connected in line for line in terminal.lines)
        terminal.type("SELECT 'half")
        shown, logged = terminal.received.count(connected), log.read_text().count(connected)
        terminal.wait_for(lambda: log.read_text().count(connected) > logged, "the next look at the cluster")
        terminal.wait_for(lambda: terminal.before_cursor.endswith("SELECT 'half"), "the input")
        assert terminal.received.count(connected) == shown
