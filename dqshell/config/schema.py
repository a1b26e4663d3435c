"""Define everything that can be configured, in one place for config.toml, `dqshell config` and the manual page.

CLUSTER has the keys of a section [clusters.NAME], and SHELL has those of [shell]. To add a setting, add a `SettingKey`
there; its `SettingType` checks and converts the values. A key in CLUSTER can be given in up to four ways:

    in config.toml                        read_only = true
    as an option (`option`)               --readonly
    in the environment (`variable`)       DQSHELL_READONLY=1
    in a DSN, the URL of a database       dqlite://10.0.0.1:9001/shop?read_only=true
"""

from __future__ import annotations

import os
import re
from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, dataclass
from typing import TypeGuard

Setting = str | float | bool


_SECONDS_IN = {"s": 1, "m": 60, "h": 3600}
_MAX_TIMER_SECONDS = 1e6
_MAX_NUMBER = 1 << 63


@dataclass(eq=False)
class SettingType:
    """The type of a value. `words` describes it, as in "expected a path".

    of       str, bool, int or float
    choices  the possible texts, if they are few
    limits   the smallest and the greatest number
    pattern  a regular expression that a text must match
    is_path  whether it names a file; in config.toml, a relative path begins at that file's folder
    """

    words: str
    of: type = str
    _: KW_ONLY
    choices: Sequence[str] = ()
    limits: tuple[float, float] = (0, _MAX_TIMER_SECONDS)
    pattern: str = ""
    is_path: bool = False

    def check(self, value: object) -> Setting:
        """Check a value from a TOML file. Raises ValueError with what was expected."""
        if self in (SERVERS, NODES) and _is_list_of_texts(value):
            return ",".join(value)
        if self is ROUTES:
            return self._routes(value)
        if self is COMMANDS:
            return self._commands(value)
        if self.of is float and type(value) is int:
            value = float(value)
        if type(value) is self.of and isinstance(value, (str, int, float)) and self._allows(value):
            return value
        raise ValueError(self.words)

    def _allows(self, value: Setting) -> bool:
        if isinstance(value, str):
            if self.pattern and not re.fullmatch(self.pattern, value):
                return False
            return "\0" not in value and (not self.choices or value in self.choices)
        least, most = self.limits
        return isinstance(value, bool) or least <= value <= most

    def _routes(self, value: object) -> str:
        """Join pairs MEMBER=ADDRESS with commas. They may be given as a text, a list of texts, or a table."""
        if isinstance(value, Mapping) and all(isinstance(one, str) for one in (*value, *value.values())):
            value = [f"{member}={address}" for member, address in value.items()]
        if isinstance(value, (list, tuple)) and all(isinstance(one, str) for one in value):
            value = ",".join(value)
        if isinstance(value, str) and "\0" not in value and all("=" in pair for pair in value.split(",") if pair):
            return value
        raise ValueError(self.words)

    def _commands(self, value: object) -> str:
        """A list of commands as one text, from which `commands_in` gets them back."""
        import json

        if isinstance(value, str):
            value = [value]
        if value == [] or _is_list_of_texts(value):
            return json.dumps(value, ensure_ascii=False)
        raise ValueError(self.words)

    def parse(self, text: str) -> Setting:
        """Read a value from text: an option, the environment, a DSN or a dot-command. Raises ValueError."""
        if self.of is bool:
            return self.check(_FLAGS.get(text.lower()))
        if self.of is str:
            return self.check(text)
        if not text.isascii() or "_" in text:  # Python would read 1_000, and the digits of other scripts
            raise ValueError(self.words)
        try:
            if self is SECONDS and text[-1:] in _SECONDS_IN:
                return self.check(float(text[:-1]) * _SECONDS_IN[text[-1]])
            return self.check(self.of(text))
        except ValueError:
            raise ValueError(self.words) from None


def commands_in(setting: Setting | None) -> list[str]:
    """The commands in a setting of the type COMMANDS."""
    import json

    return list(json.loads(str(setting or "[]")))


def _is_list_of_texts(value: object) -> TypeGuard[list[str]]:
    return isinstance(value, list) and bool(value) and all(isinstance(one, str) and one for one in value)


