"""Tell which libdqlite this machine has."""

from __future__ import annotations


def installed_version() -> str:
    """The version that libdqlite on this machine reports; "" if there is none."""
    from .node import NodeError, library_version

    try:
        return library_version()
    except NodeError:
        return ""
