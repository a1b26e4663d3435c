"""Speak TLS with a node as go-dqlite does (app/tls.go): both sides show a certificate, and sessions are not resumed.

In TLS 1.3, our handshake ends before the node has seen our certificate. If the node rejects it, we learn that only from
the first answer.

`Client` loads the certificates that a `Tls` (dial.py) names, decides which nodes are trusted, and dials. Much of it
turns OpenSSL's errors into messages that show both certificates and a remedy. Each such error has a cause from dial.py,
such as `Rejected`, by which later advice tells a running node from one that is down.

A Mismatch is a short form with which one sentence can describe several nodes. Its parts are the verb in singular and
plural, the rest of the sentence, and the remedy. `_mismatched` makes an error of it, whose advice has the same remedy,
after the details of the certificates.
"""

import errno
import os
import re
import socket
import ssl
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from datetime import UTC, datetime
from select import POLLIN, POLLOUT

from ...config.setting_keys import fingerprint_in
from ...errors.classes import ConfigurationError, NodeUnreachable
from ...errors.short_form import Mismatch
from ...system import clock, small_files
from ...system.module_log import ModuleLog
from . import certificate
from .certificate import Certificate, is_pem, sha256, text_of, where_from
from .dial import HOW_TO_RENEW, Answered, OtherProgram, Rejected, Tls, split_address
from .stream import Stream
from .via import Via

_log = ModuleLog(__name__)

_NAME_YOURS = "Name your certificate and its key with --cert and --key."
_NO_CERT = f"The node may require a certificate. {_NAME_YOURS}"
_TRY_TCP = "If the cluster does not use TLS, use `--transport tcp`."
_NO_UPGRADE = (
    "LXD, Incus and MicroCloud have an HTTPS server in front of dqlite: use --transport lxd, incus or microcluster."
)

# Alerts by which a node rejects our certificate, or the lack of one (RFC 8446, 6.2).
_REFUSALS = frozenset(
    "ACCESS_DENIED BAD_CERTIFICATE CERTIFICATE_EXPIRED CERTIFICATE_REQUIRED CERTIFICATE_REVOKED CERTIFICATE_UNKNOWN "
    "DECRYPT_ERROR UNKNOWN_CA UNSUPPORTED_CERTIFICATE".split()
)
# OpenSSL's names for data that is not TLS.
_NOT_TLS = frozenset("HTTP_REQUEST PACKET_LENGTH_TOO_LONG RECORD_LAYER_FAILURE WRONG_VERSION_NUMBER".split())
# OpenSSL's reasons why a key does not fit: another key, or one of another kind.
_MISMATCHES = frozenset("KEY_VALUES_MISMATCH KEY_TYPE_MISMATCH NO_CERTIFICATE_ASSIGNED".split())


class TlsStream(Stream):
    """Bytes to and from one peer through TLS. The handshake must end before `deadline`, and may raise SSLError.

    Later TLS errors are raised as OSError, as in a plain stream.

    `if_ended` and `if_silent` are the hints for the user if the peer closes the connection, or stays silent, before its
    first answer.
    """

    _answers_later = False  # read before waiting for the socket, because TLS may have buffered the data already
    _reads_all = False  # but one record

    def __init__(self, sock: ssl.SSLSocket, address: str, client: Client, deadline: float) -> None:
        super().__init__(sock)
        self._when_ready(ssl.SSLSocket.do_handshake, sock, POLLIN, deadline - clock.monotonic())
        if client.own:
            self.if_ended = f"The node may have rejected our certificate: {client.ours}."
        else:
            self.if_ended = _NO_CERT
        self.mismatch_if_ended = None
        self.if_silent = _NO_UPGRADE
        self._tls = sock
        self._address = address
        self._client = client
        self._peer = sock.getpeercert(binary_form=True) or b""
        self.fingerprint = sha256(self._peer)  # of the peer's certificate
        self._has_received = False  # until then, the peer may still reject our certificate
        _log.debug("%s with %s, whose certificate has the SHA-256 %s", sock.version(), address, self.fingerprint)

    def send(self, data: memoryview, timeout: float) -> int:
        try:
            return super().send(data, timeout)
        except OSError as error:
            if not (self._has_received or isinstance(error, TimeoutError)):
                with suppress(OSError):  # a peer that has closed the connection may have sent the reason
                    self.receive_into(memoryview(bytearray(1)), 0.0)
            raise _as_os_error(error) from error

    def receive_into(self, buffer: memoryview, timeout: float, moment: float = 0.0) -> int:
        try:
            received = super().receive_into(buffer, timeout, moment)
        except OSError as error:
            if not self._has_received and _alert(error) in _REFUSALS:
                client = self._client
                client.was_rejected = True
                raise client.refusal(_alert(error), self._address, self.peer) from client.cause_of(error)
            raise _as_os_error(error) from error
        self._has_received = self._has_received or received > 0
        return received

    def is_quiet(self) -> bool:
        """Whether there is nothing to read except TLS's own messages (session tickets). Any data found is lost."""
        if super().is_quiet() and not self._tls.pending():
            return True
        try:
            self._tls.recv_into(memoryview(bytearray(1)))
        except ssl.SSLWantReadError:
            return True
        except OSError:
            pass
        return False

    def _awaited(self, error: OSError, events: int) -> int:
        """The poll event to wait for after this error; 0 if it is a real failure."""
        if isinstance(error, ssl.SSLWantReadError):
            return POLLIN
        if isinstance(error, ssl.SSLWantWriteError):
            return POLLOUT
        return 0

    @property
    def peer(self) -> Certificate | None:
        """The peer's certificate; None if it cannot be read."""
        try:
            return Certificate(self._peer)
        except ValueError:
            return None


