"""Copy all current keys of Kubernetes' table `kine` into an empty etcd, for `kube export --etcd`.

This moves a cluster from dqlite to etcd. The API server uses the same keys and values in both, so values stay as they
are, also encrypted ones. The requests go to etcd's JSON gateway, which needs only HTTP.

The copy first checks that etcd is empty, and accepts the largest values. It then writes the keys in transactions of up
to 100, and finally compares their number with etcd's. A key with a lifetime, such as an event, gets a lease of etcd. A
copy that has stopped cannot be resumed: etcd needs a new data directory. A `head` is the newest row of a key.
"""

import json
import os
import ssl
from base64 import b64encode
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from itertools import takewhile
from math import ceil
from typing import Any
from urllib.parse import urlsplit

from ...driver.transport.certificate import where_from
from ...errors import ConfigurationError, Error, Interrupted, NodeUnreachable, OutcomeUnknown, Refused
from ...errors.classes import Cancelled, PartlyDone, reason_of
from ...errors.facts import Partial
from ...system.interrupts import raise_if_interrupted
from ...system.progress import ReportProgress
from ...wording import counted, listed, readable_size
from .kine import Kine, NewestRow, batches
from .object_values import MAX_VALUE_BYTES, dig, too_large

# The limits for one transaction. By default, etcd takes 128 operations and 1.5 MiB.
_MAX_BATCH_KEYS, _MAX_BATCH_BYTES = 100, 700_000
_TIMEOUT_SECONDS = 30.0
_HEALTH = "/registry/health"  # a key that k8s-dqlite writes for itself, and that is not copied
_START_OVER = "Give etcd a new, empty data directory, and run the export again."
_OVERHEAD_BYTES = 100  # bytes of a request beside its key and value, at most
_TOO_LARGE = ("request is too large", "message larger than max")  # as etcd says it, and as gRPC does


class _Rejected(Error):
    """etcd has refused a request, so nothing of it was applied."""


class _TooLarge(_Rejected):
    """The request exceeds etcd's limit."""

    advice = "Start etcd with a higher --max-request-bytes."


class _Full(_Rejected):
    """The data exceed etcd's limit."""

    advice = "Start etcd with a higher --quota-backend-bytes."


@dataclass
class EtcdCopy:
    """The result of a copy into etcd."""

    keys: int = 0
    with_lifetime: int = 0  # how many of the keys expire


def _base64(data: bytes) -> str:
    return b64encode(data).decode()


@contextmanager
def _loading(*files: str | None) -> Iterator[None]:
    """Turn a failure to load certificates into a ConfigurationError that names the files, which OpenSSL does not."""
    try:
        yield
    except OSError as error:
        paths = [path for path in files if path]
        reason = reason_of(error)
        if isinstance(error, ssl.SSLError):
            reason = f"the content is not valid PEM, is encrypted, or does not match ({reason})"
        else:
            paths = [path for path in paths if not os.access(path, os.R_OK)] or paths
        names = " and ".join(map(where_from, paths))
        raise ConfigurationError(f"cannot use the certificates for etcd: {names}: {reason}") from None


