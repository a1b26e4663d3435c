"""What surrounds the input: the prompt, the prompts of further lines, and the toolbar."""

from typing import Any

import pytest

from dqshell.cluster.status.cluster_view import Node, View
from dqshell.driver import Session
from dqshell.errors import NodeUnreachable
from dqshell.repl.appearance import prompt, text_of, toolbar
from dqshell.repl.editor import Continuation
from dqshell.repl.input import backslash_ending, is_complete, is_quit
from dqshell.sqltext.statement import Statement
from tests.addresses import NOBODY


def prompt_text(*arguments: Any, **more: Any) -> str:
    return text_of(prompt(*arguments, **more))


@pytest.fixture
def session() -> Session:
    return Session([NOBODY], "db")


def test_without_a_connection_the_leader_is_shown_that_others_name(session: Session) -> None:
    assert prompt_text(session) == "db@(no leader)> "
    assert prompt_text(session, "n1.invalid:9001") == "db@n1.invalid:9001> "


def test_a_read_only_session_says_so() -> None:
    assert prompt_text(Session(["h.invalid:1"], "db", readonly=True), "h.invalid:1") == "db@h.invalid:1[read-only]> "


def test_a_cluster_with_a_name_is_shown_by_it(session: Session) -> None:
    assert prompt_text(session, "h.invalid:1", cluster="prod") == "prod/db@h.invalid:1> "


def test_a_name_cannot_steer_the_terminal() -> None:
    assert prompt_text(Session(["h.invalid:1"], "d\x1b[2J\u202eb"), "h.invalid:1") == "d\\x1b[2J\\u202eb@h.invalid:1> "


def test_a_narrow_terminal_leaves_room_to_type(session: Session) -> None:
    session.transaction.connected()
    session.transaction.succeeded(Statement("BEGIN"))
    leader = "n1.invalid:9001"
    assert prompt_text(session, leader, columns=80) == f"db@{leader}*> "
    assert prompt_text(session, leader, columns=30) == "db*> "
    assert prompt_text(session, leader, columns=8) == "*> "


def test_a_narrow_terminal_keeps_the_name_of_the_cluster(session: Session) -> None:
    assert prompt_text(session, "n1.invalid:9001", cluster="prod", columns=30) == "prod/db> "
    assert prompt_text(session, "n1.invalid:9001", cluster="prod", columns=12) == "prod> "


@pytest.mark.parametrize(
    ("own", "shown"),
    [
        ("{state}[{cluster}] {database} on {node}: ", "*[prod] db on n.invalid:1: "),
        ("{database}> ", "db*> "),
        ("sql $ ", "sql* $ "),
        ("sql", "sql*"),
        ("\x1b[2J> ", "\\x1b[2J*> "),
        ("x" * 70, "prod/db*> "),
    ],
)
def test_a_prompt_of_ones_own_always_shows_an_open_transaction(own: str, shown: str, session: Session) -> None:
    session.transaction.connected()
    session.transaction.succeeded(Statement("BEGIN"))
    assert text_of(prompt(session, "n.invalid:1", cluster="prod", columns=80, own=own)) == shown


def test_a_line_that_only_wraps_gets_no_prompt() -> None:
    assert Continuation().prefix(20, 0, 1) == ""


def test_the_mark_follows_the_transaction_and_doubt_is_shown_first(session: Session) -> None:
    session.transaction.connected()
    session.transaction.succeeded(Statement("BEGIN"))
    assert prompt_text(session).endswith("*> ")
    session.transaction.disconnected()
    assert prompt_text(session).endswith("!> ")
    assert prompt_text(session, unknown=True).endswith("?> ")


@pytest.mark.parametrize(
    ("above", "prompt"),
    [
        ("SELECT", "...>"),
        ("SELECT 'a", "string...>"),
        ('SELECT "a', "name...>"),
        ("SELECT (1,", "(...>"),
        ("/* why", "comment...>"),
        ("CREATE TRIGGER x INSERT ON t BEGIN SELECT 1;", "trigger...>"),
    ],
)
def test_the_next_line_says_what_is_open(above: str, prompt: str) -> None:
    assert Continuation().text([above, ""], 1, 20) == prompt.rjust(19) + " "


def test_a_change_above_changes_the_prompts_below() -> None:
    continuation = Continuation()
    assert [continuation.text(["SELECT '", "'", ""], number, 0) for number in (1, 2)] == ["string...> ", "...> "]
    assert [continuation.text(["SELECT (", "'", ""], number, 0) for number in (1, 2)] == ["(...> ", "string...> "]
    assert continuation.text(["SELECT ("], 0, 4) == "...> "


