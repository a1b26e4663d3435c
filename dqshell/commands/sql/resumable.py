"""List the dot-commands that a resumed script can skip or repeat without changing its result.

With `--resume-from 4`, a script goes on in a new process, which lacks what the first three items (statements or
dot-commands) have set. So each command has a `Treatment`:

    1  .mode csv                REPEAT: the new process needs this setting, too
    2  .import books.csv books  SKIP: the rows are in the database, and must not be added twice
    3  .read more.sql           ENTER: each item in that file has its own treatment

`ENTRIES` has a function for each command. It returns the treatment, and tells the ledger
(dqshell/sql/resuming/ledger.py) what the command leaves behind, such as a setting or a written file. resuming.py then
decides from the ledger where the script can be resumed. The same list decides whether `--transaction --exactly-once`
may run a transaction again. A command that has no entry allows neither.

The methods of the ledger only take notes. Each says what the command does:

    shows, changes   it may print results; it may change a database
    reads, writes    it runs the statements in this file; it writes this file
    names, runs      it uses the tables that this text names; it runs this statement
    connects         it replaces the connection
    repeat           it sets something, which this function sets again in a resumed script
    obstruct         the script cannot be resumed after it, for this reason
"""

import os
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from functools import partial

from ...errors import Error
from ...output.output_file import kind_of
from ...sql.parameters import literal
from ...sql.resuming import shell_lines
from ...sql.resuming.ledger import Ledger, OutputTarget
from ...sql.resuming.upcoming import NestedInput
from ...sqltext.constants import is_constant
from ...sqltext.counter_calls import COUNTERS
from ...sqltext.statement import Statement
from ..framework.catalog import COMMANDS
from ..framework.dot_command import DotCommandSpec, Shell, find, on_off
from ..framework.parsing import Values
from ..prompt import queries
from ..prompt.destinations import destination, send_results
from ..prompt.psql_words import beside, copy_parts, path_of
lazy from ...sql.one_transaction import OneTransaction
lazy from ..prompt.psql import find_psql

_QUIT_NAMES = r"exit quit \q \quit"


class Treatment(Enum):
    """What becomes of a command that another run has carried out."""

    SKIP = auto()  # what it has done stays, and must not be done twice
    REPEAT = auto()  # it sets something that follows from its text
    RECOMPUTE = auto()  # it sets something that depends on the data or the time
    ENTER = auto()  # it runs other items, each of which has its own treatment
    REFUSE = auto()  # none of the above is known to give the same result as an uninterrupted run


@dataclass
class CommandUse:
    """One use of a command, which an entry of the list describes to the ledger.

    `script` is the path of the script that it stands in. The entry sets these:

    nested              the items that it runs, if there are some
    files               the files from which these items come
    data_file           the file that it imports, if there is one
    pipe                the shell command to which it sends its own result; "" if that command only replaces a file
    runs_shell_command  it runs a shell command whose effects are unknown
    """

    shell: Shell
    ledger: Ledger
    command: DotCommandSpec
    words: Sequence[str]
    script: str
    nested: NestedInput | None = None
    files: Sequence[str] = ()
    data_file: str = ""
    pipe: str = ""
    runs_shell_command: bool = False

    def given(self) -> tuple[Values, Sequence[str]]:
        """The options and the arguments. Raises InterfaceError."""
        return self.command.given(self.words)

    def run(self) -> None:
        self.command.run(self.shell, self.words)


def find_command(shell: Shell, text: str) -> tuple[DotCommandSpec, list[str]]:
    """The dot-command or backslash command in a line, and its words. Raises InterfaceError."""
    if text[0] == "\\":
        return find_psql(text)
    return find(shell.commands, text)


def is_quit(shell: Shell, text: str) -> bool:
    """Whether a line is `.quit`, in any of its spellings."""
    try:
        command, _ = find_command(shell, text)
    except Error:
        return False
    return command.name in _QUIT_NAMES.split()


def prepare_transaction(
    transaction: OneTransaction, shell: Shell, command: DotCommandSpec, words: Sequence[str]
) -> None:
    """Prepare the transaction of --transaction for a dot-command that is about to run in it.

    The transaction is begun for a command that works in it, such as `.import`. An `offline` command never uses the
    session's connection, and `.read` only runs other items, so these two do not begin it.

    If the transaction is lost, a second attempt would repeat only its statements, and not this command. The result
    could then differ if the command works in the transaction, computes a setting after the transaction has begun
    (RECOMPUTE), or has unknown effects (REFUSE). In these cases, `run_only_once` forbids the second attempt.
    """
    treatment = describe(CommandUse(shell, Ledger(), command, words, shell.position.script))
    if treatment is Treatment.RECOMPUTE and transaction.has_begun:
        transaction.run_only_once()
    elif treatment in (Treatment.SKIP, Treatment.REFUSE):
        works_in_transaction = not command.offline and ENTRIES.get(command.name) is not _read
        if works_in_transaction:
            transaction.begin()
        if works_in_transaction or treatment is Treatment.REFUSE:
            transaction.run_only_once()


