"""List the commands of the command line, so that only the module of the one that is used is imported.

To add a command, write its function and give it a `CommandEntry` here. This entry says that `dqshell drain` is the
function `drain` in commands/cluster/maintenance.py, and that the prompt has it as `.drain`, or `.dr` for short:

    CommandEntry("Maintain", "drain", "commands.cluster.maintenance", "prepare a node...", short="dr", may=...)

`may` is the command's footprint: what it may do to a cluster beyond reading. Everything else about a command is
declared beside its function, in click's decorators (see parsing.Command). `split` finds the command in a command line.

This is the only file outside tools/ that knows the tools, and it names them as text. What belongs to a tool whose
folder is missing is left out, so the rest works without it.
"""

import os
from collections.abc import Callable, Collection, Mapping, Sequence
from enum import StrEnum
from importlib import import_module
from types import ModuleType
from typing import Any, NamedTuple, cast

import click

lazy from .options import format_option, sql_options
lazy from .parsing import Command, options_of, peek

_TOOLS_FOLDER = os.path.join(os.path.dirname(__file__), "..", "..", "tools")


def module_named(name: str) -> ModuleType:
    return import_module(f"dqshell.{name}")


def _exists(module: str) -> bool:
    room, folder, *_ = module.split(".")
    return room != "tools" or os.path.isdir(os.path.join(_TOOLS_FOLDER, folder))


class ToolFunction(StrEnum):
    """What the shell asks of its tools, apart from commands."""

    SQL_ON_FILES = "tools.offline.commands.run_on_files"
    OPEN_FILES = "tools.offline.commands.open_offline"
    REHEARSAL = "tools.diff.commands.dry_run.rehearsal_on_cluster"
    PSQL_COPY = "tools.import_export.commands.psql_copy.run_copy"
    KINE_FINDINGS = "tools.kube.kine_findings.health_findings"
    KINE_LABEL = "tools.kube.object_values.label"

    @property
    def exists(self) -> bool:
        return _exists(self)

    def load(self) -> Callable[..., Any]:
        module, _, function = self.rpartition(".")
        return cast(Callable[..., Any], getattr(module_named(module), function))


# The modules that declare dot-commands, in the order of the help.
_DOT_COMMAND_MODULES = (
    "tools.import_export.commands.import_and_dump",
    "tools.backups.commands.backup_and_restore",
    "commands.prompt.database",
    "commands.prompt.destinations",
    "commands.prompt.output",
    "commands.prompt.program_commands",
    "commands.prompt.session_commands",
)
DOT_COMMAND_MODULES = [module for module in _DOT_COMMAND_MODULES if _exists(module)]


class Action(StrEnum):
    """What a command may do to a cluster, beyond reading."""

    LOCK = "take the write lock"
    WRITE = "write"
    CREATE = "create a database"
    WEIGHT = "change a weight"
    ROLE = "change a role"  # or add or remove a member
    ROLL_CALL = "add a temporary spare"
    LEADERSHIP = "move the leadership"
    COPY = "make a node copy a database"


_WRITING = {Action.LOCK, Action.WRITE}
_CREATING = {*_WRITING, Action.CREATE}
_HANDING_OVER = {Action.LOCK, Action.LEADERSHIP}  # a handover takes the lock, to wait for a running write
_COPYING = {Action.COPY, Action.ROLL_CALL}  # see node_data/copying/followers.py
_CATCHING_UP = {*_WRITING, *_COPYING}  # see cluster/readiness/catch_up.py
_DRAINING = {*_HANDING_OVER, Action.ROLE, Action.ROLL_CALL, Action.WEIGHT}


