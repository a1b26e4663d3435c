"""Write what surrounds the input: the greeting, the prompt, and the toolbar at the bottom of the terminal.

    prod/shop@10.0.0.1:9001*>
     leader 10.0.0.1:9001 0.4 ms │ 10.0.0.2 voter 0.6 ms │ 10.0.0.3 voter 0.5 ms

The prompt names the cluster, the database and the node; the `*` shows an open transaction. The toolbar shows a `View`,
which is the result of the latest probe of all nodes (watchers.py). On a narrow terminal, both leave out details.
"""

import re
from collections.abc import Callable, Sequence

lazy from prompt_toolkit.formatted_text import StyleAndTextTuples

from ..driver import Session
from ..driver.sessions.transaction import TransactionState
from ..output.notices import safe
from ..wording import counted, plural
lazy from ..cluster.status.cluster_view import Node, View

_INDICATORS = {TransactionState.OPEN: "*", TransactionState.LOST: "!"}


def state_of_cluster(name: str, view: View | None, addresses: Sequence[str]) -> str:
    """The first line of the greeting. `view` is None if some node has neither answered nor failed yet."""
    cluster = f"Cluster {name}" if name else f"Cluster at {addresses[0]}"
    if view is None:
        return f"{cluster}: connecting in the background."
    if not any(node.is_online for node in view.nodes):
        return f"{cluster}: no node answers."
    members = [node for node in view.nodes if node.role is not None] or view.nodes
    online = sum(node.is_online for node in members)
    answers = f"{online} of {counted(len(members), 'node')} {plural(online, 'answers', 'answer')}"
    if view.leader is None or not view.leader_is_confirmed:
        return f"{cluster}: {answers}, but dqshell has found no working leader."
    # Without a name, the leader's address says which cluster it is.
    return f"Cluster {name}".rstrip() + f": {answers}, and the leader is {view.leader.address}."