def number(least: float, most: float = _MAX_NUMBER, of: type = float) -> SettingType:
    """A number in this range."""
    what = "a whole number" if of is int else "a number"
    words = f"{what} from {least:g} to {most:g}" if most < _MAX_NUMBER else f"{what}, {least:g} or more"
    return SettingType(words, of, limits=(least, most))


def choice(*choices: str) -> SettingType:
    """One of several words."""
    return SettingType(f"{', '.join(choices[:-1])} or {choices[-1]}", choices=choices)


_FLAGS = {"on": True, "true": True, "yes": True, "1": True, "off": False, "false": False, "no": False, "0": False}

TEXT = SettingType("text")
PATH = SettingType("a path", is_path=True)
PIN = SettingType("a path, or a SHA-256 in hexadecimal", is_path=True)
SERVERS = SettingType('text or a list of texts, like ["10.0.0.1:9001", "10.0.0.2:9001"]')
NODES = SettingType('text or a list of texts, like ["10.0.0.1", "10.0.0.2:9001"]')
ROUTES = SettingType(
    "MEMBER=ADDRESS, like 10.0.0.1:9001=127.0.0.1:19001 (in the configuration file, also a list or a table of these)"
)
COMMANDS = SettingType('a list of statements and dot-commands, like [".mode box", ".timer on"]')
PROMPT = SettingType(
    "one line of text, with no other braces than {cluster}, {database}, {node} and {state}",
    pattern=r"(?:[^{}\n]|\{(?:cluster|database|node|state)\})*",
)
FLAG = SettingType("true or false", bool)
SECONDS = SettingType("a number of seconds", float)
MILLISECONDS = SettingType("a number of milliseconds", float)


def from_directory(base: str, values: Mapping[str, Setting]) -> dict[str, Setting]:
    """The settings of a cluster, with relative paths resolved against the directory `base`."""

    def absolute(path: str) -> str:
        return path if "-----BEGIN " in path else os.path.join(base, os.path.expanduser(path))

    found = dict(values)
    for name, value in values.items():
        text, kind = str(value), CLUSTER[name].kind
        if kind.is_path and not (kind is PIN and is_fingerprint(text)):
            found[name] = absolute(text)
        elif name == "servers" and text.startswith("file://"):
            found[name] = f"file://{absolute(text[7:])}"
    return found


def is_fingerprint(text: str) -> bool:
    """Whether this is a SHA-256 in hexadecimal rather than a path."""
    digits = text.lower().removeprefix("sha256:").replace(":", "")
    return len(digits) == 64 and all(digit in "0123456789abcdef" for digit in digits)


@dataclass(eq=False)
class SettingKey:
    """One setting. `default` applies if nothing else sets it.

    `variable`: its environment variable. `option`: the name of its option, if that differs from `name`. `off`: the
    option that sets a flag to false.
    """

    name: str
    kind: SettingType
    help: str
    default: Setting | None = None
    _: KW_ONLY
    variable: str = ""
    option: str = ""
    off: str = ""

    def __post_init__(self) -> None:
        self.option = self.option or self.name


def _table(*keys: SettingKey) -> Mapping[str, SettingKey]:
    return {key.name: key for key in keys}


TRANSPORTS = ("tcp", "tls", "lxd", "incus", "microcluster")