class CommandEntry(NamedTuple):
    """A command, and its line in `dqshell --help`.

    group     the heading under which it is listed there. The everyday groups come first
    short     its shortest abbreviation as a dot-command. Without one, the prompt does not get the command
    may       its footprint. The help and the manual show it, and tests/tools/backups/test_footprint.py fails on any
              request that is not declared
    may_with  maps an option to the footprint that replaces `may` if the option is given. With --dry-run, a command only
              reads, unless that option has an entry here
    """

    group: str
    name: str
    module: str
    help: str
    short: str = ""
    may: Collection[Action] = ()
    may_with: Mapping[str, Collection[Action]] = {}

    @property
    def at_prompt(self) -> bool:
        return bool(self.short)

    @property
    def footprints(self) -> dict[str, set[Action]]:
        """The actions of each use that does more than read, such as "drain" or "health --write"."""
        uses = {self.name: self.may} | {f"{self.name} {option}": may for option, may in self.may_with.items()}
        return {use: set(actions) for use, actions in uses.items() if actions}

    def load(self) -> Command:
        function = self.name.rpartition(" ")[2].replace("-", "_")
        if function == "import":
            function = "import_"  # a keyword of Python
        command: Command = getattr(module_named(self.module), function)
        return command


_ENTRIES = (
    CommandEntry(
        "Look",
        "health",
        "commands.cluster.nodes",
        "check whether the cluster is healthy",
        short="heal",
        may_with={"--write": _WRITING | {Action.ROLL_CALL}, "--prove": _HANDING_OVER},
    ),
    CommandEntry(
        "Look", "nodes", "commands.cluster.nodes", "list the nodes, including those that are down", short="no"
    ),
    CommandEntry("Look", "leader", "commands.cluster.nodes", "print the leader's address", short="le"),
    CommandEntry("Look", "databases", "commands.cluster.databases_command", "list the databases"),
    CommandEntry("Look", "size", "commands.data.size", "show what fills a database: tables, indexes and free pages"),
    CommandEntry(
        "Look",
        "history",
        "tools.history.commands.history_command",
        "show which rows changed and when, and how to undo that",
    ),
    CommandEntry(
        "Look",
        "compare",
        "tools.compare.commands",
        "check whether all nodes hold the same data",
        short="com",
        may=_CATCHING_UP,
    ),
    CommandEntry(
        "Look",
        "diff",
        "tools.diff.commands.diff_command",
        "show how two databases or backups differ",
        short="di",
        may={Action.COPY},
        may_with={"--schema": ()},
    ),
    CommandEntry("Look", "report", "tools.report.commands", "describe the cluster on one page, for a ticket"),
    CommandEntry(
        "Maintain",
        "rolling-restart",
        "commands.cluster.rolling",
        "restart the nodes, one at a time",
        short="ro",
        may=_DRAINING | _WRITING,  # a test write, in a cluster of two members
    ),
    CommandEntry(
        "Maintain", "drain", "commands.cluster.maintenance", "prepare a node for maintenance", short="dr", may=_DRAINING
    ),
    CommandEntry(
        "Maintain",
        "undrain",
        "commands.cluster.maintenance",
        "put a drained node back into service",
        short="un",
        may=_DRAINING | _WRITING,  # a test write, in a cluster of two members
    ),
    CommandEntry(
        "Maintain",
        "transfer",
        "commands.cluster.transfer_command",
        "move the leadership to another voter",
        short="tr",
        may=_HANDING_OVER | {Action.WEIGHT},  # --unsafe marks the former leader
    ),
    # For a node that is a member already, `add --role` does what `assign` does. Both `add` and `remove` end a drain.
    CommandEntry(
        "Maintain", "add", "commands.cluster.membership", "add a node to the cluster", short="ad", may=_DRAINING
    ),
    CommandEntry(
        "Maintain",
        "remove",
        "commands.cluster.membership",
        "remove a node from the cluster",
        short="rem",
        may=_DRAINING,
    ),
    CommandEntry(
        "Maintain",
        "assign",
        "commands.cluster.membership",
        "make a node a voter, a stand-by or a spare",
        short="as",
        may=_DRAINING,
    ),
    CommandEntry(
        "Maintain",
        "weight",
        "commands.cluster.membership",
        "set a weight; lower ones become voters first",
        short="we",
        may={Action.WEIGHT},
    ),
    CommandEntry(
        "Recover",
        "inspect",
        "tools.recovery.commands.inspect_command",
        "check a node's data directory, and show what it holds",
    ),
    CommandEntry(
        "Recover",
        "recover",
        "tools.recovery.commands.recover_command",
        "rebuild a cluster that has lost its quorum for good",
    ),
    CommandEntry(
        "Recover",
        "restore",
        "tools.backups.commands.copies",
        "load a backup or another SQLite file into a database",
        may=_CREATING | {Action.COPY},
        may_with={"--dry-run": {Action.LOCK, Action.CREATE, Action.COPY}},
    ),
    CommandEntry(
        "Recover",
        "settle",
        "commands.data.sessions",
        "find out whether in-doubt transactions were applied",
        may=_WRITING,
    ),
    CommandEntry(
        "Data",
        "sql",
        "commands.sql.sql_command",
        "run SQL: at a prompt, from arguments, from files, or from stdin",
        may=_CREATING | _COPYING,
        may_with={"--dry-run": {Action.COPY}},
    ),
    CommandEntry(
        "Data", "backup", "tools.backups.commands.copies", "make a backup of a database, or verify one", may=_COPYING
    ),
    CommandEntry(
        "Data",
        "export",
        "tools.import_export.commands.export_command",
        "write a table, or the result of a query, to a file",
        may={Action.COPY},
    ),
    CommandEntry(
        "Data",
        "import",
        "tools.import_export.commands.import_command",
        "load a csv, tsv, JSON or xlsx file into a table",
        may=_CREATING,
    ),
    CommandEntry("Data", "archive", "tools.archive.commands", "keep a node's history, for point-in-time recovery"),
    CommandEntry("Data", "dump", "tools.backups.commands.copies", "copy a database's files from a node", may=_COPYING),
    CommandEntry(
        "Data",
        "sessions",
        "commands.data.sessions",
        "show or remove what --exactly-once keeps in a database",
        may_with={"--expire": _WRITING, "--remove": _WRITING},
    ),
    CommandEntry(
        "Applications", "kube", "tools.kube.commands.group", "examine and restore the objects in Kubernetes' database"
    ),
    CommandEntry("Applications", "kube top", "tools.kube.commands.top", "show why the database is large or busy"),
    CommandEntry(
        "Applications", "kube get", "tools.kube.commands.objects", "list objects, or show them as kubectl does"
    ),
    CommandEntry(
        "Applications",
        "kube history",
        "tools.kube.commands.object_history",
        "show which objects changed, how, and by which program",
    ),
    CommandEntry(
        "Applications", "kube export", "tools.kube.commands.export", "write manifests, or copy all keys into etcd"
    ),
    CommandEntry(
        "Applications",
        "kube delete",
        "tools.kube.commands.write",
        "delete an object that is stuck or damaged",
        may=_WRITING,
    ),
    CommandEntry(
        "Applications",
        "kube undelete",
        "tools.kube.commands.write",
        "bring back an object, or a namespace",
        may=_WRITING,
    ),
    CommandEntry(
        "Applications",
        "kube restore",
        "tools.kube.commands.write",
        "return to a backup, without a restart",
        may=_WRITING,
    ),
    CommandEntry(
        "Applications", "models", "commands.data.models", "list the models of Juju, or query all of them", short="model"
    ),
    CommandEntry(
        "Applications",
        "profiles",
        "commands.program.config",
        "list the clusters of applications on this machine, for -C",
    ),
    CommandEntry("Sandbox", "sandbox", "commands.program.sandbox", "run a temporary local cluster, to try things out"),
    CommandEntry("Sandbox", "sandbox down", "commands.program.sandbox", "stop the sandbox, and remove its data"),
    CommandEntry("Sandbox", "sandbox kill", "commands.program.sandbox", "kill node N, as a crash would"),
    CommandEntry("Sandbox", "sandbox pause", "commands.program.sandbox", "freeze node N"),
    CommandEntry("Sandbox", "sandbox resume", "commands.program.sandbox", "resume frozen node N"),
    CommandEntry("Sandbox", "sandbox start", "commands.program.sandbox", "start node N again, with its data"),
    CommandEntry("Sandbox", "sandbox status", "commands.program.sandbox", "list the nodes of the sandbox"),
    CommandEntry("Sandbox", "sandbox stop", "commands.program.sandbox", "stop node N in an orderly way"),
    CommandEntry(
        "Sandbox", "sandbox up", "commands.program.sandbox", "start a sandbox that keeps running in the background"
    ),
    CommandEntry(
        "Sandbox",
        "sandbox wipe",
        "commands.program.sandbox",
        "kill node N and delete its data, as if its disk was lost",
    ),
    CommandEntry("Program", "config", "commands.program.config", "show all settings, and where each comes from"),
    CommandEntry("Program", "config check", "commands.program.config", "look for mistakes in the configuration file"),
    CommandEntry("Program", "doctor", "commands.program.doctor", "check this installation"),
    CommandEntry(
        "Program", "errors", "commands.program.codes", "explain an exit code, or an error code of SQLite or dqlite"
    ),
    CommandEntry("Also", "plan", "commands.cluster.membership", "show what a command would do", short="pl"),
    CommandEntry(
        "Also", "describe", "commands.cluster.membership", "show a node's failure domain and weight", short="de"
    ),
)
COMMANDS = {entry.name: entry for entry in _ENTRIES if _exists(entry.module)}

