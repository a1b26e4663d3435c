"""Complete the command line in a shell.

`_DQSHELL_COMPLETE=bash_source dqshell` prints the script for bash, which is in dqshell/completions. That script runs
`_DQSHELL_COMPLETE=bash_complete dqshell` with the whole line in COMP_LINE, because bash splits words at colons, which
addresses contain. It gets a line for each candidate: its kind (plain, file, dir), the word, and its meaning,
separated by tabs.
"""

from __future__ import annotations

import os

from ..commands.call import Call
from ..commands.declared import COMMANDS, PLANNABLE, split
from ..commands.options import HELP, scan
from ..config import settings
from ..config.schema import TRANSPORTS
from ..errors import Error
from ..render.settings import MODE_NAMES, TABULATE_MODES

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping

    from ..commands.options import Values
    from ..driver import ServerInfo
    from ..environment import Environment

    Word = tuple[str, str, str]  # its kind (plain, file, dir), the word, and its meaning

_PROGRAM = "dqshell"
_SCRIPTS = {"bash": "dqshell.bash", "zsh": "_dqshell", "fish": "dqshell.fish"}
_SPECIAL = frozenset(" \"'\\`$&|;<>(){}*?!#~")


def complete(environment: Environment) -> int:
    """Do what the variable requests, and return the exit code."""
    shell, _, instruction = environment.variables["_DQSHELL_COMPLETE"].partition("_")
    if shell not in _SCRIPTS or instruction not in ("source", "complete"):
        return 1
    if instruction == "source":
        from pkgutil import get_data

        environment.stdout.write((get_data("dqshell", f"completions/{_SCRIPTS[shell]}") or b"").decode())
    else:
        for kind, word, help in _possible(environment, environment.variables.get("COMP_LINE", "")):
            if word.isprintable():  # other words could not be typed, and might control the terminal
                quoted = _quoted(word) if shell == "bash" and kind == "plain" else word
                environment.stdout.write(f"{kind}\t{quoted}\t{help}\n")
    return 0


def _quoted(word: str) -> str:
    """Quote a word for bash, which inserts it unchanged. Other shells quote words themselves.

    A node's address can be any text.
    """
    return "".join([f"\\{char}" if char in _SPECIAL else char for char in word])


def _possible(environment: Environment, line: str) -> list[Word]:
    *typed, last = _split(line)
    # The program's name may follow others, such as sudo, or variables.
    names = [os.path.basename(word) for word in typed]
    typed = typed[names.index(_PROGRAM) + 1 if _PROGRAM in names else 1 :]
    name, rest = split(typed)
    command = COMMANDS[name]
    options = (*command.options, HELP)

    values: Values = {option.name: option.default for option in options}
    words: list[str] = []
    given = []
    awaited = None  # the kind of the word at the cursor, if it is the value of the last option
    is_literal = False  # whether "--" was given
    for _, flag, option, text in scan(rest, options):
        is_literal = is_literal or flag == "--"
        awaited = None
        if not flag and text is not None:
            words.append(text)
        elif option is not None:
            given.append(option)
            if option.metavar and text is None:
                awaited = option.metavar if option.alone is None else None
            else:
                try:
                    values[option.name] = option.kind(text) if text is not None else True
                except ValueError:
                    pass  # the command itself will report it

    call = Call(environment, values, named=len(rest) < len(typed))
    if last.startswith("-") and not is_literal:
        flag, equals, begun = last.partition("=")
        if equals:
            kind = next((option.metavar for option in options if flag in option.flags), "")
            return [(kind, f"{flag}={word}", help) for kind, word, help in _values(kind, call, begun)]
        offered = [option for option in options if option.many or option not in given]
        return [("plain", flag, one.explained) for one in offered for flag in one.flags if flag.startswith(last)]
    arguments = command.arguments.split()
    if awaited is None and arguments and (len(words) < len(arguments) or "..." in arguments[-1]):
        awaited = arguments[min(len(words), len(arguments) - 1)]
    if awaited is not None:
        return _values(awaited, call, last)
    inside = [one for one in COMMANDS.values() if one.name.startswith(f"{name} ") and not words]
    found = [("plain", one.name.rpartition(" ")[2], one.help) for one in inside]
    return [word for word in found if word[1].startswith(last)]


