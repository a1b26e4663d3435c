"""Declare every command of the command line once: for the prompt, help, the manual, completion and read-only mode, too.

A command is a line in `_TABLE`, its options in `_OPTIONS`, and a function with its name, whose docstring is the long
help. The function gets a `Call`, the arguments in their order, and as keywords the options that it names:

    def leader(call: Call, *, id: bool, fresh: bool) -> None:

It may return an exit code. Only the module of the command that is used is imported.
"""

from __future__ import annotations

from ..config.schema import MILLISECONDS, number
from ..errors import InterfaceError
from .options import (
    BUSY_TIMEOUT,
    CHANGE,
    CONNECTION,
    DATA,
    DIRECTORY,
    DRY_RUN,
    EXACTLY_ONCE,
    FORCE,
    FORMAT,
    FRESH,
    OUTPUT,
    READONLY,
    SHOW,
    SQL,
    STATEMENT_TIMEOUT,
    YES,
    Option,
    scan,
)

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from typing import Any

# First, whether a command only reads, or may write to a cluster or its data; then a dot if it is a dot-command, too.
# Then its name and arguments, its module, and what it does. [X] is optional, and X... can be repeated. The words of the
# arguments select what Tab offers (see cli/candidates.py).
_TABLE = """
SQL
  r   sql [DATABASE] [SQL...]          cli.sql       run SQL: at a prompt, from arguments, from files, or from stdin
Cluster
  w.  add ADDRESS                      membership    add a node to the cluster
  w.  assign NODE voter|standby|spare  membership    give a node another role
  r.  describe NODE                    membership    show a node's failure domain and weight
  w.  drain NODE                       maintenance   prepare a node for being down
  r.  health [DATABASE]                nodes         check whether the cluster is healthy
  r   inspect [DIR...]                 inspection    inspect the data directory of a node
  r.  leader                           nodes         print the leader's address
  r.  nodes                            nodes         show every node, dead ones too
  r.  plan COMMAND [ARGUMENT...]       membership    show what a command would do
  w   recover [DIR...]                 recovery      form a new cluster from the remaining nodes' data
  w.  remove NODE                      membership    remove a node from the cluster
  r   report                           report        describe the cluster on one page, for a ticket
  w.  transfer [VOTER]                 membership    move the leadership to another voter
  w.  undrain NODE [DATABASE]          maintenance   take a node back into service
  w.  weight NODE N                    membership    set a node's weight
Data
  r   archive [DIR] TO                 archive       keep the past of a node's data for as long as you like
  r   backup [DATABASE] FILE           copies        make a backup of a database, or verify one
  r.  compare [DATABASE]               compare       check whether all nodes hold the same data
  r   dump [NODE] DATABASE             copies        copy a database's files from a node
  r   export DATABASE [TABLE]          tables        write a table, or the result of a query, to a file
  r   history [DATABASE]               history       show who changed what: rows, with their old and new values
  w   import DATABASE FILE             tables        insert the records of a file into a table
  w   restore FILE DATABASE            copies        put a SQLite file into a database of the cluster
  r   sessions DATABASE                sessions      show or remove what --exactly-once keeps in a database
  w   settle                           sessions      find out what became of transactions in doubt
Sandbox
  r   sandbox                          cli.sandbox   run a throw-away cluster of real nodes
  r   sandbox down                     cli.sandbox   end it, and remove its data
  r   sandbox kill N                   cli.sandbox   kill node N, as a crash would
  r   sandbox pause N                  cli.sandbox   freeze node N
  r   sandbox resume N                 cli.sandbox   resume frozen node N
  r   sandbox start N                  cli.sandbox   start node N again, with its data
  r   sandbox status                   cli.sandbox   show its nodes
  r   sandbox stop N                   cli.sandbox   stop node N in an orderly way
  r   sandbox up                       cli.sandbox   start one that stays
  r   sandbox wipe N                   cli.sandbox   kill node N and delete its data, as if its disk was lost
Program
  r   config                           cli.config    show all settings, and where each comes from
  r   config check                     cli.config    look for mistakes in the file
  r   doctor                           cli.config    check this installation
  r   errors [CODE]                    help          explain exit codes, and the codes of failures
  r   profiles                         cli.config    show which products' clusters are on this machine
"""

LATENCY = 100  # ms; a new leader is found within about 2 s, instead of up to 10 s with dqlite's own timing

_NODES = (
    Option("--nodes N", "how many voters", number(1, 9, int).parse, 3),
    Option("--spares N", "how many spares besides", number(0, 9, int).parse, 0),
    Option("--port PORT", "the first node's port; the others follow", number(1, 65535, int).parse),
    Option("--tls", "nodes use TLS, with a generated certificate"),
)
_DIR = Option("--dir DIR", "where its data is  [default: in the state directory]")

