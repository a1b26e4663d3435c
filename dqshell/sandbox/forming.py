"""Prepare a new sandbox: free ports, a certificate, and one cluster of its nodes."""

import socket
import subprocess
from collections.abc import Collection, Iterable, Mapping

from ..cluster.status.cluster_probe import probe_nodes
from ..config.sandbox_file import SandboxRecord
from ..driver import SPARE, VOTER, Network
from ..errors import Error
from ..errors.classes import SandboxError
from ..system.deadline import Deadline

HOST = "127.0.0.1"

# The time for one answer of a node, and for all nodes to form a cluster. Only a machine in trouble reaches these
# limits: with libdqlite's own timing, each voter takes about one second.
_ANSWER_LIMIT_SECONDS = 10.0
_FORM_LIMIT_SECONDS = 30.0
_POLL_SECONDS = 0.003

_HOST_NAME = "dqshell-sandbox"  # in the certificate
_OPENSSL = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650".split()


class PortTaken(SandboxError):
    """A port that a node needs is in use."""

    def __init__(self, port: int) -> None:
        super().__init__(
            f"port {port} of {HOST} is taken by another program",
            advice=f"To see which program, run `ss -ltnp 'sport = :{port}'`; "
            "`dqshell sandbox up --port PORT` uses other ports.",
        )


def check_ports(ports: Iterable[int]) -> None:
    """Raise PortTaken for the first port that is not free."""
    for port in ports:
        with socket.socket() as probe:
            # As the nodes do, so that recently closed connections do not matter.
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                probe.bind((HOST, port))
            except PermissionError:
                raise SandboxError(f"port {port} is reserved for root", advice="Choose a port from 1024 on.") from None
            except OSError:
                raise PortTaken(port) from None


def make_certificate(sandbox: SandboxRecord) -> None:
    """Make the self-signed certificate and its key, which all nodes and clients share. Raises SandboxError.

    They correspond to cluster.crt and cluster.key in go-dqlite.
    """
    subject = ["-subj", f"/CN={_HOST_NAME}", "-addext", f"subjectAltName=DNS:{_HOST_NAME},IP:{HOST}"]
    usage = ["-addext", "extendedKeyUsage=serverAuth,clientAuth"]
    output = ["-keyout", sandbox.key, "-out", sandbox.cert]
    try:
        openssl = subprocess.run([*_OPENSSL, *subject, *usage, *output], capture_output=True, text=True, check=False)
    except OSError:
        raise SandboxError(
            "the program openssl, which makes the certificates, is missing", advice="apt-get install openssl"
        ) from None
    if openssl.returncode:
        last_line = openssl.stderr.strip().rpartition("\n")[2]
        raise SandboxError(f"openssl could not make a certificate: {last_line}")


def form(members: Mapping[int, str], network: Network, spares: Collection[int] = ()) -> None:
    """Join the nodes, given by id and address, into one cluster. All become voters, except the `spares`.

    At the start, one of the nodes has formed a cluster by itself, and adds the others as its leader. On a busy machine
    it may lose the leadership in the meantime, so each round looks again at what is left to do. This returns when every
    voter lists all members with their wanted roles, and names a leader. Raises SandboxError.
    """
    wanted = {id: SPARE if id in spares else VOTER for id in members}
    deadline = Deadline(_FORM_LIMIT_SECONDS)
    problem = "they do not agree on a leader"
    while True:
        view = probe_nodes(members.values(), network, _ANSWER_LIMIT_SECONDS)
        lists = [{member.id: member.role for member in node.members} for node in view.voters]
        all_voters_agree = lists == [wanted] * (len(members) - len(spares))
        if all_voters_agree and all(node.named_leader for node in view.voters):
            return
        try:
            if view.leader is not None:
                _admit(members, wanted, view.leader.address, network)
        except Error as error:
            problem = error.message
        if not deadline.pause(_POLL_SECONDS):
            raise SandboxError(f"the nodes did not become a cluster within {_FORM_LIMIT_SECONDS:g} s: {problem}")


def _admit(members: Mapping[int, str], wanted: Mapping[int, int], leader: str, network: Network) -> None:
    """Ask the leader to add the members that it lacks, and to promote those that are to vote."""
    with network.connect(leader, _ANSWER_LIMIT_SECONDS) as connection:
        roles = {member.id: member.role for member in connection.cluster()}
        for id, address in members.items():
            if id not in roles:
                connection.add(id, address)  # as a spare
            if wanted[id] == VOTER and roles.get(id) != VOTER:
                connection.assign(id, VOTER)
