"""Members that are dialled at other addresses than their own: --via, the setting, and connect(via=)."""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from dqshell.driver import Network, connect
from dqshell.driver.transport import Tls, Via, dialer
from dqshell.errors.classes import ConfigurationError, ConnectionLost, NoAnswer
from dqshell.errors.facts import ExitCode
from dqshell.sandbox.local import Sandbox
from tests.certificates import Pair
from tests.cli.program import within
from tests.driver.proxy import Cut, Proxy
from tests.driver.secured import over_tls
from tests.driver.strangers import listener
from tests.driver.transport.test_upgrade import SWITCHED, server
from tests.facts import Facts

A, B = "a.invalid:9001", "b.invalid:9001"


@pytest.fixture
def tunnels(cluster: Sandbox) -> Iterator[list[Proxy]]:
    proxies = [Proxy(address) for address in cluster.addresses]
    yield proxies
    for proxy in proxies:
        proxy.close()


def pairs(tunnels: list[Proxy]) -> list[str]:
    return [f"{proxy.node}={proxy.address}" for proxy in tunnels]


@pytest.mark.parametrize("way", ["options", "one option", "list", "table", "dsn", "end of a tunnel"])
def test_all_members_are_asked_through_their_tunnels(tunnels: list[Proxy], tmp_path: Path, way: str) -> None:
    options = [word for pair in pairs(tunnels) for word in ("--via", pair)]
    table = "".join(f'"{proxy.node}" = "{proxy.address}"\n' for proxy in tunnels)
    (tmp_path / "config").write_text(f"[clusters.list]\nvia = {pairs(tunnels)}\n[clusters.table.via]\n{table}")
    words = {
        "options": options,
        "one option": ["--via", ",".join(pairs(tunnels))],
        "dsn": ["-s", f"dqlite://{tunnels[0].node}/?{'&'.join(f'via={pair}' for pair in pairs(tunnels))}"],
        "end of a tunnel": ["-s", tunnels[0].address, *options],
    }.get(way, ["-C", way])
    done = within(*words, "nodes", DQSHELL_CONFIG=str(tmp_path / "config"))
    assert (done.code, done.stdout) == (ExitCode.OK, Facts(*(proxy.node for proxy in tunnels))), done
    assert not any(proxy.address in done.stdout for proxy in tunnels)
    assert all(proxy.wires for proxy in tunnels)


def test_a_write_that_a_tunnel_cuts_off_may_still_arrive(tunnels: list[Proxy], database: str) -> None:
    via = {proxy.node: proxy.address for proxy in tunnels}
    with closing(connect(database=database, via=via, autocommit=True, create=True)) as connection:
        connection.execute("CREATE TABLE t (n)")
        for wire in next(proxy for proxy in tunnels if proxy.node == connection.session.node).wires:
            wire.arm(Cut("client", 0, "fin"))
        with pytest.raises(ConnectionLost, match="tunnel") as caught:
            connection.session._state.link.connection.exec("INSERT INTO t VALUES (1)")
    assert caught.value.advice == NoAnswer("").advice


def test_the_host_header_is_that_of_the_member(shared: Pair) -> None:
    requests: list[str] = []
    with listener(over_tls(shared, server(SWITCHED, requests=requests))) as address:
        dial = dialer("microcluster", Tls(*shared), via=Via({A: address}))
        with Network(dial_=dial).connect(A) as connection:
            assert connection.leader().id == 7
    assert f"\r\nHost: {A}\r\n" in requests[0]


def test_a_tunnel_that_does_not_run_is_named(free_port: int) -> None:
    done = within("--via", f"{A}=127.0.0.1:{free_port}", "library", "SELECT 1")
    assert (done.code, done.stderr) == (ExitCode.NO_LEADER, Facts(A, f"via 127.0.0.1:{free_port}", "tunnel"))


@pytest.mark.parametrize(
    ("text", "fact"),
    [
        (A, "MEMBER=ADDRESS"),
        (f"{A}=", "MEMBER=ADDRESS"),
        (f"{A}=19001", "not an address"),
        (f"2={A}", "not an address"),
        (f"{A}=c.invalid:1,{A}=c.invalid:2", "two addresses"),
        (f"{A}=c.invalid:1,{B}=c.invalid:1", "cannot both be"),
    ],
)
def test_mistakes_are_refused(text: str, fact: str) -> None:
    done = within("-s", A, "--via", text, "nodes")
    assert (done.code, done.stderr) == (ExitCode.USAGE, Facts("--via", fact))
    with pytest.raises(ConfigurationError, match=fact):
        connect(A, "library", via=text)


def test_only_the_missing_tunnels_are_advised(free_port: int) -> None:
    via = Via({A: f"127.0.0.1:{free_port}"})
    ssh, options = via.advice([A, B], [A]).splitlines()[1:]
    port = ssh.split()[2].partition(":")[0]
    assert (port != str(free_port), ssh.count("-L")) == (True, 1)
    assert options.split() == ["--via", f"{A}=127.0.0.1:{free_port}", "--via", f"{B}=127.0.0.1:{port}"]
    assert via.advice([A, B], [B]) == via.advice([A, B], []) == ""  # one is reached directly, or nothing is
