"""A real cluster of LXD, whose dqlite is behind its HTTPS server."""

import json
import shutil
import time
from pathlib import Path

import pytest

from dqshell.driver import Limits, Network, Session
from dqshell.driver.transport import Tls, dialer
from dqshell.driver.transport.dial import connect
from dqshell.errors import NodeUnreachable
from tests.cli.program import Finished, within
from tests.driver.nodes import Notices, wait_until
from tests.facts import Facts
from tests.guides.reader import Reader
from tests.hosts.pages import block
from tests.peers.conftest import Member

pytestmark = [pytest.mark.peers, pytest.mark.timeout(300)]


def dqshell(member: Member, *words: str, transport: str = "lxd", at: Member | None = None) -> Finished:
    """Run it as `member`, which trusts its own cluster.crt, by way of another one if `at` says so."""
    way = ["-s", (at or member).address, "--transport", transport, *member.pair]
    trust = [] if transport == "tcp" else ["--pin", str(member.home / "cluster.crt")]
    return within(*way, *trust, *words)


def test_every_member_opens_every_other(lxd: list[Member]) -> None:
    def nodes(member: Member, at: Member) -> list[tuple[str, str, str | None]]:
        found = json.loads(dqshell(member, "nodes", "-f", "json", at=at).stdout)
        return sorted((node["address"], node["role"], node["error"]) for node in found)

    all_well = [(member.address, "voter", None) for member in lxd]
    wait_until(lambda: nodes(lxd[0], lxd[0]) == all_well, "LXD has not made a voter of each")
    for member in lxd:
        for at in lxd:
            assert nodes(member, at) == all_well


def test_sql_is_led_to_the_leader(lxd: list[Member]) -> None:
    for at in lxd:
        done = dqshell(lxd[0], "db.bin", "SELECT name, address FROM nodes ORDER BY id", at=at)
        assert done.stdout == "".join(f"m{number}|{member.address}\n" for number, member in enumerate(lxd, 1))
        assert done.stderr == ""


def test_leadership_can_be_moved(lxd: list[Member]) -> None:
    before = dqshell(lxd[0], "leader").stdout.strip()
    target = next(member for member in lxd if member.address != before)
    assert dqshell(lxd[0], "transfer", "--yes", target.address).code == 0
    assert dqshell(lxd[0], "leader").stdout.strip() == target.address


def test_members_have_the_names_that_lxd_gives_them(lxd: list[Member]) -> None:
    for number, member in enumerate(lxd, 1):
        done = dqshell(lxd[0], "plan", "drain", f"m{number}")
        assert done.code == 0, done.stderr
        assert member.address in dqshell(lxd[0], "transfer", "--dry-run", f"M{number}").stdout
    assert dqshell(lxd[0], "plan", "drain", "m4").code == 2


def test_what_lxd_takes_back_is_left_to_lxd(lxd: list[Member]) -> None:
    done = dqshell(lxd[0], "remove", "--yes", lxd[2].address)
    assert (done.code, "lxc cluster remove m3" in done.stderr) == (7, True)
    done = dqshell(lxd[0], "assign", "--yes", lxd[2].address, "spare")
    assert (done.code, "cluster.max_voters" in done.stderr) == (7, True)
    rows = [line.split() for line in dqshell(lxd[0], "nodes").stdout.splitlines()]
    assert [(role, name) for _, _, role, _, name in rows] == [("voter", "m1"), ("voter", "m2"), ("voter", "m3")]


def test_the_name_in_the_certificate_is_checked_not_the_address(lxd: list[Member]) -> None:
    member = lxd[1]
    way = ["-s", member.address, "--transport", "lxd", *member.pair, "--ca", str(member.home / "cluster.crt")]
    assert within(*way, "leader").code == 0
    by_address = within(*way, "--server-name", member.address.partition(":")[0], "leader")
    assert by_address.code == 3
    assert "it is not for the expected name '127.0.0.12'" in by_address.stderr


@pytest.mark.parametrize("given", [True, False])
def test_the_clusters_own_certificate_is_no_members(lxd: list[Member], given: bool) -> None:
    home = lxd[0].home
    pair = ["-c", str(home / "cluster.crt"), "-k", str(home / "cluster.key")] if given else []
    way = ["-s", lxd[0].address, "--transport", "lxd", *pair, "--pin", str(home / "cluster.crt")]
    done = within(*way, "leader")
    assert done.code == 3
    assert "HTTP: 403 Forbidden: invalid client certificate" in done.stderr
    assert "server.crt and server.key" in done.stderr


