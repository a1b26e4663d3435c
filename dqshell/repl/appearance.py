"""Write what surrounds the input: the prompt and the toolbar."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from ..driver import Session
from ..driver.sessions.transaction import Transaction, TransactionState
from ..output.console import safe

if TYPE_CHECKING:
    from prompt_toolkit.formatted_text import StyleAndTextTuples

    from ..cluster.node import Node, View


_MARKS = {TransactionState.OPEN: "*", TransactionState.LOST: "!"}


def prompt(
    session: Session, leader: str = "", unknown: bool = False, cluster: str = "", columns: int = 1000
) -> StyleAndTextTuples:
    """The database, the connected node (or `leader`), and the state: `*` for an open transaction, `!` for a lost one,
    `?` if the outcome of the last statement is `unknown`.

    `cluster`: its configured name, which comes first. With few `columns`, the text is shortened to leave room for
    typing.
    """
    mark = "?" if unknown else _MARKS.get(session.transaction.state, "")
    marks = "[read-only]" * session.readonly + mark
    where = session.node or leader or "(no leader)"
    database = f"{cluster}/{session.database}" if cluster else session.database or "(no database)"
    parts: StyleAndTextTuples = []
    for name, node, state in (
        (database, f"@{where}", marks),
        (session.database, "", marks),
        ("", "", marks),
        ("", "", mark),
    ):
        parts = [
            ("class:prompt.database", safe(name)),
            ("class:prompt", node[:1]),
            ("class:prompt.node", safe(node[1:])),
            ("class:prompt.mark", state),
            ("class:prompt", "> "),
        ]
        if len(text_of(parts)) <= columns - min(20, columns // 2):
            break
    return parts


def text_of(parts: StyleAndTextTuples) -> str:
    return "".join(part[1] for part in parts)


# The toolbar.

_BAR = "class:bottom-toolbar"
_BAD = f"{_BAR}.bad"
_LEAST = 30  # columns for the cluster beside a reminder


def forgotten(transaction: Transaction, now: float) -> str:
    """A reminder of a transaction that has been open for long, if it keeps others from writing; otherwise ""."""
    minutes = int((now - transaction.began) / 60)
    if not (transaction.is_open and transaction.blocks_others and minutes):
        return ""
    length = f"{minutes} min" if minutes < 120 else f"{minutes // 60} h"
    return f"transaction open for {length}; others wait"


def toolbar(view: View | None, width: int, waiting: str = "", reminder: str = "") -> StyleAndTextTuples:
    """As much as fits: the leader, then nodes that do not answer or are cut off, then the others.

    `waiting`: the current wait in the background, which comes first. So does a `reminder`.
    """
    if waiting:
        return [("", safe(f" {waiting}")[:width])]
    if reminder:
        text = f" {reminder} "[:width]
        return [(_BAD, text), *(toolbar(view, width - len(text)) if width > len(text) + _LEAST else [])]
    if view is None:
        return [("", " looking at the cluster ...")]
    leader, unreached = view.leader, view.unreached_leader
    parts: StyleAndTextTuples = [(_BAD, " no leader ")]
    if leader is not None:
        parts = [(f"{_BAR}.leader", f" leader {safe(leader.address)}{_latency(leader)} ")]
    elif unreached is not None:
        parts = [(_BAD, f" cannot reach leader {safe(unreached.address)} ")]
    name = _names(view)
    silent = [node for node in view.nodes if not node.is_online and node is not unreached]
    cut_off = view.cut_off if leader or unreached else []
    broken = [f"{safe(name(node))} {_role(node)}does not answer" for node in silent]
    broken += [f"{safe(name(node))} voter is cut off" for node in cut_off]
    if broken and len(parts[0][1]) + sum(len(text) + 3 for text in broken) >= width:
        does, what = "does" if len(broken) == 1 else "do", "work" if cut_off else "answer"
        broken = [f"{len(broken)} of {len(view.nodes)} nodes {does} not {what}"]
    for text in broken:
        parts += [("", "│"), (_BAD, f" {text} ")]
    for node in view.nodes:
        if node.is_leader or not node.is_online or node in cut_off:
            continue
        text = f" {safe(name(node))} {_role(node) or 'no member '}{_latency(node).lstrip()}".rstrip() + " "
        if len(text_of(parts)) + len(text) + 2 > width:
            parts.append(("", "…"))
            break
        parts += [("", "│"), ("", text)]
    return parts


def _role(node: Node) -> str:
    return f"{node.role_name} " if node.role_name else ""


def _latency(node: Node) -> str:
    return "" if node.latency is None else f" {node.latency:.1f} ms"


def _names(view: View) -> Callable[[Node], str]:
    """Shorten addresses to what distinguishes them: the ports, if all nodes are on one host, or the hosts."""
    parts = [node.address.rpartition(":")[::2] for node in view.nodes]
    hosts, ports = {host for host, _ in parts}, {port for _, port in parts}
    if len(parts) > 1 and len(hosts) == 1 and "" not in hosts:
        return lambda node: ":" + node.address.rpartition(":")[2]
    if len(parts) == len(hosts) > 1 and len(ports) == 1 and "" not in hosts:
        return lambda node: node.address.rpartition(":")[0]
    return lambda node: node.address