@pytest.mark.parametrize("text", ["exit", "quit;", " \\q", "EXIT"])
def test_the_words_of_other_shells_lead_out(text: str) -> None:
    assert is_quit(text)
    assert is_complete(text)


def test_backslash_g_ends_a_statement_and_asks_for_one_column_a_line() -> None:
    assert backslash_ending("SELECT 1\\G") == backslash_ending("SELECT 1; \\gx ;") == ([], "SELECT 1", "\\gx")
    assert backslash_ending("SELECT 1\\g") == ([], "SELECT 1", "\\g")
    assert backslash_ending("SELECT -- why\n'a\n  b' \\watch 3") == ([], "SELECT -- why\n'a\n  b'", "\\watch 3")
    for text in "SELECT 1; -- see \\watch 1", "SELECT 1; DELETE FROM t -- \\g", "SELECT 1;\n.print \\g":
        assert backslash_ending(text) is None, "it is in a comment or a command"
    assert backslash_ending("SELECT 'a\\G") is None, "it is in a string"
    assert backslash_ending("SELECT 1") is None
    assert is_complete("SELECT 1\\G")


def node(address: str, latency: float | None, *, leads: bool = False, role: int | None = 0) -> Node:
    made = Node(address)
    made.role, made.latency, made.is_leader = role, latency, leads
    if latency is None:
        made.error = NodeUnreachable("no answer", node=address)
    return made


def shown(view: View | None, width: int = 200, waiting: str = "") -> str:
    return "".join(part[1] for part in toolbar(view, width, waiting))


ALL_WELL = View(
    [node("n1.invalid:9001", 0.21, leads=True), node("n2.invalid:9001", 1.4), node("n3.invalid:9001", 12.0)]
)


def test_the_toolbar_shows_the_leader_and_role_and_latency_of_every_node() -> None:
    assert shown(ALL_WELL) == " leader n1.invalid:9001 0.2 ms │ n2.invalid voter 1.4 ms │ n3.invalid voter 12.0 ms "
    assert shown(ALL_WELL, 86) == shown(ALL_WELL)


def test_on_one_host_the_ports_are_enough() -> None:
    view = View([node("h.invalid:1", 0.2, leads=True), node("h.invalid:2", 0.1), node("h.invalid:3", 0.1, role=None)])
    assert shown(view) == " leader h.invalid:1 0.2 ms │ :2 voter 0.1 ms │ :3 no member 0.1 ms "


def test_nobody_leads() -> None:
    view = View([node("h.invalid:1", 0.2, role=None)])
    assert shown(view) == " no leader │ h.invalid:1 no member 0.2 ms "
    assert ("class:bottom-toolbar.bad", " no leader ") in toolbar(view, 80)


def test_a_narrow_terminal_shows_what_fits() -> None:
    assert shown(ALL_WELL, 64) == " leader n1.invalid:9001 0.2 ms │ n2.invalid voter 1.4 ms …"


def test_what_is_broken_comes_first() -> None:
    nodes = [node(f"n{number}.invalid:9001", 0.2, leads=number == 1) for number in range(1, 6)]
    nodes.append(node("n6.invalid:9001", None))
    for width in (74, 80, 100):
        text = shown(View(nodes), width)
        assert text.startswith(" leader n1.invalid:9001 0.2 ms │ n6.invalid voter does not answer ")
        assert len(text) <= width
    assert " 1 of 6 nodes needs attention " in shown(View(nodes), 62)
    nodes += [node("n7.invalid:9001", None), node("n8.invalid:9001", None)]
    assert " 3 of 8 nodes need attention " in shown(View(nodes), 80)


def test_what_is_waited_for_comes_first() -> None:
    assert shown(ALL_WELL, 12, "no leader for 3.0 s") == " no leader f"
    assert shown(None) == " looking at the cluster ..."


def test_a_reminder_comes_first() -> None:
    text = "write lock held for 3 min; others wait"
    for width in (30, 60, 80, 200):
        parts = toolbar(ALL_WELL, width, "", text)
        assert parts[0] == ("class:bottom-toolbar.bad", f" {text} "[:width])
        assert sum(len(part[1]) for part in parts) <= width
    assert "leader n1.invalid:9001" in "".join(part[1] for part in toolbar(ALL_WELL, 80, "", text))


def test_no_address_changes_the_order_of_what_is_shown() -> None:
    view = View([node("a\u202eb\u200f.invalid:1", 0.2, leads=True)])
    assert shown(view) == " leader a\\u202eb\\u200f.invalid:1 0.2 ms "
