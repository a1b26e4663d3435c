"""Write the pages of `.help`: one screen to begin with, topics for the rest, and links to SQLite's manual."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from ...config.setting_keys import SHELL
from ...manual import man_command
from ...output.fitting import aligned
from ...output.wrapping import wrapped
from ...render.format_settings import MODE_NAMES
from ..framework.dot_command import DotCommandSpec
from ..framework.help import dot_explanation, dot_overview

type Commands = Mapping[str, DotCommandSpec]
type Rows = Mapping[str, str]


class Topic(NamedTuple):
    """A page of help: the commands of some `groups`, then a table of `rows`, then a paragraph of `text`."""

    about: str
    groups: tuple[str, ...] = ()
    rows: Rows | None = None
    text: str = ""


_EVERYDAY = {
    ".tables": "list the tables and views",
    ".schema [TABLE]": "show the CREATE statements",
    ".last": "show whether the last statements were applied",
    ".nodes": "show every node of the cluster",
    ".health": "check whether the cluster is healthy",
    ".quit": "leave (or press Ctrl-D)",
}
_KEYS = {
    "Enter": "run the input if it is complete, or else start a new line",
    "Alt-Enter": "start a new line, even if the input is complete",
    "Tab": "complete a keyword, a name, or the condition of a join",
    "Right, Ctrl-E": "accept the grey suggestion",
    "Ctrl-P, Ctrl-N": "go to the previous or next entry of the history",
    "Up, Down": "go through the history entries that begin as your input does",
    "Ctrl-R": "search the history; Enter selects, and a second Enter runs",
    "Ctrl-A, Ctrl-E": "go to the beginning or the end of the line",
    "Alt-B, Alt-F": "go back or forward by one word",
    "Ctrl-W, Ctrl-U": "cut the last word, or everything before the cursor",
    "Ctrl-K, Ctrl-Y": "cut the rest of the line; paste what was cut",
    "Ctrl-_": "undo",
    "F4, Ctrl-X Ctrl-E": "edit the input in $EDITOR",
    "Ctrl-L": "clear the screen",
    "Ctrl-C": "discard the input; stop a paste, or the wait for a statement",
    "Ctrl-D": "leave",
}
_BACKSLASH = {
    r"\d [NAME]": "describe a table, view, index or trigger; list tables",
    r"\dt, \dv, \di, \l": "list tables, views, indexes or databases",
    r"\dt+, \di+, \sv VIEW": "list with sizes; show the definition of a view",
    r"\c DATABASE": "switch to another database",
    r"\conninfo": "show the connection",
    r"\x [on|off|auto]": "switch between tables and one column per line",
    r"\a, \t, \H, \f TEXT": "switch alignment, header or HTML; set the separator",
    r"\g, \gx, \G": "end a statement; the last two show one column per line",
    r"\watch [SECONDS]": "repeat a statement",
    r"\timing": "switch the timer on or off",
    r"\pset format|null X": "choose the format, or the text for NULL",
    r"\pset pager on|off": "switch the pager on or off",
    r"\set ON_ERROR_STOP": "on or off: whether a script stops at an error",
    r"\e, \r": "edit the last statement; discard an unfinished one",
    r"\i FILE, \ir FILE": "run a file; run one that is beside the running script",
    r"\o [FILE]": "send results to a file",
    r"\copy": "copy a table to or from a CSV file",
    r"\s, \p": "show the last statements; only the last one",
    r"\echo TEXT, \! LINE": "print a text; run a shell command",
    r"\?, \q": "show the help; leave",
}

TOPICS = {
    "database": Topic("tables, indexes, and what takes up space", ("Database",)),
    "cluster": Topic(
        "look at the nodes, and check their health",
        ("Look", "Also"),
        text="To move the leader or to change the members, see `.help maintain`.",
    ),
    "maintain": Topic("move the leader, restart nodes, change the members", ("Maintain",)),
    "data": Topic("import, export, back up and restore", ("Data",)),
    "formats": Topic(
        "how results look",
        ("Output",),
        text=f"The formats for .mode are {', '.join(MODE_NAMES)}. `{man_command('dqshell')}` lists more.",
    ),
    "session": Topic("other databases and clusters, saved queries, Juju", ("Session", "Applications")),
    "scripts": Topic("files of SQL, parameters, the editor and the shell", ("Program",)),
    "settings": Topic(
        "your own prompt, startup commands, the pager",
        rows={name: key.help for name, key in SHELL.items()},
        text="`.set NAME VALUE` changes a setting until you leave. To keep it, put it under [shell] in "
        '~/.config/dqshell/config.toml. There, prompt_color = "red" under [clusters.NAME] marks a production cluster. '
        f"See `{man_command('dqshell-config')}`.",
    ),
    "keys": Topic("editing, history and completion", rows=_KEYS, text="For the keys of vi, type `.set keys vi`."),
    "backslash": Topic(
        r"psql's commands, such as \d and \x",
        rows=_BACKSLASH,
        text=r"Unlike in psql, there are no variables, and \g, \gx and \G end a statement only at the prompt. "
        "MySQL's SHOW TABLES, DESCRIBE and USE work, too.",
    ),
    "sandbox": Topic("break and repair the nodes of this sandbox", ("Sandbox",)),
}

MANUAL = "https://sqlite.org/lang.html"

_OBJECTS = ("index", "table", "trigger", "view")
_WITH_OWN_PAGE = "analyze delete explain insert reindex replace returning savepoint select update upsert vacuum with"
_SQL_PAGES = {
    **{word: f"lang_{word}" for word in _WITH_OWN_PAGE.split()},
    **{f"{verb} {kind}": f"lang_{verb}{kind}" for verb in ("create", "drop") for kind in _OBJECTS},
    **dict.fromkeys(("begin", "commit", "end", "rollback", "transaction"), "lang_transaction"),
    **dict.fromkeys(("from", "group", "having", "join", "limit", "order", "union", "values", "where"), "lang_select"),
    **dict.fromkeys(("create", "drop", "sql"), "lang"),
    "alter": "lang_altertable",
    "create unique": "lang_createindex",
    "create virtual": "lang_createvtab",
    "pragma": "pragma",
    "release": "lang_savepoint",
}


def sql_help(words: Sequence[str]) -> list[str]:
    """The lines of help on the statement or clause that begins with these words; none if there is no such SQL."""
    for length in (2, 1):
        if page := _SQL_PAGES.get(" ".join(words[:length]).lower()):
            return ["dqlite runs SQLite's SQL, whose manual explains this:", f"  https://sqlite.org/{page}.html"]
    return []


def topics(commands: Commands) -> dict[str, Topic]:
    """The topics that have something to show with these commands, and one for all commands."""
    groups = tuple(dict.fromkeys(command.group for command in commands.values()))
    present = {name: topic for name, topic in TOPICS.items() if topic.rows or topic.groups[0] in groups}
    return {**present, "all": Topic("every command", groups)}


def first_page(commands: Commands, width: int) -> list[str]:
    """What a newcomer needs, in at most 22 lines of 80 columns."""
    further = {f".help {name}": topic.about for name, topic in topics(commands).items()}
    return [
        "End SQL with a semicolon. Commands begin with a dot:",
        *_table(_EVERYDAY, width),
        "",
        ".help COMMAND explains one command. These topics have the rest:",
        *_table(further, width),
    ]


def topic_page(name: str, commands: Commands, width: int) -> list[str]:
    """The help on a topic, and on the command with the same name, if there is one."""
    topic = topics(commands)[name]
    members = {word: command for word, command in commands.items() if command.group in topic.groups and word != name}
    lines = dot_overview(members, width) + _table(topic.rows or {}, width)
    if topic.text:
        lines += ["", *wrapped(topic.text, width)]
    if name in commands:
        lines = [*dot_explanation(commands[name], width), "", *lines]
    return lines


def _table(rows: Rows, width: int) -> list[str]:
    return list(aligned([(f"  {term}", text) for term, text in rows.items()], width))
