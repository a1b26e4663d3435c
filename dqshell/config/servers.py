"""Read the value of -s, which names the servers at which the search for the leader begins. It has three forms:

    10.0.0.1:9001,10.0.0.2:9001                       addresses: see `read`
    file:///var/lib/app/cluster.yaml                  go-dqlite's list of members, which is only read: see `read`
                                                      (its directory, /var/lib/app, means the same)
    dqlite://10.0.0.1:9001/shop?cert=a.crt&key=a.key  a DSN, which also carries other settings: see `read_dsn`

The setting `servers` in config.toml and DQSHELL_SERVERS have the same forms. settings.py calls these functions.
"""

import os
from collections.abc import Iterable
from typing import Any
lazy from urllib.parse import unquote

lazy import yaml

from ..errors.classes import ConfigurationError
from ..system import small_files
from ..temporary_spare import is_temporary
from ..wording import did_you_mean, similar
from .setting_keys import CLUSTER, ONLY_IN_FILE, Setting

SCHEME = "dqlite://"

_VOTER = 0  # as a Role in cluster.yaml

# The settings that may follow the "?" of a DSN. The servers and the database come before it.
_PARAMETERS = {name: key for name, key in CLUSTER.items() if name not in ("servers", "database", *ONLY_IN_FILE)}


class GivenServers:
    """The servers at which the search for the leader begins."""

    def __init__(self, addresses: Iterable[str], file: str = "") -> None:
        self.addresses = list(dict.fromkeys(addresses))  # without duplicates
        self.file = file  # the cluster.yaml that they come from, or ""
        self.listed: dict[int, str] = {}  # the addresses in that file, by id
        self.flaws: list[str] = []  # a sentence for each entry of that file that cannot be a member


def with_file_scheme(text: str, base: str = "") -> str:
    """Put `file://` before a text that is a path, for `read`. A relative path begins at the directory `base`.

    A directory stands for the cluster.yaml in it. A word without a slash is a directory only if it has that file.
    """
    path = os.path.join(base, os.path.expanduser(text.removeprefix("file://")))
    inside = os.path.join(path, "cluster.yaml")
    if (os.path.isdir(path) and "/" in text) or (text and ":" not in text and os.path.isfile(inside)):
        return f"file://{inside}"
    # HOST:PORT is a server, even if a file of that name exists. Only the part after the last slash is tested, because a
    # folder may have such a name, as in /tmp/dqlite-demo/127.0.0.1:9001/cluster.yaml.
    has_port = ":" in text.rpartition("/")[2] and not text.endswith(".yaml")
    if has_port or "://" in text or any(part.strip().startswith("unix:") for part in text.split(",")):
        return text
    # The suffix also identifies a file that we cannot see, because only root may enter its directory.
    return f"file://{path}" if path.endswith(".yaml") or os.path.isfile(path) else text


def read(text: str) -> GivenServers:
    """Read `a,b,c` or `file://cluster.yaml`. Raises ConfigurationError."""
    if text.startswith("file://"):
        return _read_cluster_yaml(text.removeprefix("file://"))
    addresses = [address for part in text.split(",") if (address := part.strip())]
    if not addresses:
        raise ConfigurationError(
            "no servers given",
            advice="Name a cluster with `-s host:port[,host:port...]` or `-s file:///path/cluster.yaml`, or set "
            "DQSHELL_SERVERS. "
            "`dqshell sandbox` starts a cluster to play with.",
        )
    return GivenServers(addresses)


def _read_cluster_yaml(path: str) -> GivenServers:
    """The content of a cluster.yaml: voters first, otherwise in the file's order."""
    entries = sorted(_read_entries(path), key=lambda entry: entry.get("Role") != _VOTER)
    servers = GivenServers((entry["Address"] for entry in entries), path)
    for entry in entries:
        node_id, address = entry.get("ID"), entry["Address"]
        if node_id == 0:
            servers.flaws.append(
                f"{path}: {address} has the id 0, which no member can have. A failed join can leave such "
                "an entry. `nodes` shows the real members"
            )
        elif isinstance(node_id, int):
            servers.listed.setdefault(node_id, address)
    return servers