class Client:
    """The client side of TLS: our certificate, and the rules for which nodes are trusted.

    `passphrase` asks the user for the passphrase of an encrypted key, and `via` has the tunnels to nodes. With
    `newest_only`, only TLS 1.3 is used. Raises ConfigurationError for unusable files.
    """

    def __init__(self, tls: Tls, passphrase: Callable[[str], str] | None, newest_only: bool, via: Via) -> None:
        if tls.key and not tls.cert:
            raise ConfigurationError(
                "a key without a certificate was given", advice="Name the certificate with --cert."
            )
        if not (tls.cert or tls.ca or tls.pin or tls.insecure):
            raise ConfigurationError(
                "TLS needs a certificate to trust, and none was given",
                advice=f"{_NAME_YOURS} If the nodes have a different certificate, name theirs with --ca or --pin.",
            )
        self._via = via
        # TlsStream sets this when a node rejects our certificate after the handshake. renewal.py reads and resets it.
        self.was_rejected = False
        self.passphrase = ""  # the one that the user has entered for the key, if any
        self._own_source = where_from(tls.cert or "")
        self.own = certificate.read(tls.cert)[0] if tls.cert else None  # the certificate that we show
        self._context = context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.minimum_version = ssl.TLSVersion.TLSv1_3 if newest_only else ssl.TLSVersion.TLSv1_2
        context.options |= ssl.OP_NO_TICKET  # resumption fails between versions of go-dqlite (go-dqlite#234)
        # Python refuses CERT_NONE while this is on. It is switched on again below if certificates are verified.
        context.check_hostname = False
        self._pin: str | None = None
        # The node's certificate must have one of these names; "" stands for the host that is dialled.
        self._names: list[str] = [""]
        self._own_name = ""  # the name in our certificate, which is accepted if the node shows the same one
        if tls.cert:
            self._load_own_certificate(tls.cert, tls.key or tls.cert, passphrase)
        if tls.insecure or tls.pin:
            context.verify_mode = ssl.CERT_NONE
            if tls.pin and not tls.insecure:
                self._pin = _fingerprint(tls.pin)  # `dial` compares it after the handshake
        else:
            context.check_hostname = True
            self._load_trusted(tls)
        if tls.server_name:
            self._names = [tls.server_name]
            self._own_name = ""
        self._check_names()

    def _check_names(self) -> None:
        """Raise ConfigurationError now for a name that OpenSSL would refuse in every handshake."""
        for name in self._names:
            if not name:
                continue
            try:
                self._context.wrap_bio(ssl.MemoryBIO(), ssl.MemoryBIO(), server_hostname=name)
            except TypeError, ValueError:
                raise ConfigurationError(f"{name!r} cannot be the name of a server") from None

    @property
    def ours(self) -> str:
        """Our certificate, as messages name it."""
        return f"{self.own} ({self._own_source})"

    def _load_own_certificate(self, cert: str, key: str, passphrase: Callable[[str], str] | None) -> None:
        """Load the certificate that we show, and its key. Raises ConfigurationError."""
        where = where_from(key)
        asked = False

        def ask() -> str:
            nonlocal asked
            asked = True
            if passphrase is None:
                raise ConfigurationError(f"the key in {where} is encrypted, and nobody can enter its passphrase")
            self.passphrase = passphrase(where)
            return self.passphrase

        text_of(key)  # raises an error that names the file if it cannot be read
        try:
            with _as_file(cert) as cert_path, _as_file(key) as key_path:
                self._context.load_cert_chain(cert_path, key_path, ask)
        except ssl.SSLError as error:
            advice = None
            if error.reason in _MISMATCHES:
                problem = f"the key in {where} does not belong to the certificate in {self._own_source}"
            elif asked:
                problem = f"the passphrase does not open the key in {where}"
            else:
                problem = f"{where}: no private key that can be read (OpenSSL says: {_openssl_text(error)})"
                advice = "Name a complete private key in PEM format with --key."
            raise ConfigurationError(problem, advice=advice) from None

    def _load_trusted(self, tls: Tls) -> None:
        """Trust every certificate in `ca` directly, as Go does; it need not be an authority.

        This also chooses the names that are accepted in a node's certificate:

        - Without `ca`, the nodes share our certificate, so the first name in our certificate is expected.
        - With `ca`, that file may be the nodes' certificate or an authority. So both the first name in that file and
          the dialled host are accepted.
        - With `ca`, the nodes may also share our certificate, which the authority has signed. For that case, the first
          name in our certificate is kept as `_own_name`, which `_connect` tries last.
        """
        pem = tls.ca or tls.cert or ""
        where = where_from(pem)
        trusted = certificate.read(pem)
        self._context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        try:
            self._context.load_verify_locations(cadata=b"".join(cert.der for cert in trusted))
        except ssl.SSLError as error:
            raise ConfigurationError(f"{where}: {_openssl_text(error)}") from None
        names = trusted[0].dns_names[:1]
        if tls.ca:
            self._names = [*names, ""]
            if self.own and self.own.dns_names:
                self._own_name = self.own.dns_names[0]
            return
        self._names = names
        if not names and not tls.server_name:
            raise ConfigurationError(
                f"{where}: the certificate names no host, so there is no name to expect of the nodes",
                advice="Use --server-name with a name in their certificate, or --pin with the certificate.",
            )

    def dial(self, address: str, deadline: float) -> TlsStream:
        """Connect to `address` and complete the handshake before `deadline`.

        Raises NodeUnreachable, ConfigurationError.
        """
        begun = clock.monotonic()
        try:
            stream = self._connect(address, deadline)
        except OSError as error:
            raise self._handshake_error(error, address, deadline - begun) from self.cause_of(error)
        if self._pin is not None and stream.fingerprint != self._pin:
            stream.close()
            remedy = "If this is the right node, give its certificate to --pin."
            raise _mismatched(
                address,
                "the node's certificate is not the pinned one",
                Mismatch(("shows", "show"), "another certificate than the pinned one", remedy),
                f"The node's certificate is {stream.peer or stream.fingerprint}.",
                f"The pinned certificate has the SHA-256 {self._pin}.",
            ) from Answered()
        return stream

    def _connect(self, address: str, deadline: float) -> TlsStream:
        """Connect to a node whose certificate has one of the expected names.

        Raises NodeUnreachable, ConfigurationError, OSError.
        """
        host = None if address.startswith("unix:") else split_address(address)[0]
        names = [name or host for name in self._names if name or host]
        if not names and self._context.check_hostname and not self._own_name:
            raise ConfigurationError(
                f"{address}: a unix socket has no name to expect in the node's certificate",
                advice="Use --server-name with a name in it, or --pin with the certificate.",
            )
        # OpenSSL checks only one name in a handshake, so each name gets a handshake of its own. If no name fits, the
        # error for the first name is reported.
        first_failure: tuple[ssl.SSLCertVerificationError, str | None] | None = None
        attempts = list(names)
        if self._own_name:
            attempts.append(self._own_name)
        for name in attempts or [None]:
            try:
                stream = self._shake_hands(self._context, address, name, deadline)
            except ssl.SSLCertVerificationError as error:
                first_failure = first_failure or (error, name)
                if not _lacks_name(error):
                    break
                continue
            # Our own name counts only for a node that shows our very certificate, unless no other name is expected.
            is_ours = self.own is not None and stream.fingerprint == self.own.sha256
            if name in names or not names or is_ours:
                return stream
            stream.close()
        assert first_failure is not None
        raise self._untrusted_error(*first_failure, address, deadline) from Answered()

    def _shake_hands(self, context: ssl.SSLContext, address: str, name: str | None, deadline: float) -> TlsStream:
        with socket.socket(
            fileno=self._via.connect(address, deadline).detach()
        ) as sock:  # wrapping takes its descriptor
            sock.setblocking(False)
            try:
                secured = context.wrap_socket(sock, server_hostname=name, do_handshake_on_connect=False)
            except ValueError:  # raised by IDNA
                advice = "Use --server-name with a name in its certificate."
                raise ConfigurationError(f"{name!r} cannot be the name of a server", advice=advice) from None
        try:
            return TlsStream(secured, address, self, deadline)
        except BaseException:
            secured.close()
            raise

    def cause_of(self, error: OSError) -> OSError:
        """Classify the failure of a handshake. The result becomes the `__cause__` of the error that is raised.

        Rejected        the peer has refused our certificate
        OtherProgram    the peer's answer is not TLS
        Answered        any other failure of TLS, also a refusal because we have shown no certificate
        `error` itself  the peer has not answered, or has only closed the connection
        """
        if _alert(error) in _REFUSALS:
            return Rejected() if self.own else Answered()
        if _alert(error) in _NOT_TLS:
            return OtherProgram()
        is_closed = isinstance(error, (ssl.SSLEOFError, ssl.SSLZeroReturnError, ssl.SSLSyscallError))
        return Answered() if isinstance(error, ssl.SSLError) and not is_closed else error

    def refusal(self, alert: str, address: str, peer: Certificate | None = None) -> NodeUnreachable:
        """The error for an alert by which the node rejected our certificate."""
        if self.own is None:
            mismatch = Mismatch(("requires", "require"), "a certificate, and none was given", _NAME_YOURS)
            return _mismatched(address, "the node requires a certificate, and none was given", mismatch)
        rejected = f"our certificate, {self.own.name} from {self._own_source}"
        remedy = "Use the certificate and the key that the nodes share."
        if peer and peer.sha256 != self.own.sha256:
            remedy = f"Use the certificate and the key that the nodes share ({peer.name})."
        if self.own.days_left < 0:
            rejected += ", which has expired"
            remedy = f"{_check_clocks()} If the clocks are right, renew our certificate."
        elif alert == "CERTIFICATE_EXPIRED" or not self.own.is_current:  # also if it is not valid yet
            remedy = _check_clocks()
        problem = f"the node rejected our certificate ({alert.replace('_', ' ').lower()})"
        return _mismatched(address, problem, Mismatch(("rejects", "reject"), rejected, remedy), *self._both(peer))

    def _both(self, peer: Certificate | None) -> list[str]:
        """A sentence for the node's certificate and one for ours, as far as they are known."""
        sentences = [f"The node's certificate is {peer}."] if peer else []
        if self.own:
            sentences.append(f"Our certificate is {self.ours}.")
        return sentences

    def _handshake_error(self, error: OSError, address: str, seconds: float) -> NodeUnreachable:
        """The error for a handshake that has failed, or has not ended within `seconds`."""
        if _alert(error) in _REFUSALS:
            return self.refusal(_alert(error), address)
        if _alert(error) in _NOT_TLS:
            mismatch = Mismatch(("does", "do"), "not speak TLS", _TRY_TCP)
            return _mismatched(address, "the server does not speak TLS", mismatch)
        advice = None
        if isinstance(error, TimeoutError):
            causes = "the node is frozen, or the network loses large packets"
            if seconds > 0.4:  # show the user's limit, such as 5 s, although a little of it had passed before
                seconds = round(seconds, 1)
            problem = f"no end of the handshake within {seconds:.3g} s: {causes}"
        elif isinstance(error, (ConnectionError, ssl.SSLEOFError, ssl.SSLZeroReturnError)):
            problem = "the node closed the connection during the handshake"
            if address not in self._via.routes:
                mismatch = Mismatch(("closes", "close"), "the connection when we begin TLS", _TRY_TCP, is_guess=True)
                return _mismatched(address, problem, mismatch)
            advice = f"Check that the other end of {self._via.routes[address]} reaches it."
        else:
            problem = f"the handshake failed: {_openssl_text(error)}"
        return NodeUnreachable(f"TLS: {problem}", node=address, advice=advice)

    def _untrusted_error(
        self, error: ssl.SSLCertVerificationError, name: str | None, address: str, deadline: float
    ) -> NodeUnreachable:
        """The error that explains why the node's certificate is not trusted.

        A failed handshake does not give us that certificate. So it is read on another connection, which is used for
        nothing else.
        """
        trusting = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        trusting.check_hostname = False
        trusting.verify_mode = ssl.CERT_NONE
        peer = None
        with (
            suppress(OSError, NodeUnreachable),
            closing(self._shake_hands(trusting, address, name, deadline)) as stream,
        ):
            peer = stream.peer
        reason = error.verify_message
        remedy = (
            "If this is the right node, use the certificate and the key that the nodes share, or name its "
            "certificate (or its authority's) with --ca or --pin."
        )
        if _lacks_name(error):
            reason = f"it is not for the expected name {name!r}"
            remedy = "If this is the right node, set --server-name to a name that its certificate has, or use --pin."
        elif "expired" in reason:
            remedy = (
                f"{HOW_TO_RENEW} Until then, if this is the right node, give its certificate to --pin, "
                "which ignores the dates."
            )
        elif self.own and self.own.days_left < 0:
            remedy = (
                "Renew our certificate, which has expired. If the nodes share a certificate and a key, copy "
                "their new ones."
            )
        elif "not yet valid" in reason:
            remedy = _check_clocks()
        if peer:
            remedy = f"The certificate of {address} is {peer.name}. {remedy}"
        mismatch = Mismatch(("shows", "show"), f"a certificate that is not trusted: {reason}", remedy)
        return _mismatched(address, f"the node's certificate is not trusted: {reason}", mismatch, *self._both(peer))


