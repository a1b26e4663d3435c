"""A command that changes something never takes another node in place of one that is gone."""

import pytest

from dqshell.cluster.status.cluster_view import Node, View
from dqshell.errors import InterfaceError
from tests.cli.program import within
from tests.conftest import ClusterFactory
from tests.facts import Facts

PORT = 9001  # nothing connects to these nodes
GENERATED = 0x4DB1_7185_8C31_55BE
MEMBERS = {
    f"127.0.0.21:{PORT}": 41,
    f"db12.rack.invalid:{PORT}1": GENERATED,
    f"[fd00::21]:{PORT}": 0xDB17_0000_0000_0001,
    f"spare.invalid:{PORT}": 0x9001_0000_0000_0001,
    f"other.invalid:{PORT}": 47110,
}
BY_IP, BY_NAME, BY_IPV6, *_ = MEMBERS


def view_of(members: dict[str, int | None]) -> View:
    view = View([Node(address, id) for address, id in members.items()])
    view.names = lambda: {BY_IP: "m21"}
    return view


@pytest.mark.parametrize(
    ("word", "address"),
    [
        ("127.0.0.21", BY_IP),
        ("127.0.0.21:", BY_IP),
        ("41", BY_IP),
        ("0x29", BY_IP),
        ("M21", BY_IP),
        ("db12", BY_NAME),
        ("db12.rack.invalid", BY_NAME),
        (f":{PORT}1", BY_NAME),
        ("4db", BY_NAME),
        ("0x4DB171", BY_NAME),
        (str(GENERATED)[:4], BY_NAME),
        ("fd00::21", BY_IPV6),
        ("[fd00::21]", BY_IPV6),
    ],
)
def test_whole_names_and_the_beginning_of_a_generated_id_are_accepted(word: str, address: str) -> None:
    assert view_of({**MEMBERS}).find(word).address == address


@pytest.mark.parametrize(
    "word",
    [
        "127.0.0.2",
        "127",
        "[fd00::2",
        "db1",  # also begins an id
        "db12.rack",
        f"db12.rack.invalid:{PORT}",
        f"{PORT}",  # also begins an id
        "4",
        "0x4",
        "0x41",
        "4711",
        "m2",
        "0x",
    ],
)
def test_what_only_begins_like_another_node_is_refused(word: str) -> None:
    with pytest.raises(InterfaceError, match=r"is not a node|more than one"):
        view_of({**MEMBERS}).find(word)


def test_a_port_is_matched_whole() -> None:
    view = view_of({BY_NAME: GENERATED})
    assert view.find(f":{PORT}", lenient=True).address == BY_NAME
    with pytest.raises(InterfaceError) as caught:
        view.find(f":{PORT}")
    assert caught.value.advice == Facts("whole address")


def test_a_host_with_two_nodes_names_neither() -> None:
    with pytest.raises(InterfaceError, match="more than one"):
        view_of({"n1.invalid:1": 1, "n1.invalid:2": 2}).find("n1.invalid")


def sandbox(*numbers: int) -> View:
    return view_of({f"127.0.0.1:{PORT + number - 1}": 1 if number == 1 else GENERATED + number for number in numbers})


def test_the_nodes_of_a_sandbox_keep_their_numbers() -> None:
    assert sandbox(1, 3, 4).find("3").id == sandbox(1, 3, 4).find("3", lenient=True).id == GENERATED + 3
    for view, removed in (sandbox(1, 3, 4), "2"), (sandbox(2, 3, 4), "1"):
        with pytest.raises(InterfaceError, match=r"is not a node|more than one"):
            view.find(removed)


@pytest.mark.parametrize(
    ("word", "address"), [("127.0", BY_IP), ("127.0.0.21", BY_IP), ("db12.r", BY_NAME), ("[fd", BY_IPV6)]
)
def test_the_next_leader_may_be_abbreviated(word: str, address: str) -> None:
    assert view_of({**MEMBERS}).find_abbreviated(word).address == address


@pytest.mark.parametrize("word", ["127.0.0.2", "[fd00::2", "fd00::2", "4", ""])
def test_an_ip_address_or_an_ambiguous_word_abbreviates_nothing(word: str) -> None:
    with pytest.raises(InterfaceError, match=r"is not a node|more than one"):
        view_of({**MEMBERS}).find_abbreviated(word)


def test_a_whole_name_goes_before_an_abbreviation() -> None:
    assert sandbox(1, 3, 4).find_abbreviated("3").id == GENERATED + 3


def test_a_second_remove_takes_no_other_node(fresh_cluster: ClusterFactory, free_port: int) -> None:
    servers = ("-s", fresh_cluster(1).addresses[0])
    for host, id in ("127.0.0.2", "4"), ("127.0.0.21", "41"):
        assert within(*servers, "add", "--yes", "--force", f"{host}:{free_port}", "--id", id).code == 0
    assert within(*servers, "remove", "--yes", "127.0.0.2").code == 0
    for words in ("remove", "--yes", "127.0.0.2"), ("remove", "--yes", "4"), ("weight", "127.0.0.2", "5"):
        done = within(*servers, *words)
        assert (done.code, done.stderr) == (2, Facts("is not a node"))
    assert "127.0.0.21:" in within(*servers, "nodes").stdout


def test_a_command_that_only_looks_takes_any_beginning(fresh_cluster: ClusterFactory) -> None:
    [address] = fresh_cluster(1).addresses
    assert within("-s", address, "describe", address[:-1]).stdout.startswith(f"{address}|")
    assert within("-s", address, "weight", address[:-1], "5").code == 2


def test_transfer_takes_any_unique_beginning(fresh_cluster: ClusterFactory) -> None:
    [address] = fresh_cluster(1).addresses
    for option in (), ("--expect-leader", "127.0"):
        assert within("-s", address, "transfer", *option, address[:-1]).stdout == Facts(address, "leads already")
