"""Read the value of -s: addresses, a DSN, or a cluster.yaml written by go-dqlite, which is never changed."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from ..errors import ConfigurationError, reason_of
from ..system import small_files
from .schema import CLUSTER, Setting

SCHEME = "dqlite://"

# A DSN has other places for the servers and the database.
_PARAMETERS = {name: key for name, key in CLUSTER.items() if name not in ("servers", "database")}


class GivenServers:
    """`addresses` to start with. If they come from a `file`, `listed` has its addresses by id, and `flaws` describes
    its problems."""

    def __init__(self, addresses: Iterable[str], file: str = "") -> None:
        self.addresses = list(dict.fromkeys(addresses))
        self.file = file
        self.listed: dict[int, str] = {}
        self.flaws: list[str] = []


def read(text: str) -> GivenServers:
    """Read `a,b,c` or `file://cluster.yaml`. Raises ConfigurationError."""
    if text.startswith("file://"):
        return _stored(text[len("file://") :])
    found = [address for part in text.split(",") if (address := part.strip())]
    if not found:
        raise ConfigurationError(
            "no servers given",
            advice="Use -s host:port[,host:port...] or -s file:///path/cluster.yaml, or set DQSHELL_SERVERS. "
            "'dqshell sandbox' starts a cluster to play with.",
        )
    if any(map(_has_other_separator, found)):
        meant = text.replace(";", " ").replace("|", " ").replace(",", " ").split()
        if all(one.rpartition(":")[2].isdecimal() for one in meant):  # otherwise it may be anything, such as a key
            raise ConfigurationError(
                f"only commas separate servers, not as in {text!r}", advice=f"Did you mean {','.join(meant)}?"
            )
    return GivenServers(found)


def _has_other_separator(address: str) -> bool:
    if address.startswith("unix:"):  # a path may contain anything
        return False
    return ";" in address or "|" in address or len(address.split()) > 1


def _stored(path: str) -> GivenServers:
    """The content of a cluster.yaml: voters first, otherwise in the file's order."""
    entries = sorted(_entries(path), key=lambda entry: entry.get("Role") != 0)
    servers = GivenServers((entry["Address"] for entry in entries), path)
    for entry in entries:
        number, address = entry.get("ID"), entry["Address"]
        if number == 0:
            servers.flaws.append(f"{path}: {address} has the id 0, as after a join that failed")
        elif isinstance(number, int) and number in servers.listed:
            servers.flaws.append(f"{path}: {servers.listed[number]} and {address} have the same id {number:x}")
        elif isinstance(number, int):
            servers.listed[number] = address
    if len(servers.addresses) < len(entries):
        servers.flaws.append(f"{path}: an address occurs twice")
    return servers


def _entries(path: str) -> list[dict[str, Any]]:
    """The entries of a cluster.yaml: mappings with ID, Address and Role.

    The info.yaml beside it is a single mapping, for its own node.
    """
    import yaml  # slow to import

    try:
        entries = yaml.safe_load(small_files.read(path, small_files.YAML))
    except OSError as error:
        hint = "Try sudo." if isinstance(error, PermissionError) else None
        raise ConfigurationError(f"cannot read {path}: {reason_of(error)}", advice=hint) from None
    except (yaml.YAMLError, RecursionError) as error:
        where = getattr(error, "problem_mark", None)
        line = f", line {where.line + 1}" if where is not None else ""
        problem = getattr(error, "problem", None) or str(error).partition("\n")[0]
        raise ConfigurationError(f"{path}{line}: not YAML: {problem}") from None
    if isinstance(entries, dict) and "Address" in entries and "ID" in entries:
        entries = [entries]
    if not isinstance(entries, list) or not all(isinstance(entry, dict) for entry in entries):
        raise ConfigurationError(f"{path}: expected a list of nodes with ID, Address and Role")
    for number, entry in enumerate(entries, 1):
        if not isinstance(entry.get("Address"), str) or not entry["Address"]:
            raise ConfigurationError(f"{path}: node {number} has no Address")
    if not entries:
        raise ConfigurationError(f"{path}: no nodes in it")
    return entries


def read_dsn(text: str, origin: str) -> dict[str, Setting]:
    """The settings in a DSN: `dqlite://host:9001,host2:9001/database?cert=...&key=...`.

    Raises ConfigurationError, which names the `origin` of the text.
    """
    from urllib.parse import unquote

    rest, _, query = text[len(SCHEME) :].partition("?")
    hosts, _, database = rest.partition("/")
    if "@" in hosts:
        raise ConfigurationError(f"{origin}: a DSN cannot have a user or password, because dqlite has neither")
    if not hosts.strip(", "):
        raise ConfigurationError(f"{origin}: no servers in {text.partition('?')[0]!r}")
    found: dict[str, Setting] = {"servers": unquote(hosts)}
    if "/" in database:
        raise ConfigurationError(f"{origin}: {database!r} is not a database; write a slash in its name as %2F")
    if database:
        found["database"] = unquote(database)
    if query:
        found |= _read_parameters(query, origin)
    return found


def _read_parameters(query: str, origin: str) -> dict[str, Setting]:
    """The settings after the question mark of a DSN. A name without a value switches a flag on."""
    from urllib.parse import unquote

    found: dict[str, Setting] = {}
    for pair in query.split("&"):
        name, equals, value = pair.partition("=")
        key = _PARAMETERS.get(unquote(name).replace("-", "_"))
        if key is None:
            raise _unknown_parameter(name, origin)
        if key.name == "via" and "via" in found:  # repeatable, like the option
            value = f"{found.pop('via')},{value}"
        if key.name in found:
            raise ConfigurationError(f"{origin}: {name} occurs twice")
        try:
            found[key.name] = key.kind.parse(unquote(value) if equals else "true")
        except ValueError as error:
            given = "" if key.kind.is_path else f", not {unquote(value)!r}"  # the value may be a private key
            raise ConfigurationError(f"{origin}: {name}: expected {error}{given}") from None
    return found


def _unknown_parameter(name: str, origin: str) -> ConfigurationError:
    from difflib import get_close_matches  # only a mistake needs it

    close = get_close_matches(name, _PARAMETERS, 1)
    hint = f"Did you mean {close[0]}?" if close else None
    return ConfigurationError(f"{origin}: unknown parameter {name!r}", advice=hint)
