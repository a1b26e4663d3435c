"""Write the commands that we suggest, so that a user can copy them into a shell whatever the names in them contain."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from shlex import quote
from typing import Any, NamedTuple

from ..errors.base import LateAdvice

# The other programs that we suggest, by who must run them if dqshell has needed sudo. See also `tool_command`.
_NEED_ROOT = ("apt-get", "chown", "journalctl", "sh", "snap", "ss", "systemctl")
_USE_OUR_FILES = ("chmod", "cp", "find", "mkdir", "mv", "openssl", "rm", "sqlite3", "tar", "truncate")
_USE_OWN_LOGIN = ("kubectl", "scp", "ssh")  # root lacks the user's credentials
PROGRAMS = (*_NEED_ROOT, *_USE_OUR_FILES, *_USE_OWN_LOGIN)


class Sudo(NamedTuple):
    """How commands begin in the shell of a user who has typed sudo before dqshell."""

    as_user: tuple[str, ...]  # as the one that we run as, who is not root after `sudo -u`
    for_tools: tuple[str, ...]  # as root, with the variables that lead an application's tool to its daemon
    dqshell: tuple[str, ...]  # with all variables that sudo would drop, and with the program itself


class GivenOptions:
    """How the user has chosen the cluster or the files. The commands that we suggest repeat that.

    `values` are those of the command line's options, by name. `missing` tells which of them a command needs. It comes
    from above, where the commands are known. Both are unset in a program that uses the library.

    `at_prompt` tells whether the user can type dot-commands, which need none of them. `dot_command` writes a command as
    one, or returns "" if there is none. `sudo` tells how the user has started us, and returns None if that was without
    sudo.
    """

    def __init__(self) -> None:
        self.values: dict[str, Any] = {}
        self.missing: Callable[[Mapping[str, Any], Sequence[str]], list[str]] | None = None
        self.at_prompt: Callable[[], bool] = bool
        self.dot_command: Callable[[Sequence[str]], str] = lambda _words: ""
        self.sudo: Callable[[], Sudo | None] = lambda: None
        self._depth = 0

    def __enter__(self) -> None:
        self._depth += 1

    def __exit__(self, *_: object) -> None:
        """The options are forgotten when the outermost `with` ends."""
        self._depth -= 1
        if not self._depth:
            self.forget()

    def forget(self) -> None:
        """From now on, suggested commands tell nothing about the user's cluster, files or account."""
        self.values, self.missing = {}, None
        self.sudo = lambda: None


GIVEN = GivenOptions()  # one for the process, because messages are made in every layer and in every thread


def shell_command(*words: str) -> str:
    """A command from its words. Each word reaches the program as it is.

    Options come first, then "--", then arguments that may be arbitrary text. "--" is left out unless one of them looks
    like an option.

    A command of dqshell also gets the options that lead it to the user's cluster or files. If we run under
    sudo, each program that needs it gets sudo. So call this when the message is made, and not for a constant, and
    once for each part of a pipeline.
    """
    if words[0] == "dqshell" and GIVEN.at_prompt() and (line := GIVEN.dot_command(words[1:])):
        return line
    if words[0] == "dqshell" and (missing := GIVEN.missing):
        words = _without_needless_dashes(words)
        end = words.index("--") if "--" in words else len(words)
        words = (*words[:end], *missing(GIVEN.values, words[1:]), *words[end:])
    return exact_command(*words)


def exact_command(*words: str) -> str:
    """Like `shell_command`, but for a line that already has all the options that it needs."""
    return _line(_with_sudo(words, GIVEN.sudo()))


def remote_command(*words: str) -> str:
    """A command for another machine, where our paths, tunnels and configuration mean nothing. It only gets sudo."""
    sudo = GIVEN.sudo()
    if sudo is not None:
        sudo = sudo._replace(dqshell=(*sudo.as_user, "dqshell"))
    return _line(_with_sudo(words, sudo))


def tool_command(*words: str) -> str:
    """A command of an application's own tool, which needs root to talk to the daemon."""
    sudo = GIVEN.sudo()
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
    return " ".join(map(_quoted, _without_needless_dashes(words)))


def _without_needless_dashes(words: tuple[str, ...]) -> tuple[str, ...]:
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


LateAdvice.shell_command = shell_command  # errors/ stands below this module, so it cannot import it
LateAdvice.given = lambda: GIVEN.values