def _values(value: str, call: Call, begun: str) -> list[Word]:
    """The words for a kind of value: "NODE", "[FILE...]", "json|text"."""
    value = value.strip("[].")
    if find := _BY_VALUE.get(value):
        return find(call, begun)
    return _plain(value.split("|") if "|" in value and value.islower() else (), begun)


def _split(line: str) -> list[str]:
    """Split a line like a shell. The last word is the one at the cursor, and may be empty."""
    words = [""]
    quote = ""
    has_begun = False
    letters = iter(line)
    for letter in letters:
        is_space = letter.isspace() and not quote
        if is_space:
            if has_begun:
                words.append("")
        elif letter == quote:
            quote = ""
        elif letter == "\\" and quote != "'":
            escaped = next(letters, "")
            words[-1] += escaped if not quote or escaped in '"\\' else letter + escaped
        elif letter in "'\"" and not quote:
            quote = letter
        else:
            words[-1] += letter
        has_begun = not is_space
    return words


_LIMIT = 0.3  # seconds that Tab may wait for a silent cluster


def _plain(words: Iterable[str], begun: str, help: str = "") -> list[Word]:
    """The words with this beginning."""
    return [("plain", word, help) for word in words if word.startswith(begun)]


def _databases(call: Call, begun: str) -> list[Word]:
    """The known database of the selected cluster, because servers do not list theirs. Also commands, if none was
    given."""
    if call.values.get("verify"):  # of a backup, which is a file
        return [("file", begun, "")]
    try:
        name = call.database
    except Error:
        name = None
    found = _plain([name] if name else [], begun, "database")
    if not call.named:
        commands = [one for _, one in sorted(COMMANDS.items()) if one.name.startswith(begun) and " " not in one.name]
        found += [("plain", one.name, one.help) for one in commands]
    return found


def _clusters(call: Call, begun: str) -> list[Word]:
    """The clusters in the configuration file, and those of products on this machine."""
    from ..config import profiles

    variables = call.environment.variables
    try:
        file = settings.load(variables)
    except Error:
        file = None
    found = dict.fromkeys(file.clusters, "") if file is not None else {}
    found.update((profile.name, profile.title) for profile in profiles.survey(variables)[0])
    return [("plain", name, title) for name, title in found.items() if name.startswith(begun)]


def _members(call: Call, begun: str, only_voters: bool = False) -> list[Word]:
    """The members of the cluster, from the first node that answers; none if none answers in time. A database, if the
    leader was chosen."""
    if call.values.get("leader"):
        return _databases(call, begun)
    from ..driver import ROLE_NAMES, VOTER
    from ..driver.event import ask_all

    def ask(address: str) -> list[ServerInfo]:
        try:
            with cluster.network.connect(address, _LIMIT) as connection:
                return connection.cluster()
        except Error:
            return []

    try:
        cluster = call.reach(quietly=True)
    except Error:
        return []
    found: list[ServerInfo] = next(filter(None, ask_all(ask, cluster.addresses, _LIMIT)), [])
    return [
        ("plain", member.address, f"{ROLE_NAMES[member.role]}, id {member.id}")
        for member in found
        if member.address.startswith(begun) and (member.role == VOTER or not only_voters)
    ]


_BY_VALUE: Mapping[str, Callable[[Call, str], list[Word]]] = {
    "CLUSTER": _clusters,
    "COMMAND": lambda call, begun: _plain(PLANNABLE, begun),
    "DATABASE": _databases,
    "DIR": lambda call, begun: [("dir", begun, "")],
    "FILE": lambda call, begun: [("file", begun, "")],
    # Those of tabulate only if one was begun.
    "MODE": lambda call, begun: _plain([*sorted(MODE_NAMES), *(sorted(TABULATE_MODES) if begun else ())], begun),
    "NODE": _members,
    "TRANSPORT": lambda call, begun: _plain(TRANSPORTS, begun),
    "VOTER": lambda call, begun: _members(call, begun, only_voters=True),
}
