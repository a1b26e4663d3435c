"""List the commands of the command line, so that only the module of the one that is used is imported.

Everything else about a command stands beside its function, in click's decorators (see parsing.Command).
"""

from __future__ import annotations

from collections.abc import Sequence
from importlib import import_module
from typing import NamedTuple

import click

from .options import format_option, sql_options
from .parsing import Command, options_of, peek


class CommandEntry(NamedTuple):
    """A line of `dqshell --help`. `group` is its title there: what people want. The everyday ones come first."""

    group: str
    name: str
    module: str
    help: str
    at_prompt: bool = False

    def load(self) -> Command:
        function = self.name.rpartition(" ")[2].replace("-", "_")
        if function == "import":
            function = "import_"  # a keyword of Python
        command: Command = getattr(import_module(f"dqshell.commands.{self.module}"), function)
        return command


_ENTRIES = (
    CommandEntry("Look", "health", "cluster.nodes", "check whether the cluster is healthy", at_prompt=True),
    CommandEntry("Look", "nodes", "cluster.nodes", "list the nodes, including those that are down", at_prompt=True),
    CommandEntry("Look", "leader", "cluster.nodes", "print the leader's address", at_prompt=True),
    CommandEntry("Look", "size", "data.size", "show what fills a database: tables, indexes and free pages"),
    CommandEntry("Look", "history", "history.history", "show which rows changed and when, and how to undo that"),
    CommandEntry("Look", "compare", "data.compare", "check whether all nodes hold the same data", at_prompt=True),
    CommandEntry("Look", "report", "cluster.report", "describe the cluster on one page, for a ticket"),
    CommandEntry("Maintain", "rolling-restart", "cluster.rolling", "restart the nodes, one at a time", at_prompt=True),
    CommandEntry("Maintain", "drain", "cluster.maintenance", "prepare a node for maintenance", at_prompt=True),
    CommandEntry("Maintain", "undrain", "cluster.maintenance", "put a drained node back into service", at_prompt=True),
    CommandEntry("Maintain", "transfer", "cluster.transfer", "move the leadership to another voter", at_prompt=True),
    CommandEntry("Maintain", "add", "cluster.membership", "add a node to the cluster", at_prompt=True),
    CommandEntry("Maintain", "remove", "cluster.membership", "remove a node from the cluster", at_prompt=True),
    CommandEntry(
        "Maintain", "assign", "cluster.membership", "make a node a voter, a stand-by or a spare", at_prompt=True
    ),
    CommandEntry(
        "Maintain",
        "weight",
        "cluster.membership",
        "set a weight; lower ones become voters first",
        at_prompt=True,
    ),
    CommandEntry("Recover", "inspect", "recovery.inspection", "check a node's data directory, and show what it holds"),
    CommandEntry("Recover", "recover", "recovery.recovery", "rebuild a cluster that has lost its quorum for good"),
    CommandEntry("Recover", "restore", "data.copies", "load a backup or another SQLite file into a database"),
    CommandEntry("Recover", "settle", "data.sessions", "find out whether in-doubt transactions were applied"),
    CommandEntry("Data", "sql", "sql.run", "run SQL: at a prompt, from arguments, from files, or from stdin"),
    CommandEntry("Data", "backup", "data.copies", "make a backup of a database, or verify one"),
    CommandEntry("Data", "export", "data.tables", "write a table, or the result of a query, to a file"),
    CommandEntry("Data", "import", "data.tables", "load a csv, tsv, JSON or xlsx file into a table"),
    CommandEntry("Data", "archive", "history.archive", "keep a node's history, for point-in-time recovery"),
    CommandEntry("Data", "dump", "data.copies", "copy a database's files from a node"),
    CommandEntry("Data", "sessions", "data.sessions", "show or remove what --exactly-once keeps in a database"),
    CommandEntry("Applications", "kube", "kube.group", "examine and restore the objects in Kubernetes' database"),
    CommandEntry("Applications", "kube top", "kube.top", "show why the database is large or busy"),
    CommandEntry("Applications", "kube get", "kube.objects", "list objects, or show them as kubectl does"),
    CommandEntry(
        "Applications", "kube history", "kube.history", "show which objects changed, how, and by which program"
    ),
    CommandEntry("Applications", "kube export", "kube.export", "write manifests, or copy all keys into etcd"),
    CommandEntry("Applications", "kube delete", "kube.write", "delete an object that is stuck or damaged"),
    CommandEntry("Applications", "kube undelete", "kube.write", "bring back an object, or a namespace"),
    CommandEntry("Applications", "kube restore", "kube.write", "return to a backup, without a restart"),
    CommandEntry(
        "Applications", "models", "data.models", "list the models of Juju, or query all of them", at_prompt=True
    ),
    CommandEntry(
        "Applications", "profiles", "program.config", "list the clusters of applications on this machine, for -C"
    ),
    CommandEntry("Sandbox", "sandbox", "program.sandbox", "run a temporary local cluster, to try things out"),
    CommandEntry("Sandbox", "sandbox down", "program.sandbox", "stop the sandbox, and remove its data"),
    CommandEntry("Sandbox", "sandbox kill", "program.sandbox", "kill node N, as a crash would"),
    CommandEntry("Sandbox", "sandbox pause", "program.sandbox", "freeze node N"),
    CommandEntry("Sandbox", "sandbox resume", "program.sandbox", "resume frozen node N"),
    CommandEntry("Sandbox", "sandbox start", "program.sandbox", "start node N again, with its data"),
    CommandEntry("Sandbox", "sandbox status", "program.sandbox", "list the nodes of the sandbox"),
    CommandEntry("Sandbox", "sandbox stop", "program.sandbox", "stop node N in an orderly way"),
    CommandEntry("Sandbox", "sandbox up", "program.sandbox", "start a sandbox that keeps running in the background"),
    CommandEntry(
        "Sandbox", "sandbox wipe", "program.sandbox", "kill node N and delete its data, as if its disk was lost"
    ),
    CommandEntry("Program", "config", "program.config", "show all settings, and where each comes from"),
    CommandEntry("Program", "config check", "program.config", "look for mistakes in the configuration file"),
    CommandEntry("Program", "doctor", "program.doctor", "check this installation"),
    CommandEntry("Program", "errors", "program.codes", "explain an exit code, or an error code of SQLite or dqlite"),
    CommandEntry("Also", "plan", "cluster.membership", "show what a command would do", at_prompt=True),
    CommandEntry("Also", "describe", "cluster.membership", "show a node's failure domain and weight", at_prompt=True),
)
COMMANDS = {entry.name: entry for entry in _ENTRIES}


