"""Choose which of the user's options a suggested command must repeat, to reach the same cluster or files.

Messages often suggest a command. If the user copies it, it must not go to another cluster. After
`dqshell -C prod drain --yes 10.0.0.2:9001`, writer.py asks `missing_options` what to add to the suggestion:

    undrain 10.0.0.2:9001  ->  -C prod

Nothing is added if the suggestion already names another cluster, or its own files. A private key that was given as text
is replaced by the word FILE, and a DSN with a secret by SERVERS. Permissions, such as --yes, --force and --no-readonly,
are never repeated. Neither is what environment variables set, because the next command has them, too. But a command
that repairs something gets --no-readonly if the configuration would refuse it.
"""

from collections.abc import Container, Iterator, Mapping, Sequence
from functools import lru_cache
from typing import Any, NamedTuple
from urllib.parse import quote, unquote

from ...config import servers
from ...driver.transport.certificate import is_text
from ...errors import ConfigurationError
from ...shell_command import UserChoices
from .catalog import COMMANDS, split
from .parsing import ORDER, peek
lazy from ...applications import PROFILES
lazy from ...applications.kubernetes import Kubernetes

_FILES = ("cert", "key", "ca", "pin")
_TO_CLUSTER = ("cluster", "servers", "via", "transport", *_FILES, "server_name", "insecure")
_PLACEHOLDERS = {"servers": "SERVERS", **dict.fromkeys(_FILES, "FILE")}  # for values that must not be shown
_SHORT_OPTIONS = {"cluster": "-C", "servers": "-s", "cert": "-c", "key": "-k"}

# These commands read both --directory and the cluster. All others read --directory in place of the cluster.
_EXAMINE_BOTH = ("health", "report", "compare")
_READ_BOTH = (*_EXAMINE_BOTH, "kube undelete")

# Placeholders for the directory of commands that read only files. With -C, only an application's directory is found.
_DIRECTORY_WORDS = {"inspect": ["DATA_DIR"], "recover": ["DATA_DIR"], "history": ["--directory", "DATA_DIR"]}


class _Suggestion(NamedTuple):
    name: str
    takes: Container[str | None]  # the names of all options that the command has
    own: Mapping[str, Any]  # the options that the suggestion already has, with their values
    arguments: Sequence[str]
    repairs: bool  # it changes the cluster, so a read-only session would refuse it; `import` does not count


@lru_cache  # parsing takes milliseconds, and thousands of messages may suggest the same command
def _parse(words: tuple[str, ...]) -> _Suggestion:
    name, rest = split(words)
    command = COMMANDS[name].load()
    options = command.options
    read = peek(options, rest)
    own = {option: read.params[option] for option in read.meta[ORDER]}
    if name == "sql":
        repairs = len(read.args) > 1  # we suggest SQL statements only to repair something
    elif name == "health":
        repairs = "write" in own or "prove" in own
    else:
        repairs = command.changes and name != "import" and "dry_run" not in own
    return _Suggestion(name, {option.name for option in options}, own, read.args, repairs)


def missing_options(choices: UserChoices, words: Sequence[str]) -> list[str]:
    """The options to add to the words of a command of dqshell.

    `choices` has what the user has chosen in this run. `choices.connected` are the servers that `.connect` has gone to,
    if any. A suggested command that does not take "servers" reads only files.

    `wanted` collects the options that are worth repeating, with their values. Each is added if the command accepts it
    (`takes`), and the suggestion does not have it yet (`own`).

    A command of _DIRECTORY_WORDS needs a data directory: either the user's --directory, or that of the cluster that -C
    names. If there is neither, the command gets only the placeholder DATA_DIR, for the user to fill in.
    """
    name, takes, own, arguments, repairs = _parse(tuple(words))
    if "--help" in words or name.startswith("config"):
        return []
    if "servers" not in takes and choices.connected:  # -C would lead to the files of the former cluster
        return []
    wanted = _way_to_cluster(choices)
    if _names_files(name, takes, own, arguments) or _names_another_cluster(own, wanted):
        return []
    wanted |= _way_to_files(choices, name, own)
    if chosen := choices.settings:
        has_directory = wanted.get("directory") or chosen["directory"] or _is_profile(own.get("cluster", chosen.name))
        if name in _DIRECTORY_WORDS and not has_directory:
            return list(_DIRECTORY_WORDS[name])
        wanted["no_readonly"] = repairs and chosen.is_configured("read_only") and not choices.options.get("readonly")
    if name in ("transfer", "drain"):  # they take its write lock
        wanted["database"] = choices.options.get("database")
    if name.startswith("kube"):
        wanted["database"] = _database_of_kubernetes(choices)
    added = [option for option in wanted if option in takes and option not in own]
    return [word for option in added for word in _words(option, wanted[option])]


