"""The protocol of docs/internals/exactly-once-proof.md as a model, all of whose states can be visited.

Three nodes run Raft. A client runs one transaction, whose COMMIT may remain without an answer, and then finds out what
became of it. Messages are delayed, lost, delivered after their sender has given up; nodes lose the leadership without
knowing it yet, crash, and come back; the server may never see that a connection was closed. A state is wrong if it
contradicts what the client has concluded.

Left out, because nothing depends on it: a second client (whose writes are like the claims, or keep others waiting),
heartbeats and time (everything may happen at any time), snapshots.
"""

import sys
from collections import deque
from collections.abc import Iterator
from typing import Literal, NamedTuple

from tests.campaigns.table import parser_with_size

NODES = (0, 1, 2)


class Variant(NamedTuple):
    """What the client does. `steps`: its requests, one after the other. "begin" leaves the transaction open, and all
    others commit; "token" is the token, "token?" one that does not fail, "change" is what the user wants.
    """

    steps: tuple[str, ...]
    question: Literal["claim", "select"] = "claim"
    claims: int = 2  # connections on which it asks at the most
    terms: int = 3


class Database(NamedTuple):
    """What SQL sees: how often the transaction is applied, and the session's row."""

    times: int = 0
    sequence: int = 0
    applied: int = 0


class Entry(NamedTuple):
    """Of a log: the pages that a transaction has written. None: a barrier."""

    term: int
    pages: Database | None


class Node(NamedTuple):
    """`commit`: how many entries it knows to be committed; these are applied to its database."""

    term: int = 1
    log: tuple[Entry, ...] = ()
    commit: int = 0
    leads: bool = False  # or believes so

    @property
    def database(self) -> Database:
        return next((e.pages for e in reversed(self.log[: self.commit]) if e.pages), Database())


class Connection(NamedTuple):
    """As the server has it, and what is on its way. `open`: the state of the transaction that is open. `entry`: the
    length of the log with the entry that is awaited. `closed`: it answers errors, or nothing, from now on."""

    node: int
    inbox: tuple[str, ...] = ()
    answer: str = ""
    open: Database | None = None
    entry: int = 0
    closed: bool = False


_GONE = Connection(0, closed=True)


class State(NamedTuple):
    """`at`: the step that the client waits for; one more than there are when it has a question, and two while it waits
    for the answer. `told`: what it has concluded. The client uses the last of the connections."""

    nodes: tuple[Node, ...]
    connections: tuple[Connection, ...] = ()
    at: int = 0
    told: str = ""
    committed: tuple[Entry, ...] = ()


def initial() -> State:
    return State((Node(leads=True), Node(), Node()))


def explore(variant: Variant) -> tuple[int, list[str], set[str]]:
    """Visit all states: their number, the way to one that is wrong (or nothing), and all that the client was told."""
    begin = initial()
    came_from: dict[State, tuple[State, str] | None] = {begin: None}
    queue = deque([begin])
    told = set()
    seen = set()  # as they were before they were made canonical
    while queue:
        state = queue.popleft()
        told.add(state.told)
        if state.told == "unknown":
            continue  # nothing is claimed
        for what, following in moves(state, variant):
            if following in seen:
                continue
            seen.add(following)
            following = canonical(following)
            if following in came_from:
                continue
            came_from[following] = (state, what)
            if problem := wrong(following):
                return len(came_from), [*_way(came_from, following), problem], told
            queue.append(following)
    return len(came_from), [], told


def canonical(state: State) -> State:
    """The same state without what makes no difference: what nobody will read, and which node is which."""
    reader = None if state.told else len(state.connections) - 1
    connections = []
    attached = [0, 0, 0]
    for c, connection in enumerate(state.connections):
        if c != reader:
            if connection.closed or not (connection.inbox or connection.entry or connection.open):
                connection = _GONE
            elif connection.answer:
                connection = connection._replace(answer="")
        elif connection.closed and connection.inbox:
            connection = connection._replace(inbox=())
        if connection is not _GONE:
            attached[connection.node] |= 1 << c
        connections.append(connection)
    nodes = state.nodes
    order = sorted(NODES, key=lambda n: (nodes[n], attached[n]))
    if order != [0, 1, 2]:
        connections = [c if c is _GONE else c._replace(node=order.index(c.node)) for c in connections]
        nodes = (nodes[order[0]], nodes[order[1]], nodes[order[2]])
    return State(nodes, tuple(connections), state.at, state.told, state.committed)


