"""Read the certificates again after a failure of TLS, so that a program outlasts their renewal.

A program may run for longer than its certificate is valid. When the operator has replaced the files and restarted the
nodes, the next handshake fails. If the files have changed, we then load them, and dial once more. `dialer` wraps every
transport with TLS in this way.

New files alone are no reason to load them: nodes go on with the old certificates until they are restarted.

A program must still be restarted if the new key has another passphrase, or if its certificate did not come from a file
of its own, but as text or from Juju's configuration.
"""

import os
import ssl
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace

from ...errors import ConfigurationError, NodeUnreachable
from ...system.module_log import ModuleLog
from .certificate import text_of
from .dial import Answered, Dial, Tls
from .stream import Stream
from .tls import Client

_log = ModuleLog(__name__)

type _Passphrase = Callable[[str], str] | None


class Renewing:
    """Dials with a client, and makes a new one if that fails and its files have changed. Threads may share it.

    Raises ConfigurationError if the files are unusable at first.
    """

    def __init__(
        self,
        tls: Tls,
        passphrase: _Passphrase,
        new_client: Callable[[Tls, _Passphrase], Client],
        dial_with: Callable[[Client], Dial],
    ) -> None:
        given = {name: getattr(tls, name) for name in ("cert", "key", "ca", "pin")}
        # The paths are made absolute, because the program may change its directory before the files are read again.
        self._files = {name: os.path.abspath(path) for name, path in given.items() if path and os.path.isfile(path)}
        self._tls = replace(tls, **self._files)
        self._new_client = new_client
        self._dial_with = dial_with
        self._context_class = ssl.SSLContext
        self._version = None  # a hash of the files from which `_client` was made; None forces a renewal
        with suppress(ConfigurationError):  # `new_client` below raises a better error for an unreadable file
            self._version = self._version_of_files()
        self._client = new_client(tls, passphrase)
        self._dial = dial_with(self._client)

    def dial(self, address: str, deadline: float) -> Stream:
        """Connect, and try once more if the peer refuses us (`Answered`) and the files have changed."""
        if self._context_class is not ssl.SSLContext:  # gevent has patched ssl, which breaks all older contexts
            self._version = None
            self._renew()
            self._context_class = ssl.SSLContext
        elif self._client.was_rejected:  # a node has refused an earlier connection after its handshake
            self._renew()
        used = self._dial
        try:
            return used(address, deadline)
        except NodeUnreachable as error:
            if isinstance(error.__cause__, Answered) and (advice := self._renew()):
                raise error.amended(advice=advice) from error.__cause__
            if self._dial is used:  # nothing was renewed, by this thread or another
                raise
        return self._dial(address, deadline)

    def _version_of_files(self) -> int:
        return hash(tuple(map(text_of, self._files.values())))

    def _renew(self) -> str:
        """Replace `_client` and `_dial` if the files have changed.

        Returns advice for the user if the new files are unusable, and "" in all other cases.
        """
        self._client.was_rejected = False
        try:
            if (version := self._version_of_files()) == self._version:
                return ""
            # Nobody is asked for a passphrase, because this may run in the background.
            self._client = self._new_client(self._tls, lambda _: self._client.passphrase)
        except (ConfigurationError, OSError) as error:  # for example, the key is not replaced yet
            return f"The files of the certificates have changed, but cannot be used: {error}"
        self._dial, self._version = self._dial_with(self._client), version
        _log.info("read the certificates again")
        return ""