def _is_profile(name: str | None) -> bool:
    """Whether this name after -C is that of a built-in application, such as lxd."""
    return any(profile.name == name for profile in PROFILES)


def _way_to_cluster(choices: UserChoices) -> dict[str, Any]:
    """The options that select the cluster which is in use, also after `.connect`.

    If a server that the user has named has left the cluster, the present addresses replace the named ones.
    """
    way = {option: choices.options.get(option) for option in _TO_CLUSTER}
    text, connected = way["servers"] or "", choices.connected
    if (known := choices.known_cluster) and known.has_lost_server:  # its address may be another cluster's now
        connected = ",".join(known.addresses)
    if connected and text.startswith(servers.SCHEME):  # the DSN keeps its settings, such as the certificates
        _, mark, query = text.partition("?")
        way["servers"] = servers.SCHEME + quote(connected, safe=":,[]") + mark + query
    elif connected:
        way["servers"] = connected  # it overrides the servers of -C, whose certificates .connect goes on using
    return way


def _way_to_files(choices: UserChoices, suggested: str, own: Mapping[str, Any]) -> dict[str, Any]:
    """The user's --directory and --at, if the `suggested` command is to read the same files.

    --at is repeated only along with --directory. In a command without --directory, such as `kube restore FILE --at
    02:10`, it refers to an argument.
    """
    options = choices.options
    if "directory" in options and "directory" not in own and _reads_same_files(choices.command, suggested, own):
        return {"directory": options["directory"], "at": options.get("at")}
    return {}


def _names_files(name: str, takes: Container[str | None], own: Mapping[str, Any], arguments: Sequence[str]) -> bool:
    """Whether the suggested command already names the files that it reads in place of a cluster."""
    if "directory" in own:
        return name not in _READ_BOTH
    if "servers" in takes or name == "history":
        return False
    return bool(arguments)  # they are directories, as for `inspect` and `archive`


def _names_another_cluster(own: Mapping[str, Any], way: Mapping[str, Any]) -> bool:
    if not (way["cluster"] or way["servers"]):
        return False
    return any(own[option] != way[option] for option in ("cluster", "servers") if option in own)


def _reads_same_files(running: str, suggested: str, own: Mapping[str, Any]) -> bool:
    """Whether --directory means the same to the `suggested` command as to the `running` one.

    `own` has the options that the suggestion already has.

    The commands of _EXAMINE_BOTH check a node's files beside the cluster, so they share --directory with no other
    command. `kube undelete` looks for old objects there, as `kube get` does, so it may inherit the directory. But it
    does not pass its own on, because the next command would read those files in place of the cluster.
    """
    if suggested == running:
        return True
    if running in _READ_BOTH or suggested in _EXAMINE_BOTH:
        return False
    return suggested != "sql" or "at" in own  # other SQL is meant for the cluster, and must not change a node's files


def _database_of_kubernetes(choices: UserChoices) -> str | None:
    """The --database for a `kube` command: the user's, or else the database in use unless it is the default."""
    return choices.options.get("database") or (None if choices.opened == Kubernetes.database else choices.opened)


def _words(option: str, value: Any) -> Iterator[str]:
    flag = _SHORT_OPTIONS.get(option) or f"--{option.replace('_', '-')}"
    if value is True:
        yield flag
    elif value:
        for text in value if isinstance(value, tuple) else [value]:  # some options can be repeated
            is_hidden = option in _PLACEHOLDERS and not can_be_shown(text)
            yield from (flag, _PLACEHOLDERS[option] if is_hidden else text)


def can_be_shown(value: str) -> bool:
    """Whether a setting can be repeated in a command as it is.

    PEM text cannot, because it may be a private key. Neither can the name of a pipe, which cannot be read again.
    """
    if not value.startswith(servers.SCHEME):
        return not (is_text(value) or value.startswith(("/dev/fd/", "/proc/self/fd/", "/dev/stdin")))
    try:
        servers.read_dsn(value, "-s")
    except ConfigurationError:  # it may have a password
        return False
    parameters = value.partition("?")[2].split("&")
    return all(can_be_shown(unquote(parameter.partition("=")[2])) for parameter in parameters)
