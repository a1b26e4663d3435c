"""Map the commands and options of psql, mysql, etcdctl, patronictl, kubectl and rqlite to ours.

People often type what they know from another tool. The error then suggests the right command line, which suggestions.py
builds from the guesses that are made here:

    member list                   nodes                    (our_command)
    snapshot save copy.db         backup DATABASE copy.db  (our_command)
    --host 10.0.0.1 --port 9001   -s 10.0.0.1:9001         (with_servers)
    -f migration.sql              --read migration.sql     (with_our_meanings)

Nothing here is ever run. But the user may copy the line without reading it, so it is better to suggest nothing
than something harmful.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Container, Sequence
from itertools import pairwise

from ...wording import mistyped
from .catalog import COMMANDS, Action
from .options import is_address, is_for_other_shell, is_script, is_to_be_run
from .unknown_words import FOREIGN_COMMANDS, probable_command

DATABASE = "DATABASE"  # in a suggested line, the user has to put a name in its place

# First words, and ours for them. `*` stands for the arguments that follow.
_PHRASES = {
    "alarm list": "health",
    "check config": "config check",
    "cluster restore": "undrain *",  # in LXD, it ends an evacuation
    "cluster-info": "nodes",
    "config current-context": "config",
    "config get-contexts": "profiles",
    "config view": "config",
    "delete node": "remove *",
    "demote": "assign * standby",
    "describe node": "describe *",
    "endpoint hashkv": f"compare {DATABASE}",
    "handover": "transfer *",
    "nodes list": "nodes",
    "promote": "assign * voter",
    "ready": "health",
    "restart": "rolling-restart --help",
    "sandbox list": "sandbox status",
    "show-config": "config",
    "snapshot restore": f"restore * {DATABASE}",
    "snapshot save": f"backup {DATABASE} *",
    "snapshot status": "backup --verify *",
    "stepdown": "transfer --away-from *",
    "undo": "history --help",
    "wait": "leader --wait 60",
}

# Options without a value, and ours for them. "" if dqshell has no use for one.
FLAGS = {
    **dict.fromkeys(("-x", "--expanded", "-E"), "-f vertical"),
    **dict.fromkeys(("-w", "-W"), "--watch"),
    **dict.fromkeys(("-B", "-N", "--skip-column-names"), "-f tabs"),
    **dict.fromkeys(("-A", "--no-align", "-t", "--tuples-only", "-At", "-tA"), "-f list"),
    **dict.fromkeys(("--no-header", "--no-headers", "--noheader"), "-f list"),
    **dict.fromkeys(("-X", "--no-psqlrc", "--force", "--ignore-daemonsets", "-p"), ""),
    "--read-only": "--readonly",
    "--single-transaction": "--transaction",
}

_RUNS_SQL = ("connect", "exec", "execute", "open", "query", "run", "shell", "use")  # before a database
_RUNS_SCRIPT = (*_RUNS_SQL, "apply", "load", "migrate", "read", "source")  # before a file
_VERIFIES = ("check", "validate", "verify")
_LOOKS = ("check", "get", "list", "ls", "show")
_SUBJECTS = ("cluster", "endpoint", "member", "members", "node")  # other tools group their commands under these
_DOT_COMMANDS = ("databases", "indexes", "schema", "tables")

_HOST = ("-h", "-H", "--host", "--hostname")
_PORT = ("-p", "-P", "--port")


def our_command(words: Sequence[str], databases: Callable[[], Sequence[str]] = list) -> list[str]:
    """The command and arguments that these words probably stand for; empty if there is no good guess.

    A wrong guess must not create a database: in `test restore x.db`, "test" may be no database at all. So if the
    guessed command could create one that is named like the first word, that word must be among the known `databases`.
    By default, none is known.
    """
    if ours := our_phrase(words):
        return ours
    first, *rest = words
    if not rest:
        return [FOREIGN_COMMANDS[first]] if FOREIGN_COMMANDS.get(first) in COMMANDS else []
    if first == "help":  # help recovery
        topic = probable_command(rest[0]).partition(" ")[0]
        return [topic, "--help"] if topic in COMMANDS else ["--help"]
    if first in _SUBJECTS:  # member remove 2; cluster list
        if rest[0] == "restore":  # it may mean a node or a backup
            return []
        return rest if rest[0] in COMMANDS else our_command(rest)
    if first in _VERIFIES and os.path.isfile(rest[-1]):
        from ...tools.backups.compressed import is_sqlite_file

        return ["backup", "--verify", rest[-1]] if is_sqlite_file(rest[-1]) else []
    ours = _as_sql(*words) or _as_command(*words)
    if first in ours and _may_create_database(ours) and first not in databases():
        return []
    return ours


def _may_create_database(words: Sequence[str]) -> bool:
    if words[0] in COMMANDS:
        return Action.CREATE in COMMANDS[words[0]].may
    return "--read" in words


def _as_sql(first: str, second: str, *rest: str) -> list[str]:
    """A database and what is to be run on it, if the words seem to mean that."""
    if all(file.endswith(".sql") for file in (second, *rest)):
        scripts = _as_scripts([second, *rest])
        if first in _RUNS_SCRIPT:  # run migration.sql
            return [DATABASE, *scripts]
        return [] if probable_command(first) else [first, *scripts]  # shop migration.sql
    if first in _RUNS_SQL:  # query shop "SELECT 1"
        if rest and all(file.endswith(".sql") for file in rest):  # run shop migration.sql
            return [second, *_as_scripts(rest)]
        return [second, *rest]
    if first in _DOT_COMMANDS:  # schema shop
        first, second = second, first
    if second in _DOT_COMMANDS:  # shop schema books; show tables
        return [DATABASE if first in _LOOKS else first, " ".join([f".{second}", *rest])]
    is_about_node = any(word.isdecimal() or is_address(word) for word in rest)
    is_unquoted = second.lower() in ("select", "show") or (second.lower() == "describe" and not is_about_node)
    if is_unquoted and rest and first not in FOREIGN_COMMANDS:  # shop show tables
        return [first, " ".join([second, *rest])]
    return []


def _as_scripts(files: Sequence[str]) -> list[str]:
    return [word for file in files for word in ("--read", file)]


def _as_command(first: str, second: str, *rest: str) -> list[str]:
    """One of our commands and its arguments, if the words seem to mean that."""
    if first in _LOOKS:
        shown = FOREIGN_COMMANDS.get(second, second)
        if shown in ("config", "health", "history", "leader", "models", "nodes", "profiles", "size"):  # show members
            return [shown, *rest]
        return ["kube", "get", second, *rest] if first == "get" else []
    if meant := probable_command(first):
        is_mistyped = first not in FOREIGN_COMMANDS and bool(mistyped(first.lower(), [meant]))
        if meant == "remove" and set(first.lower()) - set(meant):  # `remote` is another word, and a removal is final
            return []
        # Other tools have other arguments, except for a node, as in `cordon 2`.
        names_node = meant in ("drain", "transfer", "undrain") and second not in ("on", "off")
        return [*meant.split(), second, *rest] if is_mistyped or names_node else []
    if second not in COMMANDS or second == "dump":  # the dump of other tools writes SQL
        return []
    kinds = [argument.type.name for argument in COMMANDS[second].load().positional]
    if "DATABASE" in kinds:  # shop backup copy.db
        place = kinds.index("DATABASE")
        return [second, *rest[:place], first, *rest[place:]]
    return [second] if second == "nodes" and not rest else []


def our_phrase(words: Sequence[str]) -> list[str]:
    """Our command and arguments for the command of another tool that these words begin with; empty if unknown."""
    for length in (2, 1):
        if ours := _PHRASES.get(" ".join(words[:length])):
            before, star, behind = ours.partition("*")
            arguments = () if ours.endswith("--help") else words[length:]
            if ours.startswith("undrain") and any(map(os.path.isfile, arguments)):  # cluster restore copy.db
                return []
            if ours.startswith("assign"):
                arguments = arguments or ["NODE"]
            if star or not arguments:
                return [*before.split(), *arguments, *behind.split()]
    return []


def with_single_letters(words: Sequence[str]) -> list[str]:
    """The words with `-t -A -c` in place of psql's `-tAc`, so that each option can be replaced."""
    separate: list[str] = []
    for word in words:
        if word not in FLAGS and re.fullmatch(r"-(?=.*[AXtx])[1AXqtx]+[cf]?", word):
            separate += [f"-{letter}" for letter in word[1:]]
        else:
            separate.append(word)
    return separate