# [clusters.NAME]
CLUSTER = _table(
    SettingKey(
        "servers",
        SERVERS,
        "host:port,..., the path of a cluster.yaml, or dqlite://host:port,.../database?cert=...",
        variable="DQSHELL_SERVERS",
    ),
    SettingKey("database", TEXT, "the default database", variable="DQSHELL_DATABASE"),
    SettingKey("via", ROUTES, "the address to dial for each member that is only reachable through a tunnel or a NAT"),
    SettingKey(
        "transport",
        choice(*TRANSPORTS),
        "how nodes are reached: tcp, tls, or through the HTTPS server of lxd, incus or microcluster (tls if a "
        "certificate is given, else tcp)",
    ),
    SettingKey("cert", PATH, "TLS: the client's certificate, PEM", variable="DQSHELL_CERT"),
    SettingKey("key", PATH, "TLS: its private key, PEM", variable="DQSHELL_KEY"),
    SettingKey(
        "ca", PATH, "TLS: trust this certificate or authority (PEM). The default is the client's own certificate"
    ),
    SettingKey("pin", PIN, "TLS: accept only this certificate, regardless of names and dates: PEM, or its SHA-256"),
    SettingKey("server_name", TEXT, "TLS: the name in the nodes' certificates, if it is not that of their host"),
    SettingKey("insecure", FLAG, "TLS: trust any server", False),
    SettingKey(
        "http_host", TEXT, "the Host header, if nodes are reached through HTTPS by another address than their own"
    ),
    SettingKey("timeout", SECONDS, "seconds to wait for one node at each step, before the others are asked", 5.0),
    SettingKey(
        "wait", SECONDS, "seconds to wait for a leader while any node answers, and for a change to take effect", 15.0
    ),
    SettingKey(
        "busy_timeout",
        SECONDS,
        "seconds to retry while another writer holds the database. dqshell's own writes, such as a test write or a "
        "restore, wait at least 5 s, unless that command is given the option",
        5.0,
    ),
    SettingKey(
        "create",
        FLAG,
        "whether to create missing databases; by default, ask on a terminal, and otherwise report it",
        variable="DQSHELL_CREATE",
        off="no_create",
    ),
    SettingKey(
        "read_only",
        FLAG,
        "refuse anything that may change the cluster or its data",
        False,
        variable="DQSHELL_READONLY",
        option="readonly",
        off="no_readonly",
    ),
    SettingKey(
        "fresh", FLAG, "detect stale reads: exit with 4 unless a majority confirms the results within --wait", False
    ),
    SettingKey(
        "exactly_once",
        FLAG,
        "if a commit gets no answer, find out whether it was applied; this keeps a table in the database",
        False,
    ),
    SettingKey(
        "begin",
        choice("deferred", "immediate", "sqlite3"),
        "how transactions of Python programs begin: deferred, with any statement; immediate, which also waits for "
        "other writers; or sqlite3, only with a change of rows",
        "deferred",
    ),
    SettingKey(
        "prompt_color",
        choice("none", "red", "green", "yellow", "blue", "magenta", "cyan"),
        "the background colour of the prompt, such as red for production; with NO_COLOR, it is in reverse video",
        "none",
    ),
    SettingKey(
        "idle_timeout",
        SECONDS,
        "roll back a transaction that runs no statement and fetches no rows for this many seconds; 0 for never. By "
        "default, this happens only on dqlite 1.18.2 and later, to a transaction that has only read: at the prompt "
        "after 30 s, and in scripts and programs if other clients write a lot. dqshell's own writes ignore a value "
        "below 30",
    ),
    SettingKey(
        "preferred_leaders", NODES, "the nodes that get the leadership when dqshell moves it, the best one first"
    ),
    SettingKey(
        "never_lead", NODES, "the nodes that dqshell makes the leader only if the leader must go and no other is left"
    ),
    SettingKey("startup", COMMANDS, "statements and dot-commands to run when the prompt opens, after those of [shell]"),
)
# These can run programs, so only a configuration file may set them, and no DSN.
ONLY_IN_FILE = ("startup",)

# [shell]: the prompt, and what people see on a terminal. Nothing here changes the output of scripts.
SHELL = _table(
    SettingKey("mode", TEXT, "the format of results on a terminal, as with -f"),
    SettingKey("confirm", FLAG, "ask before a statement that destroys data, or may run for long", True),
    SettingKey("pager", TEXT, "the program that shows long results, instead of $PAGER; empty for none"),
    SettingKey("keys", choice("emacs", "vi"), "the key bindings, like those of emacs or of vi", "emacs"),
    SettingKey("theme", TEXT, "the colours of the input: the name of a Pygments style", "default"),
    SettingKey("toolbar", FLAG, "show the nodes below the prompt", True),
    SettingKey("history", FLAG, "keep the input history in a file", True),
    SettingKey(
        "prompt",
        PROMPT,
        "your own prompt, in which {cluster}, {database}, {node} and {state} are filled in. {state} is the indicator "
        "of the transaction, and is added if you leave it out",
    ),
    SettingKey(
        "startup", COMMANDS, "statements and dot-commands to run once, when the prompt opens (only in the file)"
    ),
    SettingKey("warn_long", FLAG, "ask before a statement that may run for long, unless confirm is off", True),
)
