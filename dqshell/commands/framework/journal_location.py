"""Record how a cluster was reached, so that a later run can find out the outcome of an in-doubt transaction.

With --exactly-once, a transaction whose outcome stays unknown is noted in a journal, which is a folder on this machine.
`dqshell settle` may read it days later, in another directory, and without any options. So each note also has the "way"
to its cluster, which `way` takes from the settings:

    -C prod                              {"cluster": "prod"}
    -s 10.0.0.1:9001 --cert client.crt   {"cert": "/home/ada/client.crt"}; the note has the addresses anyway
    -s 10.0.0.1:9001 --insecure          {"left_out": "insecure"}; the user must give this option again
"""

import os
from collections.abc import Iterator, Mapping, Sequence

from ...config.settings import ChosenSettings
from ...driver.sessions.exactly_once.journal import Journal
from ...driver.transport.certificate import is_text
from ...system import directories

# Settings that describe the way to a cluster.
_STORED_SETTINGS = ("transport", "cert", "key", "ca", "pin", "server_name", "http_host", "via")
_SHORT_OPTIONS = {"cluster": "-C", "servers": "-s"}


def journal(way: Mapping[str, str] | None = None) -> Journal:
    """The journal of the user's transactions in doubt. `way` says how the present cluster is reached."""
    return Journal(f"{directories.state()}/doubts", way)


def way(chosen: ChosenSettings) -> dict[str, str]:
    """How to reach the cluster another day, as options: its name, words, and paths of files.

    `left_out` names settings that are not stored: PEM text, which may be a private key, and --insecure.
    """
    kept = {}
    if chosen.name is not None:
        kept["cluster"] = chosen.name
    left_out = []
    for key in (*_STORED_SETTINGS, "insecure"):
        text = chosen.text(key)
        if not chosen[key] or text is None:
            continue
        is_override = chosen.origin(key).startswith(("--", "DQSHELL_"))
        if chosen.name is not None and not is_override:  # the cluster's name brings it back
            continue
        if key in _STORED_SETTINGS and not is_text(text):
            # The command may be run in another directory then.
            kept[key] = os.path.abspath(text) if os.path.exists(text) else text
        else:
            left_out.append(key)
    if left_out:
        kept["left_out"] = " ".join(left_out)
    return kept


def words_of(given: Mapping[str, str], left_out: Sequence[str]) -> Iterator[str]:
    """The options that reach a cluster as `way` has stored it. Files that were left out appear as FILE."""
    for key, text in given.items():
        if key == "servers" and "http_host" in given:  # only a DSN can set it
            text = f"dqlite://{text}?http_host={given['http_host']}"
        if key != "http_host":
            yield from (_SHORT_OPTIONS.get(key) or f"--{key.replace('_', '-')}", text)
    for key in left_out:
        yield f"--{key.replace('_', '-')}"
        if key in _STORED_SETTINGS:
            yield "FILE"
