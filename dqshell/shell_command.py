"""Write the commands that we suggest, so that a user can copy them into a shell whatever the names in them contain.

A suggested command must reach the cluster that the user has chosen. After `sudo dqshell -C prod drain n1`:

    shell_command("dqshell", "undrain", "n1")  ->  sudo dqshell undrain n1 -C prod

Messages are made in every layer and in every thread, so `shell_command` asks the CommandWriter that is in use. In a
program that uses the library, that is the plain one below, which adds nothing. The command line and the prompt each
put a subclass in its place while they run, with `using`: see commands/framework/writer.py and repl/dot_writer.py.
"""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, NamedTuple
lazy from shlex import quote

# The other programs that we suggest. If dqshell was started with sudo, the first group is run as root, the second as
# the account that dqshell runs as, and the third without sudo. See also `tool_command`.
_NEED_ROOT = ("apt-get", "chown", "journalctl", "sh", "snap", "ss", "systemctl")
_USE_OUR_FILES = ("chmod", "cp", "find", "mkdir", "mv", "openssl", "rm", "sqlite3", "tar", "truncate")
_USE_OWN_LOGIN = ("kubectl", "scp", "ssh")  # root lacks the user's credentials
PROGRAMS = (*_NEED_ROOT, *_USE_OUR_FILES, *_USE_OWN_LOGIN)


class Sudo(NamedTuple):
    """The words with which suggested commands begin, if the user has started dqshell with sudo."""

    as_user: tuple[str, ...]  # runs a program as our own account, which after `sudo -u` is not root
    for_tools: tuple[str, ...]  # runs an application's tool as root, with the variables that lead to its daemon
    dqshell: tuple[str, ...]  # runs dqshell with the variables that sudo would drop; it ends with the program


class UserChoices:
    """How the user has chosen the cluster or the files. Commands note it in `Environment.choices`.

    command        the name of the command that runs; "" until it has read its words
    options        the values of all its options, by name
    settings       the ChosenSettings of the cluster, once they are known
    opened         the database that it works on, if that was an argument
    connected      the servers that .connect has gone to
    known_cluster  the KnownCluster of the session whose results are shown
    sandbox        the directory of the temporary sandbox that this process has started
    """

    def __init__(self, command: str = "", options: dict[str, Any] | None = None) -> None:
        self.command = command
        self.options = options or {}
        self.settings: Any = None
        self.opened: str | None = None
        self.connected: str | None = None
        self.known_cluster: Any = None
        self.sandbox: str | None = None


class CommandWriter:
    """The plain writer, which knows nothing about the user. It adds neither the options of a cluster nor sudo."""

    @property
    def choices(self) -> UserChoices:
        return UserChoices()

    @property
    def sudo(self) -> Sudo | None:
        """How the user has started us; None if that was without sudo."""
        return None

    @property
    def at_prompt(self) -> bool:
        """Whether the user can type dot-commands."""
        return False

    def dqshell_command(self, words: tuple[str, ...]) -> str:
        """The line for the words that follow "dqshell"."""
        return exact_command("dqshell", *words)


_writer = CommandWriter()


def writer() -> CommandWriter:
    """The writer that is in use."""
    return _writer


@contextmanager
def using(new: CommandWriter) -> Iterator[None]:
    """Let all threads use this writer, until the block ends."""
    global _writer  # noqa: PLW0603  a ContextVar would not reach the other threads
    before, _writer = _writer, new
    try:
        yield
    finally:
        _writer = before


def shell_command(*words: str) -> str:
    """A command from its words. Each word reaches the program as it is.

    Options come first, then "--", then arguments that may be arbitrary text. "--" is left out unless one of them looks
    like an option.

    A command of dqshell also gets the options that lead it to the user's cluster or files. Those are not known at
    import time, so call this when the message is made, and not for a constant.

    If we run under sudo, a program that needs sudo gets it. Only the first word is looked at, so call this once for
    each part of a pipeline.
    """
    if words[0] == "dqshell":
        return writer().dqshell_command(words[1:])
    return exact_command(*words)


def exact_command(*words: str) -> str:
    """Like `shell_command`, but add only sudo, because the words already have all the options that they need."""
    return _line(_with_sudo(words, writer().sudo))


def remote_command(*words: str) -> str:
    """A command for another machine, where our paths, tunnels and configuration mean nothing. It only gets sudo."""
    sudo = writer().sudo
    if sudo is not None:
        sudo = sudo._replace(dqshell=(*sudo.as_user, "dqshell"))
    return _line(_with_sudo(words, sudo))


def tool_command(*words: str) -> str:
    """A command of an application's own tool, which needs root to talk to the daemon."""
    sudo = writer().sudo
    return _line((*sudo.for_tools, *words) if sudo else words)


def _with_sudo(words: tuple[str, ...], sudo: Sudo | None) -> tuple[str, ...]:
    if sudo is None:
        return words
    program = words[0]
    if program == "dqshell":
        return *sudo.dqshell, *words[1:]
    if program in _NEED_ROOT:
        return "sudo", *words
    if program in _USE_OUR_FILES:
        return *sudo.as_user, *words
    return words


def _line(words: tuple[str, ...]) -> str:
    return " ".join(map(_quoted, without_needless_dashes(words)))


def without_needless_dashes(words: tuple[str, ...]) -> tuple[str, ...]:
    """The words without their "--", unless an argument behind it looks like an option."""
    if "--" in words:
        separator = words.index("--")
        if not any(word.startswith("-") for word in words[separator + 1 :]):
            return words[:separator] + words[separator + 1 :]
    return words


def _quoted(word: str) -> str:
    """Quote a word. One with control characters or invalid UTF-8 becomes $'...', with octal escapes."""
    if word.isprintable():
        return quote(word)
    data = word.encode("utf-8", "surrogateescape")
    escaped = re.sub(rb"[^\w@%+=:,./ -]", lambda match: b"\\%03o" % ord(match[0]), data)
    return f"$'{escaped.decode('ascii')}'"
