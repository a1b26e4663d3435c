"""The line at the bottom."""

from __future__ import annotations

from dqshell.cluster.status.node import Node, View
from dqshell.errors import NodeUnreachable
from dqshell.repl.appearance import toolbar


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


def test_it_shows_the_leader_and_role_and_latency_of_every_node() -> None:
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