@pytest.mark.parametrize(
    ("transport", "said"),
    [
        ("tls", ["--transport lxd"]),  # LXD 5.0 stays silent, and later ones answer in HTTP
        ("tcp", ["closes the connection", "--cert"]),
        ("microcluster", ["HTTP: 404 Not Found", "--transport"]),
    ],
)
def test_the_wrong_transport_is_named(lxd: list[Member], transport: str, said: list[str]) -> None:
    done = dqshell(lxd[0], "--timeout", "3", "leader", transport=transport)
    assert done.code == 3
    for words in said:
        assert words in done.stderr


def test_the_profile_needs_nothing_but_its_name(lxd: list[Member]) -> None:
    for member in lxd:
        where = {"LXD_DIR": str(member.home)}
        done = within("-C", "lxd", "-e", "SELECT name FROM nodes ORDER BY id", **where)
        assert (done.code, done.stdout, done.stderr) == (0, "m1\nm2\nm3\n", "")
        [row] = [row for row in json.loads(within("profiles", "-f", "json", **where).stdout) if row["name"] == "lxd"]
        assert (row["state"], set(row["servers"].split(","))) == ("found", {one.address for one in lxd})
        assert within("-C", "lxd", "typo", "--no-create", "SELECT 1", **where).code == 7


def test_the_examples_of_the_guides(lxd: list[Member], tmp_path: Path) -> None:
    reader = Reader(tmp_path, [member.address for member in lxd], LXD_DIR=str(lxd[0].home))
    for name in "server.crt", "server.key", "cluster.crt":
        shutil.copy(lxd[0].home / name, tmp_path)
    assert reader.run(block("reaching", "--transport lxd")).stdout == Facts(*reader.addresses)

    lxd[0].lxc("profile", "create", "web")
    wait_until(lambda: "web" in reader.run(block("history", "--grep web")).stdout, "the history lacks the profile")

    wait_until(lambda: dqshell(lxd[0], "health", "db.bin").code == 0, "the cluster is not green")
    assert reader.type(block("applications", "-C lxd health", {"microceph": "lxd"})) == Facts("green", "m2", "lxd.db")
    assert dqshell(lxd[0], "leader").stdout.strip() == lxd[2].address


def test_a_leader_that_dies_is_replaced(lxd: list[Member]) -> None:
    """The last of these tests: the members are not what they were."""
    home = lxd[0].home
    tls = Tls(f"{home}/server.crt", f"{home}/server.key", pin=f"{home}/cluster.crt")
    network = Network(2.0, dialer("lxd", tls))
    listener = Notices()
    limits = Limits(wait=60.0)
    servers = [member.address for member in lxd]
    with Session(servers, "db.bin", limits=limits, network=network, listener=listener) as session:
        session.connect()
        leader = next(member for member in lxd if member.address == session.node)
        leader.process.kill()
        leader.process.wait()
        wait_until(lambda: not accepts(leader.address), "it is dead")
        rows = [row for page in session.run("SELECT count(*) FROM nodes").pages for row in page]
        assert rows == [(3,)]
        assert session.node != leader.address
    assert any("the new leader" in heard for heard in listener.heard)


def accepts(address: str) -> bool:
    try:
        connect(address, time.monotonic() + 1).close()
    except NodeUnreachable:
        return False
    return True


def test_the_past_of_lxds_own_database(lxd: list[Member]) -> None:
    leader = dqshell(lxd[0], "leader").stdout.strip()
    directory = str(next(member for member in lxd if member.address == leader).home / "database" / "global")
    change = "UPDATE nodes SET description = {} WHERE id = 2"
    assert dqshell(lxd[0], "db.bin", change.format("'changed'")).code == 0
    done = within("history", "db.bin", "--directory", directory, "--table", "nodes", "--key", "2", "-f", "json")
    found = [one for one in json.loads(done.stdout) if one["before"] and one["after"]]
    told = next(one for one in reversed(found) if one["before"]["description"] != one["after"]["description"])
    assert told["after"] == {**told["before"], "description": "changed"}
    assert (
        within("--directory", directory, "db.bin", "SELECT description FROM nodes WHERE id = 2").stdout == "changed\n"
    )
    undo = within("history", "db.bin", "--directory", directory, "--undo", str(told["entry"])).stdout
    # LXD has written its heartbeat into the row since, so it stays as it is, and that is said.
    assert "description" in undo