def _way(came_from: dict[State, tuple[State, str] | None], state: State) -> list[str]:
    """The numbers of the nodes may change from one step to the next: they have no names in canonical states."""
    way = []
    while step := came_from[state]:
        state, what = step
        way.append(what)
    return way[::-1]


def wrong(state: State) -> str:
    """How the state contradicts what the client was told, or Raft itself; "" if it does not."""
    final = next((e.pages for e in reversed(state.committed) if e.pages), Database())
    if final.times > 1:
        return "applied twice"
    if state.told == "not applied" and final.times:
        return "said to be not applied, and is"
    if state.told == "applied" and not final.times:
        return "said to be applied, and is not"
    return ""


def moves(state: State, variant: Variant) -> Iterator[tuple[str, State]]:
    """All that can happen next, in words, and the state after it."""
    for n in NODES:
        yield from _elections(state, n, variant)
        yield from _replications(state, n)
        if state.nodes[n].leads:
            yield f"node {n} finds that it does not lead any more", _step_down(state, n, "lost")
        if state.nodes[n].leads or any(c.node == n and not c.closed for c in state.connections):
            yield f"node {n} crashes and comes back", _step_down(state, n, "")
    for c, connection in enumerate(state.connections):
        if connection.inbox and not connection.entry:
            yield from _deliveries(state, c)
    yield from _client(state, variant)


# Raft.


def _with(state: State, n: int, **changes: object) -> State:
    nodes = list(state.nodes)
    nodes[n] = nodes[n]._replace(**changes)  # type: ignore[arg-type]
    return state._replace(nodes=tuple(nodes))


def _elections(state: State, n: int, variant: Variant) -> Iterator[tuple[str, State]]:
    node = state.nodes[n]
    if node.leads:
        return
    for v in NODES:
        voter = state.nodes[v]
        term = max(node.term, voter.term) + 1
        mine = (node.log[-1].term if node.log else 0, len(node.log))
        theirs = (voter.log[-1].term if voter.log else 0, len(voter.log))
        if v == n or term > variant.terms or mine < theirs:
            continue
        after = _step_down(state, v, "lost") if voter.leads else state
        after = _with(after, v, term=term)
        # What is not known to be committed must be followed by an entry of the new term.
        log = node.log if node.commit == len(node.log) else (*node.log, Entry(term, None))
        yield f"{v} elects {n} in term {term}", _with(after, n, term=term, log=log, leads=True)


def _replications(state: State, n: int) -> Iterator[tuple[str, State]]:
    leader = state.nodes[n]
    if not leader.leads:
        return
    for f in NODES:
        follower = state.nodes[f]
        if f == n or follower.term > leader.term or (follower.leads and follower.term == leader.term):
            continue
        after = _step_down(state, f, "lost") if follower.leads else state
        after = _with(after, f, term=leader.term, log=leader.log, commit=max(follower.commit, leader.commit))
        yield f"{n} brings {f} up to date, which is not heard", after
        if leader.log and leader.log[-1].term == leader.term:
            yield f"{n} brings {f} up to date", _commit(after, n)


def _commit(state: State, n: int) -> State:
    """A majority has the whole log of this leader: it is committed, and who waits for that is answered."""
    log = state.nodes[n].log
    assert log[: len(state.committed)] == state.committed, "Raft lost what was committed"
    connections = [
        c._replace(entry=0, answer="done") if c.node == n and not c.closed and 0 < c.entry <= len(log) else c
        for c in state.connections
    ]
    return _with(state, n, commit=len(log))._replace(committed=log, connections=tuple(connections))


def _step_down(state: State, n: int, answer: str) -> State:
    """Transactions are rolled back; who waits for an entry is told that the leadership was lost. Without an `answer`
    the node crashes: it forgets all but its log, and what was sent to it."""
    connections = [
        c
        if c.node != n or c.closed
        else c._replace(
            open=None,
            entry=0,
            closed=True,
            answer=c.answer if answer and not c.entry else answer,
            inbox=c.inbox if answer else (),
        )
        for c in state.connections
    ]
    return _with(state, n, leads=False)._replace(connections=tuple(connections))


# The server.