def with_servers(words: Sequence[str], known: Container[str]) -> list[str]:
    """The words with -s in place of the options for a host and a port. The command has the `known` flags itself."""
    words = [part for word in words for part in _without_equals(word)]
    port_at = _place(words, [flag for flag in _PORT if flag not in known], r"\d+")
    # -h and -H are options of ours, too. So without a port, they name a host only if the next word clearly is one.
    host_at = _place(words, _HOST, r"[\w.:\[\]][\w.:\[\]-]*")
    if host_at is not None and port_at is None and words[host_at] in known and not is_host(words[host_at + 1]):
        host_at = None
    places = [place for place in (host_at, port_at) if place is not None]
    if not places:
        return words
    address = "127.0.0.1" if host_at is None else words[host_at + 1]
    if not is_address(address):
        address += ":PORT" if port_at is None else f":{words[port_at + 1]}"
    words[min(places) : min(places) + 2] = ["-s", address]
    if len(places) == 2:
        del words[max(places) : max(places) + 2]
    return words


def is_host(word: str) -> bool:
    """Whether this can hardly be anything but a machine."""
    return is_address(word) or re.fullmatch(r"localhost|[\d.]{7,}", word) is not None


def _without_equals(word: str) -> list[str]:
    flag, equals, value = word.partition("=")
    return [flag, value] if equals and flag in (*_HOST, *_PORT) else [word]


def _place(words: Sequence[str], flags: Container[str], value: str) -> int | None:
    """Where the first of these flags stands, with a value that matches this pattern."""
    places = range(len(words) - 1)
    return next((place for place in places if words[place] in flags and re.fullmatch(value, words[place + 1])), None)


def with_our_meanings(words: Sequence[str]) -> list[str]:
    """Replace options that were typed with the meaning that another tool gives them: `-c SQL` becomes `-e SQL`."""
    words = [part for word in words for part in (("-F", ",") if word == "-F," else (word,))]
    for place, (flag, value) in enumerate(pairwise(words)):
        if flag == "-c" and (is_to_be_run(value) or is_for_other_shell(value)):
            words[place] = "-e"
        elif flag == "-f" and is_script(value):
            words[place] = "--read"
        elif flag == "-F" and value == ",":
            words[place : place + 2] = ["-f", "csv"]
        elif flag in ("-v", "--set", "--variable") and re.match(r"[a-z]\w*=", value):  # psql's own are in capitals
            words[place] = "--param"
    if (stop_at := _place(words, ("-v", "--set"), r"ON_ERROR_STOP=(1|on)")) is not None:  # dqshell stops by default
        del words[stop_at : stop_at + 2]
    if words[-1:] == ["--cluster"]:  # for etcdctl, it means all members
        words.pop()
    return words
