"""Find the commands on a screen by their own words, as a reader does, whether or not their author has marked them."""

import re

from dqshell.commands.framework.catalog import COMMANDS
from dqshell.commands.prompt.dot_catalog import COMMANDS as DOT_COMMANDS

_PROGRAMS = "apt-get|chmod|chown|cp|etcdctl|journalctl|mkdir|mv|openssl|rm|scp|sh|ss|systemctl|tar"
# These also stand in sentences, so they count only before an option, a path, a quotation, or one of their verbs.
_NAMES = "dqshell|sudo|ssh|snap|find|sqlite3|kubectl|juju|k8s|lxc|lxd|incus|micro[a-z0-9]+"
_VERBS = "admin|apply|cluster|dbctl|delete|get|restart|sql|start|stop|[a-z]+-(?:node|machine|unit)"
_BEGINNINGS = (
    rf"(?:{_PROGRAMS}) (?!file\b)\S",  # "that tar file" is no command
    rf"(?:{_NAMES}) (?:[-/'\"]|\S+[=@]|(?:{_VERBS}|{_NAMES}|{_PROGRAMS})\b)",
    rf"dqshell (?:(?:{'|'.join(COMMANDS)})\b|\S+ ['\"])",
    rf"\.(?:{'|'.join(map(re.escape, DOT_COMMANDS))}) (?:[-\d]|[A-Z]{{2}}|on\b|off\b)",
    r"PRAGMA [a-z_]+ ?=|SELECT \S+ FROM|(?:DROP|CREATE|ALTER) (?:TABLE|INDEX) \w+(?:;| ?\(| AS)",
)
# A blank in a command may have become the end of a line.
_BEGINNING = "|".join(_BEGINNINGS).replace(" ?", r"\s*").replace(" ", r"(?:[ ]|\n[ ]*)")
_COMMAND = re.compile(
    rf"""`(?P<quoted>[^`]+)`
    | ^\ * (?=(?:{_BEGINNING})|\.[a-z]+\b|(?<=\ )[^`\n]*(?:\|\ |\$\()(?:{_BEGINNING})) (?P<apart>\S+(?:\ \S+)*)
    | (?<![\w./'"-]) (?=(?:{_BEGINNING})) (?P<unmarked>.+)""",
    re.MULTILINE | re.VERBOSE,
)
# What the user has typed, the rows of a table, the first line of a help, and a statement that an error quotes.
_NO_ADVICE = re.compile(r"^(?:\$ |\S+> |[|│] |Usage: |.*\n *\^).*", re.MULTILINE)


def _matches(screen: str) -> list[re.Match[str]]:
    return list(_COMMAND.finditer(_NO_ADVICE.sub("", screen)))


def commands_in(screen: str) -> list[str]:
    """What a reader would copy. Of a broken command that begins a line, this is only the first part.

    In a pipe, a command may also stand unmarked at the end of a sentence.
    """
    return [
        found["quoted"] or found["apart"] or re.split(r"\. [A-Z]", found["unmarked"])[0] for found in _matches(screen)
    ]


def command_in(message: str, containing: str = "") -> str:
    """The one suggested command that contains these words."""
    found = {command.strip() for command in commands_in(message) if containing in command}
    assert len(found) == 1, f"there must be one command with {containing!r}, but there are {sorted(found)}:\n{message}"
    return found.pop()


def unsafe_in(screen: str) -> list[str]:
    """The commands that are broken within their backticks, or that nothing keeps from being broken."""
    return [found[0] for found in _matches(screen) if found["unmarked"] or "\n" in found[0]]
