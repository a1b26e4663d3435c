"""Define everything that can be configured, in one place for config.toml, `dqshell config` and the manual page.

CLUSTER has the keys of a section [clusters.NAME], and SHELL has those of [shell]. To add a setting, add a `SettingKey`
there; its `SettingType` checks and converts the values. A key in CLUSTER can be given in up to four ways:

    in config.toml                        read_only = true
    as an option (`option`)               --readonly
    in the environment (`variable`)       DQSHELL_READONLY=1
    in a DSN, the URL of a database       dqlite://10.0.0.1:9001/shop?read_only=true
"""

import os
import re
import sys
from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, dataclass
from typing import TypeGuard
lazy import json

type Setting = str | float | bool


_SECONDS_IN = {"s": 1, "m": 60, "h": 3600}
_MAX_TIMER_SECONDS = 1e6
_MAX_NUMBER = 1 << 63


@dataclass(eq=False)
class SettingType:
    """The type of a value. `words` describes it for messages, such as "a path" in "expected a path".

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
        """Check a value from a TOML file, and return it as a Setting. Raises ValueError with what was expected.

        A Setting is never a list or a table. So the four types below that allow those, which are constants of this
        module, turn them into one text.
        """
        if self in (SERVERS, NODES) and _is_list_of_texts(value):
            return ",".join(value)
        if self is ROUTES:
            return self._routes(value)
        if self is COMMANDS:
            return self._commands(value)
        if self.of is float and type(value) is int and abs(value) <= sys.float_info.max:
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
        # A certificate or key may be given as PEM text in place of a path.
        return path if "-----BEGIN " in path else os.path.join(base, os.path.expanduser(path))

    found = dict(values)
    for name, value in values.items():
        text, kind = str(value), CLUSTER[name].kind
        if kind.is_path and not (kind is PIN and fingerprint_in(text)):
            found[name] = absolute(text)
        elif name == "servers" and text.startswith("file://"):
            found[name] = f"file://{absolute(text[7:])}"
    return found


def fingerprint_in(text: str) -> str:
    """The digits of a SHA-256 in hexadecimal, with or without colons; "" if the text is something else, like a path."""
    digits = text.lower().removeprefix("sha256:").replace(":", "")
    return digits if re.fullmatch("[0-9a-f]{64}", digits) else ""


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
        "connect to these nodes, given as host:port,host:port or as a cluster.yaml or its directory. You can also "
        "give a URL that includes the database and settings, such as dqlite://host:port/database?cert=FILE",
        variable="DQSHELL_SERVERS",
    ),
    SettingKey("database", TEXT, "use this database if a command names none", variable="DQSHELL_DATABASE"),
    SettingKey(
        "directory",
        PATH,
        "use this data directory of this machine's node. history, inspect, report, archive and health then need no "
        "other path, and a handover locks every database in it. On a machine without a node, the directory need not "
        "exist. Only the configuration file can set it",
    ),
    SettingKey(
        "via",
        ROUTES,
        "connect to a member at another address than its own. Use this for members that you can reach only "
        "through a tunnel or NAT",
    ),
    SettingKey(
        "transport",
        choice(*TRANSPORTS),
        "choose how to connect to the nodes. Give tcp or tls for a direct connection, and lxd, incus or "
        "microcluster to connect through the HTTPS server of that application. The default is tls if you give a "
        "certificate, and otherwise tcp",
    ),
    SettingKey("cert", PATH, "with TLS, present this client certificate, in PEM format", variable="DQSHELL_CERT"),
    SettingKey(
        "key", PATH, "with TLS, use this private key for the client certificate, in PEM format", variable="DQSHELL_KEY"
    ),
    SettingKey(
        "ca",
        PATH,
        "with TLS, trust this certificate or certificate authority, in PEM format. By default, dqshell trusts "
        "the client certificate, because the nodes of a cluster usually share one certificate",
    ),
    SettingKey(
        "pin",
        PIN,
        "with TLS, accept only this certificate from the nodes, regardless of its names and dates. Give a PEM "
        "file, or the SHA-256 fingerprint of the certificate",
    ),
    SettingKey(
        "server_name",
        TEXT,
        "with TLS, expect this name in the certificates of the nodes. Give it if the name differs from the host",
    ),
    SettingKey("insecure", FLAG, "with TLS, accept any certificate from the nodes, without checking it", False),
    SettingKey(
        "http_host",
        TEXT,
        "send this Host header to the HTTPS server of an application such as LXD. Set it if you reach the nodes "
        "at another address than their own",
    ),
    SettingKey(
        "timeout",
        SECONDS,
        "wait this long for one node at each step, such as connecting, before asking the other nodes",
        5.0,
    ),
    SettingKey(
        "wait",
        SECONDS,
        "wait this long for a leader, and for a change to take effect. If you give this option, dqshell also "
        "waits for nodes that do not answer yet",
        15.0,
    ),
    SettingKey(
        "busy_timeout",
        SECONDS,
        "retry a statement for this long while another client holds the write lock. Commands such as restore wait at "
        "least 5 seconds even if the configuration file sets less, but they do obey a shorter --busy-timeout on their "
        "command line",
        5.0,
    ),
    SettingKey(
        "create",
        FLAG,
        "choose whether dqshell creates a database that does not exist. By default, dqshell asks you on a "
        "terminal. Without a terminal, it creates the database and reports that. But if the nodes may run dqlite "
        "1.17.0 to 1.18.1, which a second database can crash, a script needs `--yes`, and a program this setting",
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
        "fresh",
        FLAG,
        "exit with 4 if a result may be out of date. A result counts as current when a majority of the voters "
        "has confirmed the leader, for which dqshell waits up to --wait seconds",
        False,
    ),
    SettingKey(
        "exactly_once",
        FLAG,
        "if a commit gets no answer, find out whether it was applied; this adds a table to the database",
        False,
    ),
    SettingKey(
        "begin",
        choice("optimistic", "deferred", "immediate", "sqlite3"),
        "choose when a transaction begins in Python programs that use dqshell's driver. With `optimistic`, the first "
        "write begins it, and fails if the result of an earlier query has changed. With `deferred`, any "
        "statement begins a transaction. With `immediate`, any statement begins one, and waits for other "
        "writers. With `sqlite3`, only INSERT, REPLACE, UPDATE and DELETE begin one, and earlier queries are not "
        "checked",
        "optimistic",
    ),
    SettingKey(
        "prompt_color",
        choice("none", "red", "green", "yellow", "blue", "magenta", "cyan"),
        "give the prompt this background colour, such as red for a production cluster. If NO_COLOR is set, the "
        "prompt is shown in reverse video instead",
        "none",
    ),
    SettingKey(
        "idle_timeout",
        SECONDS,
        "roll back a transaction that has neither run a statement nor fetched a row for this many seconds; 0 means "
        "never. Commands such as restore ignore a positive value below 30. If no value is set, dqshell rolls "
        "back only the idle transactions that could crash the leader, which are those that have only read, on dqlite "
        "1.18.2 to 1.18.7. The limit is then 30 seconds at the prompt, while in scripts and programs it depends on "
        "how much other clients write",
    ),
    SettingKey(
        "preferred_leaders", NODES, "prefer these nodes when dqshell chooses a new leader. List the best node first"
    ),
    SettingKey(
        "never_lead",
        NODES,
        "avoid these nodes when dqshell chooses a new leader. dqshell chooses one of them only if the present "
        "leader must hand over, and no other voter can take over",
    ),
    SettingKey(
        "startup",
        COMMANDS,
        "run these statements and dot-commands when the prompt opens on this cluster. They run after the "
        "startup commands of the section [shell]",
    ),
)
# Only a configuration file may set these, and no DSN: `startup` can run programs, and `directory` is about one machine.
ONLY_IN_FILE = ("startup", "directory")

# [shell]: the prompt, and what people see on a terminal. Nothing here changes the output of scripts.
SHELL = _table(
    SettingKey("mode", TEXT, "show results on a terminal in this format, such as box or csv, as with -f"),
    SettingKey("confirm", FLAG, "ask before a statement that destroys data, or may take long", True),
    SettingKey("pager", TEXT, "show long results with this program instead of $PAGER. An empty text turns paging off"),
    SettingKey("keys", choice("emacs", "vi"), "edit the input with the keys of emacs or of vi", "emacs"),
    SettingKey("theme", TEXT, "colour the input with the Pygments style of this name", "default"),
    SettingKey("toolbar", FLAG, "show the nodes in a line at the bottom of the screen", True),
    SettingKey("history", FLAG, "save what you type in a history file", True),
    SettingKey(
        "prompt",
        PROMPT,
        "use this text as the prompt. dqshell fills in {cluster}, {database}, {node} and {state}. {state} shows "
        "the state of the transaction, and is added if you leave it out",
    ),
    SettingKey(
        "startup",
        COMMANDS,
        "run these statements and dot-commands when the prompt opens. Only the configuration file can set them",
    ),
    SettingKey("warn_long", FLAG, "ask before a statement that may take long, if confirm is on", True),
)