def _mismatched(address: str, problem: str, mismatch: Mismatch, *details: str) -> NodeUnreachable:
    """The error for a node that does not fit our settings. Its advice has a line for each detail, and the remedy."""
    error = NodeUnreachable(f"TLS: {problem}", node=address, advice="\n".join([*details, mismatch.advice]))
    return error.amended(mismatch=mismatch)


def _check_clocks() -> str:
    return f"Check the clocks of both machines: here it is {datetime.now(UTC):%Y-%m-%d %H:%M} UTC."


def _lacks_name(error: ssl.SSLCertVerificationError) -> bool:
    """Whether the certificate is trusted, but lacks the expected name."""
    return error.verify_message.startswith(("Hostname mismatch", "IP address mismatch"))


def _alert(error: OSError) -> str:
    """The alert in a TLS error: "UNKNOWN_CA" for TLSV1_ALERT_UNKNOWN_CA; otherwise the whole reason, if it has one."""
    reason = getattr(error, "reason", None) or ""
    return reason.partition("ALERT_")[2] or reason


def _openssl_text(error: OSError) -> str:
    """OpenSSL's message without the names of its source files."""
    text = error.strerror or str(error)
    return re.sub(r"^\[[^]]*\] | \(_ssl\.c:\d+\)$", "", text)


def _as_os_error(error: OSError) -> OSError:
    """Turn a TLS error into an equivalent OSError. Leave other errors unchanged."""
    if isinstance(error, ssl.SSLError):
        return ConnectionAbortedError(errno.ECONNABORTED, f"TLS: {_openssl_text(error)}")
    return error


def _fingerprint(pin: str) -> str:
    """The SHA-256 that `pin` stands for: hexadecimal with or without colons, or that of the certificate in a file."""
    try:
        return fingerprint_in(pin) or certificate.read(pin)[0].sha256
    except ConfigurationError as error:
        advice = error.advice or "A pin is a certificate's file, or its SHA-256: 64 hexadecimal digits."
        raise error.amended(advice=advice) from None


@contextmanager
def _as_file(pem: str) -> Iterator[str]:
    """A path from which OpenSSL can read PEM. PEM text is kept in memory only."""
    if not is_pem(pem):
        yield pem
        return
    descriptor = small_files.in_memory("pem", pem.encode())
    try:
        yield f"/proc/self/fd/{descriptor}"
    finally:
        os.close(descriptor)