def prompt(
    session: Session, leader: str = "", unknown: bool = False, cluster: str = "", columns: int = 1000, own: str = ""
) -> StyleAndTextTuples:
    """Build the prompt from the `cluster`'s name, the database, the connected node (or `leader`), and an indicator.

    The indicator is `*` for an open transaction, `!` for a lost one, and `?` if the outcome of the last statement is
    `unknown`. `own` is the user's own template for the prompt, such as "{database}> ". If the terminal has few
    `columns`, the prompt is shortened to leave room for typing.
    """
    indicator = "?" if unknown else _INDICATORS.get(session.transaction.state, "")
    values = {
        "{cluster}": ("class:prompt.database", cluster),
        "{database}": ("class:prompt.database", session.database or "(no database)"),
        "{node}": ("class:prompt.node", session.node or leader or "(no leader)"),
        "{state}": ("class:prompt.mark", f"[read-only]{indicator}" if session.readonly else indicator),
    }
    # From the longest form to the shortest. The cluster's name is dropped last, because it may warn of production.
    name = "{cluster}/{database}" if cluster else "{database}"
    shortest_name = "{cluster}" if cluster else "{database}"
    for form in (_with_state(own or name + "@{node}> "), name + "{state}> ", shortest_name + "{state}> ", "{state}> "):
        # The last blank has no colour, so that the input does not touch a coloured background.
        text = form.removesuffix(" ")
        pieces = [values.get(piece, ("class:prompt.text", piece)) for piece in re.split(r"(\{\w+\})", text)]
        parts: StyleAndTextTuples = [*((kind, safe(piece)) for kind, piece in pieces), ("", form[len(text) :])]
        if len(text_of(parts)) <= columns - min(20, columns // 2):
            return parts
    return [("class:prompt.mark", indicator), ("class:prompt.text", ">"), ("", " ")]


def _with_state(form: str) -> str:
    """Add {state} before the closing sign of a prompt that lacks it, so that nobody overlooks a transaction."""
    if "{state}" in form:
        return form
    beginning = form.rstrip(" >$#%:=")
    return beginning + "{state}" + form[len(beginning) :]


def text_of(parts: StyleAndTextTuples) -> str:
    return "".join(part[1] for part in parts)


# The toolbar.

_BAR = "class:bottom-toolbar"
_BAD = f"{_BAR}.bad"
_MIN_CLUSTER_COLUMNS = 30  # the nodes are shown beside a reminder only if more columns are left


def toolbar(view: View | None, width: int, waiting: str = "", reminder: str = "") -> StyleAndTextTuples:
    """Build the toolbar from as much as fits: the leader, nodes that do not answer or are cut off, and healthy nodes.

    A voter is cut off if it answers us, but does not follow the leader. A `reminder` is shown before the nodes. If a
    background task is `waiting` for something, the toolbar shows only that text.
    """
    if waiting:
        return [("", safe(f" {waiting}")[:width])]
    if reminder:
        text = f" {reminder} "[:width]
        rest = width - len(text)
        if rest <= _MIN_CLUSTER_COLUMNS:
            return [(_BAD, text)]
        return [(_BAD, text), *toolbar(view, rest)]
    if view is None:
        return [("", " looking at the cluster ...")]
    parts = _leader_part(view)
    # Without a leader, there is nobody from whom a voter could be cut off.
    has_leader = view.leader or view.unreached_leader
    cut_off = view.cut_off if has_leader else []
    for text in _problems(view, cut_off, room=width - len(text_of(parts))):
        parts += [("", "│"), (_BAD, f" {text} ")]
    name = _address_shortener(view)
    for node in view.nodes:
        if node.is_leader or not node.is_online or node in cut_off:
            continue
        text = f" {safe(name(node))} {node.role_name or 'no member'}{_latency(node)} "
        if len(text_of(parts)) + len(text) + 2 > width:  # for its bar, and an ellipsis after it
            parts.append(("", "…"))
            break
        parts += [("", "│"), ("", text)]
    return parts


def _leader_part(view: View) -> StyleAndTextTuples:
    if view.leader is not None:
        return [(f"{_BAR}.leader", f" leader {safe(view.leader.address)}{_latency(view.leader)} ")]
    if view.unreached_leader is not None:
        address = safe(view.unreached_leader.address)
        if view.has_busy_leader:
            return [(_BAD, f" leader {address} is busy or frozen ")]
        return [(_BAD, f" cannot reach leader {address} ")]
    return [(_BAD, " no leader ")]


def _problems(view: View, cut_off: Sequence[Node], room: int) -> list[str]:
    """A text for each node that does not answer or is cut off; or one for all, if they need more than `room`."""
    name = _address_shortener(view)
    unreached = view.unreached_leader  # it is already named
    silent = [node for node in view.nodes if not node.is_online and node is not unreached]
    texts = [f"{safe(name(node))} {_role(node)}{node.absence}" for node in silent]
    texts += [f"{safe(name(node))} voter is cut off" for node in cut_off]
    if not texts or sum(len(f"│ {text} ") for text in texts) < room:
        return texts
    return [f"{len(texts)} of {len(view.nodes)} nodes {plural(len(texts), 'needs', 'need')} attention"]


def _role(node: Node) -> str:
    return f"{node.role_name} " if node.role_name else ""


def _latency(node: Node) -> str:
    if node.latency is None:
        return ""
    return f" {node.latency:.1f} ms"


def _address_shortener(view: View) -> Callable[[Node], str]:
    """Shorten addresses to what distinguishes them: the ports, if all nodes are on one host, or the hosts."""
    hosts = {node.address.rpartition(":")[0] for node in view.nodes}
    ports = {node.address.rpartition(":")[2] for node in view.nodes}
    if len(view.nodes) > 1 and "" not in hosts:  # an address without a colon has neither part
        if len(hosts) == 1:
            return lambda node: ":" + node.address.rpartition(":")[2]
        if len(hosts) == len(view.nodes) and len(ports) == 1:
            return lambda node: node.address.rpartition(":")[0]
    return lambda node: node.address