def describe_line(shell: Shell, ledger: Ledger, text: str, script: str) -> CommandUse:
    """Tell the ledger what the command in this line of a script does. Raises InterfaceError if there is none."""
    use = CommandUse(shell, ledger, *find_command(shell, text), script)
    describe(use)
    return use


def describe(use: CommandUse) -> Treatment:
    """Tell the ledger what the command does."""
    if "echo" in use.ledger.reports:  # with .echo on, each command is printed
        use.ledger.shows()
    entry = ENTRIES.get(use.command.name)
    if entry is None:
        name = use.command.name if use.command.name.startswith("\\") else f".{use.command.name}"
        use.ledger.obstruct(f"{name} at {use.ledger.where()} may affect later statements, and is not safe to repeat")
        return Treatment.REFUSE
    try:
        return entry(use)
    except Error:  # the command itself will fail with the same error, and so does nothing
        return Treatment.SKIP


# Commands that are skipped.


def _shows(use: CommandUse) -> Treatment:
    use.ledger.shows()
    return Treatment.SKIP


def _shows_tables(use: CommandUse) -> Treatment:
    use.ledger.names(" ".join(use.words))
    return _shows(use)


def _does_nothing(use: CommandUse) -> Treatment:
    return Treatment.SKIP


def _changes(use: CommandUse) -> Treatment:
    """The command changes a cluster or a database through a connection of its own."""
    use.ledger.changes()
    return _shows(use)


def _of_catalog(use: CommandUse) -> Treatment:
    """A command of the command line leaves nothing behind in the session, and declares whether it changes something."""
    return _changes(use) if COMMANDS[use.command.name].load().changes else _shows(use)


def _system(use: CommandUse) -> Treatment:
    use.ledger.runs_shell_command()
    use.runs_shell_command = True
    for path in shell_lines.files_changed(" ".join(use.words)):
        use.ledger.writes(path)
    return Treatment.SKIP


def _import(use: CommandUse) -> Treatment:
    """`.import` uses a table, and changes the counters such as changes().

    As in sqlite3, an import that takes its separators from the mode also changes that mode's row separator. Only this
    side effect is repeated. An import with --csv, --ascii, -H or --columns does not take them from the mode.
    """
    options, (file, table) = use.given()
    use.runs_shell_command = file.startswith("|") and shell_lines.files_printed(file[1:]) is None
    use.data_file = file
    if "v" in options:
        use.ledger.shows()
    if options.keys().isdisjoint(("csv", "ascii", "h", "columns")):
        use.ledger.repeat(use.shell.console.settings.end_rows_with_newline)
    use.ledger.names(table, only_reads=False)
    use.ledger.changes(COUNTERS)
    return Treatment.SKIP


def _copy(use: CommandUse) -> Treatment:
    source, is_export, path = copy_parts(" ".join(use.words))
    if is_export:
        _exports(use, path)
        use.ledger.runs(Statement(source[1:-1] if source.startswith("(") else f"SELECT * FROM {source}"))
    else:
        use.data_file = path
        use.ledger.names(source, only_reads=False)
        use.ledger.changes(COUNTERS)
    return Treatment.SKIP


def _exports(use: CommandUse, path: str) -> None:
    """Note where a command sends its rows: to a file, to a |COMMAND, or with "" to the usual output.

    In a resumed script, a |COMMAND may get the rows a second time, so it is noted in `use.pipe`. A command that only
    replaces a file, such as `|gzip > rows.gz`, is not noted, because a second run does no harm.
    """
    if path.startswith("|"):
        use.pipe = "" if shell_lines.replaces_file(path[1:]) else path[1:]
    elif path:
        use.ledger.writes(path)


def _last_statement_again(use: CommandUse) -> Treatment:
    if use.command.name != "\\watch":  # the words of \watch are an interval, not a file
        _exports(use, path_of("".join(use.words)))
    use.ledger.runs_last_statement()
    return Treatment.SKIP


def _watch(use: CommandUse) -> Treatment:
    _, (_, sql) = use.given()
    use.ledger.runs(Statement(sql))
    return _shows(use)


def _save(use: CommandUse) -> Treatment:
    _, (name, *statement) = use.given()
    if not statement:
        use.ledger.uses_last_statement()
    use.ledger.writes(str(queries.file_of(name)))
    return Treatment.SKIP


def _reconnect(use: CommandUse) -> Treatment:
    """`ledger.began` is the number of the item that has begun the open transaction; 0 if there is none."""
    if use.ledger.began:
        use.ledger.obstruct(f".reconnect at {use.ledger.where()} is inside a transaction")
    use.ledger.connects()
    return Treatment.SKIP


# Commands that are repeated.


def _sets(use: CommandUse, least: int = 0) -> Treatment:
    """The command changes a setting. With fewer words than `least`, it only shows that setting."""
    if len(use.words) < least:
        use.ledger.shows()
    else:
        use.ledger.repeat(use.run)
    return Treatment.REPEAT


def _sets_report(use: CommandUse) -> Treatment:
    """`ledger.reports` has those of .changes, .echo and .eqp that are on. They print something for each statement."""
    _, (flag,) = use.given()
    if on_off(flag):
        use.ledger.reports.add(use.command.name)
    else:
        use.ledger.reports.discard(use.command.name)
    return _sets(use)


