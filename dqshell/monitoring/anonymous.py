"""Take addresses, names of machines and paths out of a text.

This is for an anonymous `report`, which a user can attach to a public ticket. Known hosts get numbers, so that a reader
can still tell the nodes apart. If 10.0.0.1 is the only known host:

    10.0.0.1:9001 cannot reach 10.0.0.7:9001, see /var/log/syslog
    host1:9001 cannot reach ADDRESS:9001, see PATH
"""

from __future__ import annotations

import re
from collections.abc import Sequence

_ADDRESSES = re.compile(
    r"\[[0-9a-fA-F:.%\w]*:[0-9a-fA-F:.%\w]*\]"  # IPv6
    r"|\b\d{1,3}(?:\.\d{1,3}){3}\b"  # IPv4
    r"|\b(?:[\w-]+\.){2,}[A-Za-z][\w-]+\b"  # a name with a domain
    r"|(?<![\w.-])(?!host\d+:|\d+:)[\w.-]+(?=:\d)"  # any name with a port, such as that of a former member
    r"|(?<=it is not for the expected name ')[^']+"  # in an error about a certificate
)
_PATHS = re.compile(r"(?<![\w/<])/[^\s|):]+")


def anonymized(text: str, hosts: Sequence[str], directory: str | None) -> str:
    """Replace each of these hosts by the same name everywhere, and all other addresses and paths by a word.

    `directory` is an absolute path that the pattern for paths may miss, because it contains spaces.
    """
    if directory:
        text = text.replace(directory, "/PATH")
    names = {host.lower(): f"host{number}" for number, host in enumerate(hosts, 1)}
    # The longest comes first, because one name may be a part of another.
    for host in sorted(names, key=len, reverse=True):
        text = re.sub(rf"(?<![\w.-])\[?{re.escape(host)}\]?(?![\w-]|\.\w)", names[host], text, flags=re.IGNORECASE)
    return _PATHS.sub("PATH", _ADDRESSES.sub("ADDRESS", text))