# The first words of patronictl, etcdctl and systemctl, and the command that each runs.
ALIASES = {"status": "health", "list": "nodes", "members": "nodes", "member list": "nodes", "switchover": "transfer"}


def plannable() -> list[str]:
    """The commands that may follow `plan`."""
    return [name for name, entry in COMMANDS.items() if entry.at_prompt and _has_dry_run(entry.load())]


def _has_dry_run(command: Command) -> bool:
    return any(option.name == "dry_run" for option in command.options)


def split(arguments: Sequence[str]) -> tuple[str, list[str]]:
    """The command, and the other words. The first word that is not an option is either the command or a database.

    For an alias, the result is its command. For `plan` and another command, it is that command with --dry-run.
    """
    if arguments and arguments[0] in COMMANDS:  # this saves making the options of `sql`
        name, *rest = arguments
    else:
        name, rest = take_word(arguments, options_of(sql_options))
    if any(alias.startswith(f"{name} ") for alias in ALIASES):
        inner, others = take_word(rest, options_of(sql_options))
        if f"{name} {inner}" in ALIASES:
            return ALIASES[f"{name} {inner}"], others
    name = ALIASES.get(name, name)
    if name not in COMMANDS:
        return "sql", list(arguments)
    if name == "plan":
        inner, others = take_word(rest, options_of(sql_options))
        inner = inner.removeprefix(".")
        inner = ALIASES.get(inner, inner)
        if inner in plannable():
            return inner, ["--dry-run", *others]
    elif any(one.startswith(f"{name} ") for one in COMMANDS):
        options = {option.name: option for option in (*options_of(format_option), *COMMANDS[name].load().options)}
        inner, others = take_word(rest, list(options.values()))
        if f"{name} {inner}" in COMMANDS:  # such as "sandbox up"
            return f"{name} {inner}", others
    return name, rest


def take_word(arguments: Sequence[str], options: Sequence[click.Option]) -> tuple[str, list[str]]:
    """The first word that is neither one of the options nor its value, and the words without it; "" if none.

    `peek` parses the known options up to the first other word, and leaves the rest in `args`. Unknown options stay
    there, too, and are passed over. For `-s 10.0.0.1:9001 drain n1`, the word is "drain".
    """
    output = click.Option(["-o", "--output"])  # whatever it means to the command, the next word is its value
    # Click takes time for each option, even if it is absent. So leave out those whose name or letter occurs nowhere.
    typed = " ".join(word for word in arguments if word.startswith("-"))
    possible = [option for option in (*options, output) if any(flag.lstrip("-") in typed for flag in option.opts)]
    found = peek(possible, arguments, allow_interspersed_args=False)
    left, values = found.args, list(found.params.values())
    for number, word in enumerate(left):
        place = len(arguments) - len(left) + number
        is_option = word.startswith("-") and word != "-"
        # After "--", a word is an argument and no command; unless that "--" was the value of an option.
        follows_dashes = arguments[:place].count("--") > values.count("--")
        if not is_option and not follows_dashes:
            return word, [*arguments[:place], *arguments[place + 1 :]]
    return "", list(arguments)