def _switches(use: CommandUse) -> Treatment:
    """The command switches to another database or cluster, except inside a transaction."""
    if use.command.name == "connect" and not use.words:  # it only connects now, instead of later
        return Treatment.REPEAT
    if not use.ledger.began:  # `began` is 0 outside a transaction; inside one, the command is refused
        use.ledger.connects()
        use.ledger.repeat(use.run)
    return Treatment.REPEAT


def _parameter(use: CommandUse) -> Treatment:
    ledger = use.ledger
    match use.words:
        case ["set", name, expression] if literal(expression)[0]:  # the value is a literal
            ledger.computed.unset(name)
            ledger.repeat(use.run)
        case ["set", name, expression]:
            is_fixed = is_constant(expression)
            ledger.sets_parameter(name, expression, is_fixed, use.run)
            return Treatment.REPEAT if is_fixed else Treatment.RECOMPUTE
        case ["unset", name]:
            ledger.computed.unset(name)
            ledger.repeat(use.run)
        case ["clear", *_]:
            ledger.computed.clear()
            ledger.repeat(use.run)
        case ["list", *_]:
            ledger.lists_parameters()
    return Treatment.REPEAT


def _redirects(use: CommandUse) -> Treatment:
    """The command sends results to a file or a |COMMAND, or to stdout again.

    A resumed script reopens only the output that was open at the item where it resumes. `open_again` then either
    appends to it (`adds`), or repeats the command. `can_be_continued` says whether results can be appended at all.
    """
    name, ledger = use.command.name, use.ledger
    _, words = use.given()
    path = destination([path_of(word) for word in words] if name.startswith("\\") else words)
    if not path and name != "excel":
        ledger.send_to(None)
        return Treatment.REPEAT

    def open_again(adds: bool) -> None:
        if adds:
            send_results(use.shell, path, adds=True)
        else:
            use.run()

    if path.startswith("|"):
        can_be_continued = shell_lines.can_be_continued(path[1:])
    else:
        can_be_continued = kind_of(path)[1] != "zip"
    is_for_one_item = name in ("once", "excel")
    ledger.send_to(OutputTarget(path, ledger.place, open_again, is_for_one_item, can_be_continued))
    return Treatment.REPEAT


# Commands that run other items.


def _read(use: CommandUse) -> Treatment:
    """The command runs the items in a file, or those that a |COMMAND prints.

    For a |COMMAND, `files_printed` returns every word that may name an input file, so only existing files are kept. It
    returns None if the output may depend on anything else, so that a resumed script could get other items.
    """
    name = use.command.name
    _, (path,) = use.given()
    if name != "read":
        path = path_of(path)
    if name in ("\\ir", "\\include_relative"):
        path = beside(use.script, path)
    use.nested = NestedInput(path)
    files = shell_lines.files_printed(path[1:]) if path.startswith("|") else [path]
    if files is None:
        use.runs_shell_command = True
        return Treatment.REFUSE
    return _enters(use, [file for file in files if file == path or os.path.isfile(file)])


def _enters(use: CommandUse, files: list[str]) -> Treatment:
    use.files = files
    for file in files:
        use.ledger.reads(file)
    return Treatment.ENTER


def _run(use: CommandUse) -> Treatment:
    if not use.words:
        return _shows(use)
    name, *arguments = use.words
    sql = queries.find(name, use.shell.console.preferences)
    if not arguments:
        use.nested = NestedInput(text=sql)
        return _enters(use, [str(queries.file_of(name))])
    use.ledger.runs(Statement(sql))
    return Treatment.SKIP


_LIST: Sequence[tuple[Callable[[CommandUse], Treatment], str]] = (
    (_does_nothing, _QUIT_NAMES),
    (_does_nothing, r"\r \reset \echo \warn"),
    (_shows, r"databases help last print show size tables \? \conninfo \h \help \l \list \qecho \s"),
    (_shows, r"backup cluster query-models \dconfig \df \dn \dO \dx \dy \encoding \errverbose \p \print"),
    (_shows_tables, r"dump indexes references schema \d \di \dp \dt \dv \sv \z"),
    (_changes, "restore"),
    (_system, r"shell system \!"),
    (_import, "import"),
    (_copy, r"\copy"),
    (_last_statement_again, r"\g \gx \watch"),
    (_watch, "watch"),
    (_save, "save"),
    (_reconnect, "reconnect"),
    (_sets, r"bail headers log nullvalue separator timeout timer width \timing \unset \x \a \H \html \t"),
    (partial(_sets, least=1), r"mode \f \pset \set"),
    (partial(_sets, least=2), "set"),
    (_sets_report, "changes echo eqp"),
    (_switches, r"connect use \c \connect \u"),
    (_parameter, "parameter"),
    (_redirects, r"excel once output \o \out"),
    (_read, r"read \i \include \ir \include_relative"),
    (_run, "run"),
)
ENTRIES = {name: entry for entry, names in _LIST for name in names.split()}
ENTRIES |= {name: _of_catalog for name, command in COMMANDS.items() if command.at_prompt}
