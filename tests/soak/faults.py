"""What the campaigns do to the nodes, and to the network between the nodes or between the client and the nodes."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from random import Random

from dqshell.config.sandbox_file import SandboxNode
from dqshell.errors.classes import SandboxError
from dqshell.sandbox.local import Sandbox
from tests.aftermath.client import TRANSFER, VOTER, Client, Failure
from tests.partitions.sites import CLIENT, PORT, Site, host

from .bare import Seen

type Nodes = Sequence[SandboxNode]


@contextmanager
def _killed(cluster: Sandbox, nodes: Nodes) -> Iterator[None]:
    for node in nodes:
        cluster.kill(node.number)
    yield
    for node in nodes:
        cluster.start(node.number)


@contextmanager
def _frozen(cluster: Sandbox, nodes: Nodes, then_killed: bool = False) -> Iterator[None]:
    for node in nodes:
        cluster.pause(node.number)
    yield
    if then_killed:
        with _killed(cluster, nodes):
            return
    for node in nodes:
        cluster.resume(node.number)


@contextmanager
def _leader_stopped(cluster: Sandbox, leader: SandboxNode, _followers: Nodes) -> Iterator[None]:
    try:
        cluster.stop(leader.number)
    except SandboxError:  # 1.18.2 may hang in its shutdown for minutes, so kill it, as systemd does
        cluster.kill(leader.number)
    yield
    cluster.start(leader.number)


@contextmanager
def _transfer(cluster: Sandbox, leader: SandboxNode, followers: Nodes) -> Iterator[None]:
    # It fails if the node leads no more, or dies of the request.
    with suppress(Failure, OSError), Client(cluster, leader.address) as client:
        client.ask(TRANSFER, followers[0].id)
    yield


@contextmanager
def _slow_transfer(cluster: Sandbox, leader: SandboxNode, followers: Nodes) -> Iterator[None]:
    """The next leader is frozen, so that the present one refuses commits for a while, and then may lead on."""
    with ExitStack() as stack, _frozen(cluster, followers[:1]):
        with suppress(OSError):
            client = stack.enter_context(Client(cluster, leader.address))
            client.send(TRANSFER, followers[0].id)
            stack.callback(_await_any_answer, client)
        yield


def _await_any_answer(client: Client) -> None:
    with suppress(Failure, OSError):
        client.receive()


# Each takes the cluster, its leader and the other voters, and lasts for a `with` block. It mends only the nodes that it
# has hit, and raises SandboxError if one of them has ended by itself.
OF_NODES: dict[str, Callable[[Sandbox, SandboxNode, Nodes], AbstractContextManager[None]]] = {
    "transfer": _transfer,
    "slow-transfer": _slow_transfer,
    "leader-stopped": _leader_stopped,
    "leader-killed": lambda cluster, leader, _: _killed(cluster, [leader]),
    "leader-frozen": lambda cluster, leader, _: _frozen(cluster, [leader]),
    "follower-killed": lambda cluster, _, followers: _killed(cluster, followers[:1]),
    "follower-frozen": lambda cluster, _, followers: _frozen(cluster, followers[:1]),
    "followers-killed": lambda cluster, _, followers: _killed(cluster, followers),
    "followers-frozen": lambda cluster, _, followers: _frozen(cluster, followers),
    "followers-frozen-and-killed": lambda cluster, _, followers: _frozen(cluster, followers, then_killed=True),
    "all-killed": lambda cluster, leader, followers: _killed(cluster, [leader, *followers]),
}

# The faults of the network need a Site, and `cause` begins them.
AMONG_NODES = (
    *("deaf follower", "mute follower", "lagging follower"),
    *("follower deaf to the leader", "followers deaf to each other"),
    *("deaf leader", "mute leader", "large packets to a follower"),
)
OF_THE_CLIENT = (
    *("dropped connections", "large requests", "large answers", "all answers", "slow client"),
    *("client cut from the leader", "client cut from a follower", "client cut from all"),
)


def cause(site: Site, kind: str, seen: Seen, random: Random) -> None:
    """Begin a fault, which lasts until the site heals. `seen`: the cluster before it."""
    leader = next(node for node in site.nodes if node.address == seen.leader)
    followers = [node for node in site.nodes if node is not leader and seen.roles.get(node.address) == VOTER]
    followers = followers or [node for node in site.nodes if node is not leader]
    random.shuffle(followers)
    if kind in AMONG_NODES:
        _among_nodes(site, kind, leader, followers)
    else:
        _of_the_client(site, kind, leader, followers[0])


def _among_nodes(site: Site, kind: str, leader: SandboxNode, followers: list[SandboxNode]) -> None:
    node = leader if kind.endswith("leader") and not kind.startswith("follower") else followers[0]
    if kind == "lagging follower":
        site.slow(node)
        site.fill("ballast", 600_000)
    elif kind == "follower deaf to the leader":
        site.deafen(node, leader)
    elif kind == "followers deaf to each other":
        site.deafen(node, followers[1] if followers[1:] else leader)
    elif kind == "large packets to a follower":
        for other in (leader, *followers[1:]):
            site.switch.drop_large(host(other), host(node))
    elif kind.startswith("deaf"):
        site.deafen(node)
    else:
        site.mute(node)


def _of_the_client(site: Site, kind: str, leader: SandboxNode, follower: SandboxNode) -> None:
    if kind == "dropped connections":
        site.drop_connections()
    elif kind == "large requests":
        site.drop_large_requests()
    elif kind == "large answers":
        site.drop_large_answers()
    elif kind == "all answers":
        site.switch.rule(f"ip saddr {host(leader)} ip daddr {CLIENT} tcp sport {PORT} drop")
    elif kind == "slow client":
        site.slow_client()
    else:
        site.cut_client(*{"leader": [leader], "follower": [follower], "all": []}[kind.rsplit(maxsplit=1)[-1]])
