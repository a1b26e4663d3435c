"""A member that answers anything is alive. Nobody is told to start it, and no recovery goes ahead beside it."""

import re
import shutil
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from dqshell.cluster.status.health import Health
from dqshell.data_directory.configuration import RaftConfiguration, StoredMember
from dqshell.driver import VOTER
from dqshell.driver.transport import Tls
from tests.certificates import Pair, make
from tests.cli.program import Finished, within
from tests.cluster.views import voters
from tests.conftest import UNHURRIED_MS, ClusterFactory, running_sandbox
from tests.data_directory import build
from tests.driver.secured import Behaviour, failure, over_tls
from tests.driver.strangers import answers, hangs_up, listener, nobody
from tests.driver.transport.test_upgrade import answer
from tests.facts import Facts

pytestmark = pytest.mark.slow

FORBIDDEN = answer("403 Forbidden", "403 invalid client certificate")
WEB_PAGE = answer("403 Forbidden", "<html><title>Welcome</title></html>", "text/html")

# For each kind of peer: how many of them it takes to refuse the recovery of the third member; None if no number does.
REFUSED_FROM = {
    "403": 1,
    "alert": 1,
    "503": 2,
    "unknown certificate": 2,
    "TLS, and then an end": 2,
    "web page": None,
    "web server without TLS": None,
    "ssh": None,
    "proxy without a node": None,
}
ONLY_HANG_UP = "proxy without a node", "TLS, and then an end"


@pytest.fixture(scope="module")
def ours(tmp_path_factory: pytest.TempPathFactory) -> Pair:
    return make(tmp_path_factory.mktemp("ours"), "ours", "DNS:cluster")


@pytest.fixture(scope="module")
def peers(ours: Pair, tmp_path_factory: pytest.TempPathFactory) -> dict[str, Behaviour]:
    other = make(tmp_path_factory.mktemp("other"), "other", "DNS:cluster")
    return {
        "403": over_tls(ours, answers(FORBIDDEN), trusts=None),
        "alert": over_tls(ours, trusts=other.cert),
        "503": over_tls(ours, answers(answer("503 Service Unavailable")), trusts=None),
        "unknown certificate": over_tls(other),
        "TLS, and then an end": over_tls(ours, hangs_up, trusts=None),
        "web page": over_tls(ours, answers(WEB_PAGE), trusts=None),
        "web server without TLS": answers(answer("400 Bad Request")),
        "ssh": answers(b"SSH-2.0-OpenSSH_9.2\r\n"),
        "proxy without a node": hangs_up,
    }


@pytest.fixture
def recover_beside(ours: Pair, tmp_path: Path) -> Iterator[Callable[..., Finished]]:
    """Recover the first of three voters. These peers have the addresses of the next ones, and the rest is stopped."""
    with ExitStack() as stack:

        def recover(others: list[Behaviour], *words: str, host: str = "localhost") -> Finished:
            # A host with a name counts as another machine.
            addresses = [stack.enter_context(nobody()).replace("127.0.0.1", "localhost") for _ in range(3)]
            for position, peer in enumerate(others, 1):
                addresses[position] = stack.enter_context(listener(peer)).replace("127.0.0.1", host)
            members = tuple(StoredMember(id, address, VOTER) for id, address in enumerate(addresses, 1))
            home = tmp_path / f"data{len(list(tmp_path.iterdir()))}"
            home.mkdir()
            build.Home(home).snapshot(3, members=RaftConfiguration(members, 1))
            config = tmp_path / "config.toml"
            settings = f"servers = '{addresses[1]}'\ntransport = 'incus'\ncert = '{ours.cert}'\nkey = '{ours.key}'"
            config.write_text(f"[clusters.prod]\n{settings}\n")
            return within("recover", str(home), "--keep", "1", "-C", "prod", *words, DQSHELL_CONFIG=str(config))

        yield recover


@pytest.mark.usefixtures("no_route_out")
@pytest.mark.parametrize("count", [1, 2])
@pytest.mark.parametrize("kind", REFUSED_FROM)
def test_recover_counts_what_may_be_a_node_as_running(recover_beside, peers, kind: str, count: int) -> None:
    done = recover_beside([peers[kind]] * count, "--yes")
    least = REFUSED_FROM[kind]
    if least is not None and count >= least:
        assert (done.code, done.stderr) == (7, Facts("not done", "may still be in use", "dqshell health -C prod"))
    else:
        assert (done.code, done.stderr) == (0, Facts("gave no usable answer")), done