class Etcd:
    """A connection to one member of an etcd cluster. The constructor raises ConfigurationError."""

    def __init__(self, url: str, ca: str | None, cert: str | None, key: str | None) -> None:
        if "://" not in url:
            url = f"http://{url}"
        try:
            parts = urlsplit(url)
            host, port = parts.hostname, parts.port or 2379
            has_extras = parts.username or parts.path.strip("/")
            if not host or parts.scheme not in ("http", "https") or has_extras:
                raise ValueError
        except ValueError:
            raise ConfigurationError("--etcd: expected one URL like https://10.0.0.1:2379") from None
        self.url = f"{parts.scheme}://{parts.netloc}"
        if parts.scheme == "http":
            if ca or cert or key:
                raise ConfigurationError(f"certificates were given, but {self.url} does not begin with https")
            self._connection = HTTPConnection(host, port, timeout=_TIMEOUT_SECONDS)
            return
        with _loading(ca):
            context = ssl.create_default_context(cafile=ca)
        # Python's default flags refuse an authority without a key usage.
        context.verify_flags = ssl.VERIFY_X509_TRUSTED_FIRST | ssl.VERIFY_X509_PARTIAL_CHAIN
        if cert:
            with _loading(cert, key):
                context.load_cert_chain(cert, key, password="")
        self._connection = HTTPSConnection(host, port, timeout=_TIMEOUT_SECONDS, context=context)

    def close(self) -> None:
        self._connection.close()

    def _ask(self, path: str, request: dict[str, Any]) -> dict[str, Any]:
        """Post a request to the gateway, and return its answer. Raises _Rejected, or OutcomeUnknown."""
        raise_if_interrupted()
        try:
            self._connection.request("POST", f"/v3/{path}", json.dumps(request), {"Content-Type": "application/json"})
            response = self._connection.getresponse()
            answer = json.loads(response.read(1 << 20))
        except OSError as error:
            raise OutcomeUnknown(f"{self.url}: {reason_of(error)}") from None
        except HTTPException, ValueError:
            raise OutcomeUnknown(f"{self.url} does not answer as the JSON gateway of etcd 3.4 or later") from None
        if response.status != 200 or not dig(answer, "header"):
            reason = dig(answer, "message", of=str) or response.reason
            message = f"{self.url} answers: {reason}"
            if any(text in reason for text in _TOO_LARGE):
                raise _TooLarge(message)
            if "database space exceeded" in reason:
                raise _Full(message)
            if 400 <= response.status < 500:
                raise _Rejected(message)
            raise OutcomeUnknown(message)
        return dict(answer)

    def _count(self) -> int:
        """Return the number of all keys."""
        # For etcd, the range from a NUL to a NUL means all keys.
        answer = self._ask("kv/range", {"key": _base64(b"\0"), "range_end": _base64(b"\0"), "count_only": True})
        return int(answer.get("count", 0))

    def copy(self, kine: Kine, progress: ReportProgress) -> EtcdCopy:
        """Copy all current keys. Raises an Error that says how many keys were copied."""
        try:
            present = self._count()
        except OutcomeUnknown as error:
            raise NodeUnreachable(f"cannot reach etcd: {error.message}") from None
        if present:
            raise Refused(f"etcd at {self.url} is not empty: it has {present:,} keys", advice=_START_OVER)
        heads = [head for head in kine.heads("/") if head.name != _HEALTH and not head.deleted]
        self._check_sizes(heads)
        copied = EtcdCopy()
        try:
            # kine's column `lease` holds a lifetime in seconds. etcd wants the id of a lease, where 0 means none.
            leases = {0: "0"}
            for batch in batches(_sized_values(kine, heads), _MAX_BATCH_KEYS, _MAX_BATCH_BYTES):
                for lifetime in {head.lease for head, _ in batch} - leases.keys():
                    leases[lifetime] = self._ask("lease/grant", {"TTL": lifetime})["ID"]
                self._put(batch, leases)
                copied.keys += len(batch)
                copied.with_lifetime += sum(head.lease != 0 for head, _ in batch)
                progress(f"copied {copied.keys:,} keys")
        except (Cancelled, Error) as error:
            raise _unfinished(error, copied) from None
        finally:
            progress("")
        present = self._count()
        # Keys with a lifetime may have expired by now.
        if not copied.keys - copied.with_lifetime <= present <= copied.keys:
            raise PartlyDone(f"{copied.keys:,} keys were copied, but etcd has {present:,}", advice=_START_OVER)
        return copied

    def _check_sizes(self, heads: Sequence[NewestRow]) -> None:
        """Raise Error if a value is too large for dqshell to read (MAX_VALUE_BYTES), or for etcd to accept.

        etcd is asked only about values that exceed a whole batch, the largest first, until it accepts one.
        """
        large = sorted((head for head in heads if head.size > _MAX_BATCH_BYTES), key=_request_size, reverse=True)
        if large and large[0].size > MAX_VALUE_BYTES:
            raise Error(
                f"nothing was copied, because {large[0].name} cannot be read: {too_large(large[0].size)}",
                advice="The API server cannot have written such a value. Delete that key, and run the export again.",
            )
        if refused := list(takewhile(self._is_too_large, large)):
            names = listed([f"{head.name} ({readable_size(head.size)})" for head in refused], 10)
            # Round up to whole MiB. The extra overhead lets the probe of `_is_too_large` pass in the next export.
            limit = ceil((_request_size(refused[0]) + _OVERHEAD_BYTES) / 2**20) * 2**20
            raise Error(
                f"nothing was copied, because etcd at {self.url} takes no value as large as that of {names}",
                advice=f"Start each member of etcd with --max-request-bytes={limit}, and run this again.",
            )

    def _is_too_large(self, head: NewestRow) -> bool:
        """Whether etcd refuses a request of the size that this key needs.

        etcd does not tell its limit. So this sends a probe: a transaction of that size whose condition is never true.
        """
        never = {"key": _base64(b"/"), "target": "VERSION", "result": "LESS", "version": 0}
        put = {"key": _base64(b"/"), "value": _base64(bytes(_request_size(head)))}
        try:
            self._ask("kv/txn", {"compare": [never], "success": [{"request_put": put}]})
        except _TooLarge:
            return True
        except OutcomeUnknown as error:
            raise NodeUnreachable(f"cannot reach etcd: {error.message}") from None
        return False

    def _put(self, batch: list[tuple[NewestRow, bytes]], leases: dict[int, str]) -> None:
        puts = [
            {"key": _base64(head.name.encode("utf-8", "surrogateescape")), "value": _base64(value)}
            | {"lease": leases[head.lease]}
            for head, value in batch
        ]
        # The transaction writes only if none of its keys exists, so nothing of another program is overwritten.
        are_new = [{"key": put["key"], "target": "CREATE", "create_revision": 0} for put in puts]
        answer = self._ask("kv/txn", {"compare": are_new, "success": [{"request_put": put} for put in puts]})
        if not answer.get("succeeded"):
            raise _Rejected(f"another program writes to etcd at {self.url}")


