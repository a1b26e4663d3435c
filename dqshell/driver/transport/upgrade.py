"""Reach a dqlite node through the HTTPS server in front of it, as in LXD, Incus and microcluster.

A POST with `Upgrade: dqlite` is answered with 101, and then both sides speak dqlite (lxd/cluster/gateway.go,
dqliteNetworkDial and HandlerFuncs; microcluster internal/db/dqlite.go). Never use another method: a PUT is a heartbeat,
which changes the member's view of its cluster. Never send a version above 1: LXD would start to update itself.
"""

import re
from collections.abc import Callable, Mapping, Sequence
from typing import NoReturn

from ...errors.classes import NoAnswer, NodeUnreachable, reason_of
from ...errors.short_form import Mismatch
from ...system import clock
from ...system.module_log import ModuleLog
from .certificate import visible
from .dial import Answered, OtherProgram, Rejected
from .stream import Stream

_log = ModuleLog(__name__)

# microcluster compares Host literally with the member's own address (internal/rest/access/handlers.go).
_REQUEST = (
    "POST {path} HTTP/1.1\r\nHost: {host}\r\nUser-Agent: dqshell\r\nContent-Length: 0\r\n"
    "Upgrade: dqlite\r\nX-Dqlite-Version: 1\r\n\r\n"
)
_HTTP_NOT_FOUND = 404
_WRONG_HOST = "Invalid request address"  # in the body of a refusal
_MAX_HEADER_BYTES = 1 << 14
_MAX_BODY_BYTES = 1 << 12

_NO_HTTP = "If there is no HTTPS server in front of dqlite, use `--transport tls`."
_IP_ADDRESS = re.compile(r"([\d.]+|\[.+\]):\d+")
_BY_OWN_ADDRESS = (
    "The server answers only to its own address, which is in its daemon.yaml. If that is not {host}, use:\n"
    "  --via OWN_ADDRESS={host}\nIf the address is right, the server wants a member's server.crt and server.key, as "
    "--cert and --key."
)

_ADVICE = {
    403: "The server requires the certificate of a cluster member. Give a member's server.crt and server.key as "
    "--cert and --key.",
    404: "The server has no dqlite node: perhaps it belongs to no cluster, or to another application (--transport).",
    426: "The server requires a newer version of the protocol than this dqshell has.",
    503: "The server is not ready, or asks for another version of the protocol; its own log says which.",
}


class Upgrade:
    """Connects with `dial`, then requests the upgrade at the first path that the server knows.

    `hosts` maps an address that we dial to the Host header that its server expects. `checks_host` means that the
    servers answer with 403 unless that header is their own IP address and port.
    """

    def __init__(
        self,
        dial: Callable[[str, float], Stream],
        paths: Sequence[str],
        hosts: Mapping[str, str],
        checks_host: bool = False,
    ) -> None:
        self._dial = dial
        self._paths = list(paths)
        self._hosts = hosts
        self._checks_host = checks_host

    def dial(self, address: str, deadline: float) -> Stream:
        """Return a stream that speaks dqlite, before `deadline`. Raises NodeUnreachable, ConfigurationError.

        Until the upgrade has succeeded, the stream carries hints for the user in case the peer closes it or stays
        silent (`if_ended`, `if_silent`). They guess at a wrong port or certificate, so they are cleared afterwards.
        """
        paths = list(self._paths)
        while True:
            path = paths.pop(0)
            stream = self._dial(address, deadline)
            try:
                host = self._host(address, stream)
                refusal = _upgrade(stream, path, host, address, deadline)
            except BaseException:
                stream.close()
                raise
            _log.debug("%s answered the HTTP upgrade at %s with %d", address, path, refusal[0] if refusal else 101)
            if refusal is None:
                self._paths = sorted(self._paths, key=lambda known: known != path)  # try this path first next time
                stream.if_ended = stream.if_silent = ""
                stream.mismatch_if_ended = None
                return stream
            stream.close()
            if not paths or refusal[0] != _HTTP_NOT_FOUND:  # only the status 404 leads on to the next path
                checked_host = host if self._checks_host else ""
                _refuse(*refusal, address, checked_host)

    def _host(self, address: str, stream: Stream) -> str:
        """The value of the Host header.

        A server that checks this header accepts no host names. So if `address` is a name, such a server gets the IP
        address to which the name has led.
        """
        if address in self._hosts or not self._checks_host or _IP_ADDRESS.fullmatch(address):
            return self._hosts.get(address, address)
        if stream.is_relayed:  # the peer is only the end of a tunnel
            return address
        return stream.peer_address or address


