"""The wire is cut within TLS, behind a request's bytes or its answer's: is what is said about the statement true?"""

import pytest

from dqshell.driver import Session
from dqshell.errors import Error, Outcome
from dqshell.sandbox.local import Sandbox
from tests.driver.proxy import Cut, Proxy, Side, Way, Wire, through

SIDES: tuple[Side, Side] = ("client", "server")
STEP = 3  # bytes from one cut to the next; a record is held back until its last byte is there


def wire_of(session: Session, proxies: dict[str, Proxy]) -> Wire:
    """The one over which the session's next statement goes."""
    session.connect()
    connection = session._state.link.connection
    assert connection is not None
    port = connection._stream._socket.getsockname()[1]
    return next(wire for wire in proxies[connection.address].wires if wire.client_port == port)


@pytest.mark.slow
@pytest.mark.parametrize("way", ["fin", "rst"])
def test_what_is_said_of_a_write_is_true_wherever_tls_is_cut(tls_cluster: Sandbox, database: str, way: Way) -> None:
    said: dict[int, Outcome] = {}
    with (
        through(tls_cluster.addresses) as proxies,
        Session(tls_cluster.addresses, database, create=True, network=tls_cluster.network) as session,
    ):

        def attempt(cut: Cut | None) -> dict[Side, int]:
            number = 1_000_000 + len(said)
            wire = wire_of(session, proxies)
            wire.arm(cut)
            try:
                session.run(f"INSERT INTO t VALUES ({number})")
                said[number] = Outcome.APPLIED
            except Error as error:
                said[number] = error.outcome
            return dict(wire.passed)

        session.run("CREATE TABLE t (n)")
        lengths = attempt(None)
        for side in SIDES:
            for after in [*range(0, lengths[side], STEP), lengths[side] - 1]:
                attempt(Cut(side, after, way))
    with Session(tls_cluster.addresses, database, network=tls_cluster.network) as session:
        session.run("INSERT INTO t VALUES (0)")  # behind this, everything that was sent before is decided
        held = [row[0] for page in session.run("SELECT n FROM t WHERE n > 0").pages for row in page]
    assert len(held) == len(set(held)), "nothing was sent twice"
    for number, outcome in said.items():
        assert outcome is Outcome.UNKNOWN or (outcome is Outcome.APPLIED) == (number in held), number
    unknown = {number for number, outcome in said.items() if outcome is Outcome.UNKNOWN}
    assert unknown & set(held), "some were applied"
    assert unknown - set(held), "and some were not"