_OPTIONS: dict[str, Sequence[Option]] = {
    "sql": SQL,
    "add": [
        Option("--id ID", "the id that the new node has (info.yaml)"),
        Option("--role voter|standby|spare", "what it becomes: a spare, unless this says otherwise", str),
        *CHANGE,
    ],
    **dict.fromkeys(("assign", "drain", "remove", "undrain"), CHANGE),
    "weight": [DRY_RUN, *CONNECTION],
    "health": [
        Option("--write", "also test a write, which changes nothing, in DATABASE or the configured one"),
        Option("--require-leader", "also exit with 3 if no majority of the voters names the leader"),
        Option("--max-latency MS", "milliseconds that a voter may take to answer", MILLISECONDS.parse),
        Option("--directory DIR", "with -f prometheus: a node's data, which tells the time of the last election"),
        *SHOW,
    ],
    "leader": [
        Option("--id", "print its id instead"),
        Option("--fresh", "exit with 3 if no majority of the voters confirms it within --wait"),
        *CONNECTION,
    ],
    "nodes": [
        Option(
            "--watch [SECONDS]",
            "show it live, until q or Ctrl-C, updated every SECONDS (default 1)",
            number(0.1, 3600).parse,
            alone=1.0,
        ),
        Option("--exec COMMAND", "with --watch: run this shell command once for each event"),
        *SHOW,
    ],
    "recover": [
        Option("--keep NODE,NODE...", "the remaining nodes, by address or id, or the beginning of one; repeatable"),
        Option("--move NODE=ADDRESS...", "give a remaining node a new address; repeatable"),
        Option("--undo", "undo the last recovery of DIR"),
        *(FORCE, YES, DRY_RUN, *READONLY, *DATA),
    ],
    "report": [
        Option("--directory DIR", "a node's data, which tells the last elections and any damage"),
        Option("--anonymous", "replace the addresses of nodes, and paths of directories"),
        *CONNECTION,
    ],
    "transfer": [
        Option("--expect-leader NODE", "do nothing, and exit with 7, if another node leads now"),
        Option("--away-from NODE", "do nothing if this node does not lead now"),
        *(YES, DRY_RUN, *CONNECTION),
    ],
    "archive": [
        Option("--every SECONDS", "go on, and copy what is new so often", number(1, of=int).parse),
        Option("--keep AGE", "remove what is older, such as 30d, 8w or 12h"),
        Option("--verify", "check that every moment in the archive TO can be rebuilt"),
        *DATA,
    ],
    "backup": [
        Option("--node NODE", "copy from this node, which may lag behind  [default: the leader]"),
        Option("--directory DIR", "copy from the data directory of a node"),
        Option("--at ENTRY|TIME", "with --directory: as it was after an entry, or at a time"),
        Option("--verify", "check the backup FILE; needs no cluster"),
        *CONNECTION,
    ],
    "compare": [
        Option("--directory DIR...", "compare stopped nodes: their data, or a directory that contains it; repeatable"),
        *SHOW,
    ],
    "dump": [
        Option("--leader", "from the present leader"),
        Option("-o --output DIR", "the target directory  [default: the current one]", default=""),
        *CONNECTION,
    ],
    "export": [
        Option("--query SQL", "export the result of this query instead of a table"),
        Option("-o --output FILE", "the target file  [default: -, standard output]"),
        *(STATEMENT_TIMEOUT, FRESH, *SHOW),
    ],
    "history": [
        DIRECTORY,
        Option("--table TABLE", "only this table"),
        Option("--key KEY", "only the row with this primary key, or else rowid"),
        Option("--since ENTRY|TIME", "an entry, or a time, such as 02:13 or '2 hours ago'"),
        Option("--until ENTRY|TIME", "the same, for the end"),
        Option("--last N", "only the last N transactions", number(1, of=int).parse),
        Option("--undo ENTRY", "print the SQL that takes the transaction in this entry back", number(1, of=int).parse),
        *(*OUTPUT, *DATA),
    ],
    "import": [
        Option("--table TABLE", "the target table, created if it is missing  [required]"),
        Option("-f --format csv|tsv|jsonl|json|xlsx", "the file's format  [default: by its ending, or csv]"),
        Option("-H --headers", "the first record names the columns"),
        Option("--columns NAME,NAME", "the columns that the fields are for", default=""),
        Option("--skip N", "skip the first N records", number(0, of=int).parse, 0),
        Option("--skip-lines N", "skip N lines above the table", number(0, of=int).parse, 0),
        Option("--delimiter CHAR", "the character between fields: ';', '\\t', ...  [default: detected]"),
        Option("--quote CHAR", 'the quote character; none for no quotes  [default: "]'),
        Option("--encoding NAME", "the file's encoding: utf-8, cp1252, ...  [default: detected]", default=""),
        Option(
            "--sheet NAME", "a sheet's name or number, or the key of JSON records  [default: the first one]", default=""
        ),
        Option("--types detected|text|numeric", "the types of a new table's columns", default="detected"),
        Option("--null TEXT", "a field that is TEXT means NULL"),
        Option("--batch N", "rows in a transaction", number(1, of=int).parse, 10_000),
        Option("--on-error stop|skip", "at a record that cannot be inserted  [default: skip with --reject, else stop]"),
        Option("--reject FILE", "write such records to FILE, with their reasons; with --skip, append them", default=""),
        *(BUSY_TIMEOUT, *CONNECTION),
    ],
    "restore": [
        Option("--force", "drop everything in the database first"),
        *(EXACTLY_ONCE, YES, DRY_RUN, *CONNECTION),
    ],
    "sessions": [
        Option("--expire DAYS", "remove sessions that were not used for this many days", number(0, 1e5).parse),
        Option("--remove ID", "remove the session with this id, or with this beginning of its id"),
        *(YES, *SHOW),
    ],
    **dict.fromkeys(("describe", "settle", "config", "config check"), SHOW),
    "plan": CONNECTION,
    "inspect": [*OUTPUT, *DATA],
    "doctor": [FORMAT, *CONNECTION],
    "profiles": OUTPUT,
    "sandbox": _NODES,
    **{f"sandbox {name}": [_DIR] for name in ("down", "kill", "pause", "resume", "stop", "wipe")},
    "sandbox status": [_DIR, FORMAT],
    "sandbox start": [_DIR, Option("--address 127.0.0.1:PORT", "its new address, after `dqshell recover --move`")],
    "sandbox up": [
        *_NODES,
        Option(
            "--latency MS",
            "milliseconds of latency to expect; an election takes 15 times that (0: dqlite's own timing)",
            number(0, of=int).parse,
            LATENCY,
        ),
        _DIR,
    ],
}