def _refuse(status: int, reason: str, body: str, address: str, checked_host: str) -> NoReturn:
    """Raise the error for a response that refuses the upgrade, with the beginning of its body.

    `checked_host`: the Host header that was sent, if this kind of server checks it. The cause of the error shows
    callers that the server is running, and whether it may be a node.
    """
    problem = f"HTTP: {status} {visible(reason, 100)}".strip()
    if re.search("<html", body, re.IGNORECASE):
        advice = "A proxy or another web server seems to answer instead."
        raise NodeUnreachable(f"{problem}: a web page", node=address, advice=advice) from OtherProgram()
    if status == 101:
        problem = "HTTP: the server switches to another protocol than dqlite"
    elif said := _gist(body).removeprefix(f"{status} "):
        problem += f": {visible(said, 200)}"

    if _WRONG_HOST in body:
        advice = "The server knows itself by another address. Name that address with --via, or set http_host to it."
    elif status == 403:
        advice = _BY_OWN_ADDRESS.format(host=checked_host) if checked_host else _ADVICE[status]
        mismatch = Mismatch(("rejects", "reject"), f"this machine ({problem})", advice)
        raise NodeUnreachable(problem, node=address, advice=advice).amended(mismatch=mismatch) from Rejected()
    else:
        advice = _ADVICE.get(status, "")
    raise NodeUnreachable(problem, node=address, advice=advice) from Answered()


def _gist(body: str) -> str:
    """What the body of a response says, on one line."""
    if told := re.search(r'"error": *"((?:[^"\\]|\\.)+)"', body):  # JSON of LXD and similar servers
        body = re.sub(r"\\(.)", r"\1", told[1])
    return " ".join(body.split())


def _upgrade(stream: Stream, path: str, host: str, address: str, deadline: float) -> tuple[int, str, str] | None:
    """Request the upgrade.

    Returns None if it was granted; then nothing after the response was read. Otherwise, returns the response's status,
    reason, and the beginning of its body.
    """
    try:
        request = memoryview(_REQUEST.format(path=path, host=host).encode())
        while request:
            request = request[stream.send(request, _seconds_left(deadline)) :]
        head = _read_head(stream, address, deadline)
        status = re.match(rb"HTTP/1\.[01] (\d{3}) ?([^\r\n]*)", head)
        if status is None:
            problem = f"HTTP: the answer is not HTTP: {head[:40].decode('latin-1')!a}"
            raise NodeUnreachable(problem, node=address) from Answered()
        if status[1] == b"101" and re.search(rb"^upgrade: *dqlite *\r?$", head, re.IGNORECASE | re.MULTILINE):
            return None
        body = _read_body(stream, _body_length(head, int(status[1])), deadline)
        return int(status[1]), status[2].decode("latin-1"), body.decode("utf-8", "replace")
    except TimeoutError:
        raise NodeUnreachable("HTTP: no answer to the upgrade", node=address) from NoAnswer("timed out")
    except OSError as error:
        problem = reason_of(error)
        raise NodeUnreachable(
            f"HTTP: the connection was lost: {problem}", node=address, advice=_why_ended(stream)
        ) from None


def _read_head(stream: Stream, address: str, deadline: float) -> bytes:
    """Read the status line and the headers, byte by byte, because what follows them belongs to dqlite."""
    data = bytearray()
    byte = memoryview(bytearray(1))
    while not data.endswith(b"\r\n\r\n") and len(data) < _MAX_HEADER_BYTES:
        if not stream.receive_into(byte, _seconds_left(deadline)):
            break
        data += byte
    if not data:
        raise NodeUnreachable("HTTP: the server closed the connection", node=address, advice=_why_ended(stream))
    return bytes(data)


def _body_length(head: bytes, status: int) -> int:
    """How many bytes of the body to wait for."""
    if length := re.search(rb"^content-length: *(\d{1,9})\b", head, re.IGNORECASE | re.MULTILINE):
        return min(int(length[1]), _MAX_BODY_BYTES)
    return 0 if status // 100 == 1 else _MAX_BODY_BYTES  # informational responses have none


def _why_ended(stream: Stream) -> str:
    return f"{stream.if_ended}\n{_NO_HTTP}"


def _read_body(stream: Stream, length: int, deadline: float) -> bytes:
    """Read as much of the body as arrives. It only improves the error message."""
    data = bytearray()
    buffer = memoryview(bytearray(_MAX_BODY_BYTES))
    deadline = min(deadline, clock.monotonic() + 1.0)
    try:
        while len(data) < length and (received := stream.receive_into(buffer, _seconds_left(deadline))):
            data += buffer[:received]
    except OSError:
        pass
    return bytes(data[:length])


def _seconds_left(deadline: float) -> float:
    """The remaining seconds. Raises TimeoutError, so a server cannot extend the time by sending single bytes."""
    left = deadline - clock.monotonic()
    if left <= 0:
        raise TimeoutError
    return left