def plannable() -> list[str]:
    """The commands that may follow `plan`."""
    return [name for name, entry in COMMANDS.items() if entry.at_prompt and _has_dry_run(entry.load())]


def _has_dry_run(command: Command) -> bool:
    return any(option.name == "dry_run" for option in command.options)


def split(arguments: Sequence[str]) -> tuple[str, list[str]]:
    """The command, and the other words. The first word that is not an option is either the command or a database.

    For `plan` and another command, the result is that command with --dry-run.
    """
    name, rest = take_word(arguments, options_of(sql_options))
    if name not in COMMANDS:
        return "sql", list(arguments)
    if name == "plan":
        inner, others = take_word(rest, options_of(sql_options))
        inner = inner.removeprefix(".")
        if inner in plannable():
            return inner, ["--dry-run", *others]
    elif any(one.startswith(f"{name} ") for one in COMMANDS):
        options = {option.name: option for option in (*options_of(format_option), *COMMANDS[name].load().options)}
        inner, others = take_word(rest, list(options.values()))
        if f"{name} {inner}" in COMMANDS:  # such as "sandbox up"
            return f"{name} {inner}", others
    return name, rest


def take_word(arguments: Sequence[str], options: Sequence[click.Option]) -> tuple[str, list[str]]:
    """The first word that is neither one of the options nor its value, and the words without it; "" if none."""
    found = peek(options, arguments, allow_interspersed_args=False)
    left, values = found.args, list(found.params.values())
    for number, word in enumerate(left):
        place = len(arguments) - len(left) + number
        is_option = word.startswith("-") and word != "-"
        # After "--", a word is an argument and no command; unless that "--" was the value of an option.
        follows_dashes = arguments[:place].count("--") > values.count("--")
        if not is_option and not follows_dashes:
            return word, [*arguments[:place], *arguments[place + 1 :]]
    return "", list(arguments)