def _deliveries(state: State, c: int) -> Iterator[tuple[str, State]]:
    """A request reaches the node."""
    connection = state.connections[c]
    request, *rest = connection.inbox
    node = state.nodes[connection.node]

    def answered(answer: str, **changes: object) -> State:
        changed = connection._replace(inbox=tuple(rest), answer=answer, **changes)  # type: ignore[arg-type]
        return state._replace(connections=(*state.connections[:c], changed, *state.connections[c + 1 :]))

    what = f"node {connection.node} runs {request!r}"
    if request == "close":
        yield what, answered(connection.answer, open=None, closed=True)
        return
    if not node.leads or connection.closed:
        yield f"{what}: does not lead", answered("not leader", open=None)
        return
    if request == "select":
        yield what, answered("applied" if node.database.times else "not applied")
        return
    others = [o for i, o in enumerate(state.connections) if i != c and o.node == connection.node]
    if any(o.open is not None or o.entry for o in others):
        yield f"{what}: busy", answered("busy")
        return
    if node.commit < len(node.log):
        return  # waits for that first
    before = connection.open or node.database
    after = _executed(request, before)
    if after is None:
        yield f"{what}: fails", answered("failed")  # and leaves the transaction open, if there is one
    elif request.startswith("begin"):
        yield what, answered("done", open=after)
    else:
        log = (*node.log, Entry(node.term, after))
        yield what, _with(answered("", open=None, entry=len(log)), connection.node, log=log)


def _executed(request: str, before: Database) -> Database | None:
    """The database after all that the request does; None if something in it fails."""
    times, sequence, applied = before
    if request == "claim":
        return Database(times, 1, applied if sequence == 1 else 0)
    for word in request.split():
        if word == "token" and sequence >= 1:
            return None
        if word in ("token", "token?"):
            if sequence < 1:
                sequence, applied = 1, 1
        elif word == "change":
            times += 1
    return Database(times, sequence, applied)


# The client.


def _client(state: State, variant: Variant) -> Iterator[tuple[str, State]]:
    if state.told:
        return
    if not state.connections:
        yield from _connect(state, variant.steps[0])
    elif state.at == len(variant.steps):
        yield from _connect(state._replace(at=state.at + 1), variant.question)
    else:
        connection = state.connections[-1]
        if connection.answer:
            yield f"the client reads {connection.answer!r}", _read(state, variant, connection.answer)
        elif connection.closed:
            yield "the client sees the connection end", _lost(state, variant)
        yield "the client waits no longer", _lost(state, variant)


def _read(state: State, variant: Variant, answer: str) -> State:
    is_asking = state.at > len(variant.steps)
    read = _on_last(state, answer="")
    if answer == "lost" or (is_asking and answer == "not leader"):
        return _lost(state, variant)
    if is_asking and answer == "busy":
        return _send(read, variant.question)
    if is_asking and answer == "done":  # then it looks at the row, on this node, which has applied the claim
        row = state.nodes[read.connections[-1].node].database
        return read._replace(told="applied" if row.applied else "not applied")
    if is_asking:
        return read._replace(told=answer)
    if answer != "done":
        return _send(read, "close")._replace(told="not applied")
    if state.at + 1 == len(variant.steps):
        return read._replace(told="applied")
    return _send(read, variant.steps[state.at + 1])._replace(at=state.at + 1)


def _lost(state: State, variant: Variant) -> State:
    """The client gives its connection up. What was open is not applied; what may have committed is to be asked."""
    state = _send(_on_last(state, answer=""), "close")
    if state.at < len(variant.steps) and variant.steps[state.at].startswith("begin"):
        return state._replace(told="not applied")
    if len(state.connections) > variant.claims:
        return state._replace(told="unknown")
    return state._replace(at=len(variant.steps))


def _connect(state: State, request: str) -> Iterator[tuple[str, State]]:
    for n in NODES:
        if state.nodes[n].leads:
            connection = Connection(n, (request,))
            yield f"the client sends {request!r} to {n}", state._replace(connections=(*state.connections, connection))


def _send(state: State, request: str) -> State:
    return _on_last(state, inbox=(*state.connections[-1].inbox, request))


def _on_last(state: State, **changes: object) -> State:
    return state._replace(
        connections=(*state.connections[:-1], state.connections[-1]._replace(**changes))  # type: ignore[arg-type]
    )


# What dqshell sends: for a statement by itself, the same with parameters, with rows, and the end of a transaction.
STATEMENT = ("token change",)
PARAMETERS = ("begin token", "change")
STEPS = ("begin token", "begin change", "commit")
TRANSACTION = ("begin change", "token")


def main() -> int:
    """Visit more states than the tests have time for."""
    terms = parser_with_size("model", __doc__).parse_args().size
    for steps in (STATEMENT, PARAMETERS, STEPS, TRANSACTION):
        number, way, told = explore(Variant(steps, claims=2, terms=terms))
        print(f"{steps}: {number} states; told: {', '.join(sorted(told - {''}))}", *way, sep="\n  ", flush=True)
        if way:
            return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