@pytest.mark.usefixtures("no_route_out")
def test_a_web_server_on_this_machine_is_not_taken_for_a_lost_member(recover_beside, peers) -> None:
    assert recover_beside([peers["web page"]], "--yes", host="127.0.0.1").code == 0
    assert recover_beside([peers["proxy without a node"]], "--yes", host="127.0.0.1").code == 7


@pytest.mark.usefixtures("no_route_out")
def test_a_rejection_yields_to_force_and_only_warns_in_a_dry_run(recover_beside, peers, tmp_path: Path) -> None:
    rehearsed = recover_beside([peers["403"]], "--dry-run")
    assert (rehearsed.code, rehearsed.stderr) == (0, Facts("a real run would be refused", "rejects this machine"))
    refused = recover_beside([peers["403"]], "--yes")
    assert refused.stderr == Facts("403 Forbidden", "do not recover", "--force")
    assert not list(tmp_path.glob("*.before-*"))
    forced = recover_beside([peers["403"]], "--yes", "--force")
    assert (forced.code, forced.stderr) == (0, Facts("forced, although", "may still be in use", "rejects this machine"))


@pytest.mark.parametrize("kind", [kind for kind in REFUSED_FROM if kind not in ONLY_HANG_UP])
def test_health_neither_starts_nor_gives_up_a_voter_that_answers(ours: Pair, peers, kind: str) -> None:
    cluster = voters(3)
    cluster.kill(2)
    cluster.kill(3)
    cluster.nodes[0].named_leader, cluster.nodes[0].is_leader = "", False
    with listener(peers[kind]) as address:
        cluster.nodes[1].error = failure(address, Tls(*ours), "incus")
    health = Health(cluster.view, {}, None)
    said = " ".join([health.summary, *health.problems, health.hint])
    assert said == Facts("1 online", "`dqshell health` on the machine of n2.invalid:1")
    assert not re.search(r"start (n3.invalid:1 and )?n2|n2.invalid:1 does not answer", said)
    is_no_node = REFUSED_FROM[kind] is None  # `recover` goes ahead beside it, too
    assert ("dqshell recover" in said, "NO QUORUM" in said) == (is_no_node, is_no_node)
    is_rejected = REFUSED_FROM[kind] == 1
    assert (said == Facts("rejects this machine", "removed", "still trusted")) == is_rejected
    assert ("start n3" in said) != is_rejected  # two members that a recovery has left out would be a majority


def test_a_leader_that_rejects_us_is_no_fault_of_the_network(ours: Pair, peers) -> None:
    cluster = voters(3)
    cluster.kill(1)
    cluster.nodes[0].is_leader = False
    with listener(peers["403"]) as address:
        cluster.nodes[0].error = failure(address, Tls(*ours), "incus")
    cluster.nodes.append(cluster.nodes.pop(0))  # the list of members is that of the first node
    health = Health(cluster.view, {}, None)
    assert health.problems[0] == Facts("n1.invalid:1 leads", "rejects this machine", "still trusted")
    assert not re.search("firewall|cannot reach|takes no connections", f"{health.summary} {health.problems}")


def test_real_nodes_that_need_certificates_are_running(launcher: list[str], ours: Pair) -> None:
    with running_sandbox(3, UNHURRIED_MS, launcher, tls=True) as cluster:
        cluster.kill(3)
        node = cluster.nodes[2]
        wrong = ["--cert", ours.cert, "--key", ours.key, "--ca", str(cluster.cert)]
        health = within("-s", ",".join(cluster.addresses), *wrong, "health", "--directory", node.home)
        assert (health.code, health.stdout) == (3, Facts("are running, but reject this machine")), health
        assert "Start it" not in health.stdout
        copy = shutil.copytree(node.home, Path(cluster.directory) / "copy")
        done = within("recover", str(copy), "--keep", node.address, "--yes")
        assert (done.code, done.stderr) == (7, Facts("a majority of the voters accepts connections", "-C")), done


def test_a_dry_run_on_an_archive_only_warns_of_the_live_cluster(fresh_cluster: ClusterFactory, tmp_path: Path) -> None:
    node = fresh_cluster(1).nodes[0]
    assert within("-s", node.address, "--yes", "shop", "CREATE TABLE t(a)").code == 0
    archive = str(tmp_path / "archive")
    assert within("archive", node.home, archive).code == 0
    done = within("recover", archive, "--keep", node.address, "--dry-run")
    assert (done.code, done.stderr) == (0, Facts("a real run would be refused", f"{node.address} leads")), done
    assert within("recover", archive, "--keep", node.address, "--yes").code == 7
    assert within("recover", node.home, "--keep", node.address, "--dry-run").code == 7