def _request_size(head: NewestRow) -> int:
    return head.size + 2 * len(head.name) + _OVERHEAD_BYTES  # a request has each key twice: to compare, and to put


def _sized_values(kine: Kine, heads: Sequence[NewestRow]) -> Iterator[tuple[tuple[NewestRow, bytes], int]]:
    """Yield each current key with its value, and the bytes that they take in a request."""
    for head, value in kine.with_values(heads):
        if head.size > MAX_VALUE_BYTES:  # it has grown since it was checked
            raise Error(f"{head.name} cannot be copied: {too_large(head.size)}")
        yield (head, value), _request_size(head)


def _unfinished(error: Cancelled | Error, copied: EtcdCopy) -> Error:
    """Turn the error of one request, to etcd or to dqlite, into an error about the whole copy."""
    partial = Partial(done=f"{counted(copied.keys, 'key')} copied")
    stopped: Error
    if isinstance(error, OutcomeUnknown):
        stopped = OutcomeUnknown(error.message)
        partial = Partial(partial.done, unknown="the last request")
    elif isinstance(error, (Cancelled, Interrupted)):
        stopped = Interrupted("interrupted")
    else:
        stopped = PartlyDone(error.message)
    advice = _START_OVER
    if isinstance(error, (_TooLarge, _Full)):  # without a higher limit, the next export would fail, too
        advice = f"{error.advice} {advice}"
    return stopped.amended(detail="etcd is incomplete", partial=partial, advice=advice)