class Declared:
    """A command as it was declared.

    name       one word, or two: "sandbox up"
    arguments  as help shows them
    help       one line
    module     where its function is
    options    its own first, then those that many commands have
    changes    whether it may change a cluster or its data
    at_prompt  whether it is a dot-command, too
    group      the title under which help lists it, and its page of the manual
    """

    def __init__(self, group: str, access: str, usage: str, module: str, help: str) -> None:
        words = usage.split()
        length = 1 + (words[1:2] != [] and words[1].isalpha() and words[1].islower())
        self.name = " ".join(words[:length])
        self.arguments = " ".join(words[length:])
        self.help = help
        self.module = f"dqshell.{module}" if "." in module else f"dqshell.commands.{module}"
        self.options = tuple(_OPTIONS.get(self.name, ()))
        self.changes = access[0] == "w"
        self.at_prompt = access[1:] == "."
        self.group = group

    @property
    def function(self) -> Callable[..., object]:
        name = self.name.rpartition(" ")[2]
        module = __import__(self.module, fromlist=[""])
        found: Callable[..., object] = getattr(module, "import_" if name == "import" else name)
        return found

    @property
    def text(self) -> str:
        """The long help."""
        return text_of(self.function)

    def run(self, call: Any, words: Sequence[str]) -> object:
        """Run the command with these arguments, whose number was checked. `call`: a Call. Raises Error."""
        function = self.function
        code = function.__code__
        keywords = code.co_varnames[code.co_argcount : code.co_argcount + code.co_kwonlyargcount]
        return function(call, *words, **{name: call.values[name] for name in keywords})


def text_of(function: Callable[..., object]) -> str:
    """A function's docstring as help. Indented lines stay as they are."""
    return (function.__doc__ or "").strip().replace("\n    ", "\n")


def _read_table() -> Iterator[Declared]:
    group = ""
    for line in _TABLE.strip().splitlines():
        if line[0] != " ":
            group = line
        else:
            yield Declared(group, *(cell.strip() for cell in line.split("  ") if cell))


COMMANDS = {command.name: command for command in _read_table()}
PLANNABLE = [name for name, command in COMMANDS.items() if command.at_prompt and DRY_RUN in command.options]


def check_number(words: Sequence[str], arguments: str, usage: str, help: str) -> None:
    """Raise InterfaceError if there are too few or too many words for these arguments.

    `usage` and `help`: the command with its arguments, and the one that explains it.
    """
    expected = arguments.split()
    least = sum(not word.startswith("[") for word in expected)
    if len(words) < least or (len(words) > len(expected) and not arguments.endswith(("...", "...]"))):
        raise InterfaceError(f"usage: {usage.rstrip()}", advice=f"{help} explains it.")


def split(arguments: Sequence[str]) -> tuple[str, list[str]]:
    """The command, and the other words. The first word that is not an option is either the command or a database.

    For `plan` and another command, the result is that command with --dry-run.
    """
    name, rest = _take_word(arguments, "sql")
    if name not in COMMANDS:
        return "sql", list(arguments)
    inner, others = _take_word(rest, "sql" if name == "plan" else name)
    if f"{name} {inner}" in COMMANDS:  # such as "sandbox up"
        return f"{name} {inner}", others
    if name == "plan" and (inner := inner.removeprefix(".")) in PLANNABLE:
        return inner, ["--dry-run", *others]
    return name, rest


def _take_word(arguments: Sequence[str], command: str) -> tuple[str, list[str]]:
    """The first word that is neither an option of the command nor its value, and the words without it. "" if there is
    none."""
    for place, flag, _, word in scan(arguments, COMMANDS[command].options):
        if flag == "--":
            break
        if not flag and word is not None:
            return word, [*arguments[:place], *arguments[place + 1 :]]
    return "", list(arguments)