def _read_entries(path: str) -> list[dict[str, Any]]:
    """The entries of a cluster.yaml: mappings with ID, Address and Role.

    An info.yaml is accepted, too. It has a single such mapping, for its own node, which becomes the only entry.
    """
    entries = _read_yaml(path)
    if isinstance(entries, dict) and "Address" in entries and "ID" in entries:
        entries = [entries]
    if not (isinstance(entries, list) and entries and all(isinstance(entry, dict) for entry in entries)):
        raise ConfigurationError(f"{path}: expected a list of nodes with ID, Address and Role")
    for number, entry in enumerate(entries, 1):
        if not isinstance(entry.get("Address"), str) or not entry["Address"]:
            raise ConfigurationError(f"{path}: node {number} has no Address")
    return [entry for entry in entries if not is_temporary(entry["Address"], entry.get("Role"))]


def _read_yaml(path: str) -> Any:
    """The content of a YAML file. Raises ConfigurationError."""

    class Loader(yaml.SafeLoader):
        def flatten_mapping(self, node: yaml.MappingNode) -> None:
            """Leave a merge key (<<) to be refused. With PyYAML 6.0, each line of those can double the work."""

    data = small_files.read_configured(path, small_files.MAX_YAML_BYTES)
    try:
        return yaml.load(data, Loader)
    except yaml.YAMLError as error:
        place = path
        if (mark := getattr(error, "problem_mark", None)) is not None:
            place += f", line {mark.line + 1}"
        problem = getattr(error, "problem", None) or str(error).partition("\n")[0]
        raise ConfigurationError(f"{place}: not YAML: {problem}") from None
    except RecursionError:
        raise ConfigurationError(f"{path}: not YAML: it is nested too deeply") from None
    except ValueError, LookupError, AttributeError, OverflowError:  # PyYAML raises these, as for the date 2027-99-99
        raise ConfigurationError(f"{path}: not YAML: a value does not fit its type") from None


def read_dsn(text: str, origin: str) -> dict[str, Setting]:
    """The settings in a DSN: `dqlite://host:9001,host2:9001/database?cert=...&key=...`.

    Raises ConfigurationError, which names the `origin` of the text.
    """
    rest, _, query = text[len(SCHEME) :].partition("?")
    hosts, _, database = rest.partition("/")
    if "@" in hosts:
        raise ConfigurationError(f"{origin}: a DSN cannot have a user or password, because dqlite has neither")
    if not hosts.strip(", "):
        raise ConfigurationError(f"{origin}: no servers in {text.partition('?')[0]!r}")
    settings: dict[str, Setting] = {"servers": unquote(hosts)}
    if "/" in database:
        name = database.partition("&")[0]  # do not quote parameters, which may hold a private key
        raise ConfigurationError(
            f"{origin}: the URL has a slash in or after the database's name {name!r}",
            advice="Write a slash in a name as %2F. If parameters follow the name, put ? before the first one.",
        )
    if database:
        settings["database"] = unquote(database)
    if query:
        settings |= _read_parameters(query, origin)
    return settings


def _read_parameters(query: str, origin: str) -> dict[str, Setting]:
    """The settings after the question mark of a DSN. A name without a value switches a flag on."""
    settings: dict[str, Setting] = {}
    for pair in query.split("&"):
        name, equals, value = pair.partition("=")
        key = _PARAMETERS.get(unquote(name).replace("-", "_"))
        if key is None:
            hint = did_you_mean(similar(name, _PARAMETERS)) or None
            raise ConfigurationError(f"{origin}: unknown parameter {name!r}", advice=hint)
        if key.name == "via" and "via" in settings:  # repeatable, like the option
            value = f"{settings.pop('via')},{value}"
        if key.name in settings:
            raise ConfigurationError(f"{origin}: {name} occurs twice")
        text = unquote(value) if equals else "true"
        try:
            settings[key.name] = key.kind.parse(text)
        except ValueError as error:
            message = f"{origin}: {name}: expected {error}"
            if not key.kind.is_path:  # in place of a path, there may be a private key
                message += f", not {unquote(value)!r}"
            raise ConfigurationError(message) from None
    return settings
