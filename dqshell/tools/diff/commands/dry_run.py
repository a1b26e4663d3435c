"""Rehearse a script for --dry-run: run it on a private copy of the database, and show what it has changed there.

The copy is made twice, so that one stays as it was. A `FileNode` serves the other to an ordinary session, and the
script goes through the ordinary interpreter. So foreign keys, parameters, --transaction and the guards against lost
rows work as on the cluster. The statements that the cluster's release would not survive are refused here, too.

Nothing leaves the copy. So only the dot-commands in _ALLOWED may run, and no statement may reach another file.
"""

import sqlite3
from collections import defaultdict
from collections.abc import Sequence
from contextlib import ExitStack, closing, suppress
from functools import partial
from shutil import copyfile
from typing import Any, override

from ....commands.data.arguments import is_empty, is_node_address
from ....commands.framework.call import Call
from ....commands.framework.dot_command import DotCommandSpec
from ....commands.prompt.psql_words import copy_parts, path_of
from ....commands.sql.feeding import interpreter_for, opens_prompt
from ....commands.sql.interpreter import Interpreter
from ....driver import Session
from ....driver.quirks.refusals import check_statement
from ....driver.routing.member_releases import check_members
from ....errors import ConfigurationError, Error, Refused
from ....errors.facts import ExitCode
from ....node_data.replay.opened import FileNode, session_on
from ....node_data.sqlite_files.compressed import scratch_path
from ....node_data.sqlite_files.page_file import open_database
from ....node_data.sqlite_files.unknown_schema import cannot_read, skip_unknown
from ....sql.loads import ask
from ....sql.script import Item
from ....sqltext.pragmas import DENIED_PRAGMAS
from ....sqltext.statement import Statement
from ....sqltext.tokens import tokens
from ....system.atomic_file import scratch_error, scratch_space
from ....wire.values import Value
from ....wording import listed, plural
from ...history.change_lines import shown_value
from ..file_pair import PlainFile, open_pair
from ..new_violations import Violation, new_violations
from ..schema_differences import schema_differences
from .diff_screen import summary
from .sides import copy_database

_READ_A_FILE = r"import read \i \include \ir \include_relative".split()
_ALLOWED = frozenset(
    _READ_A_FILE
    + r"""bail changes databases dump echo eqp exit headers help indexes last mode nullvalue parameter print quit
    references run schema separator show size tables timeout timer width \? \a \d \dconfig \df \di \dn \dO \dp \dt \dv
    \dx \dy \echo \encoding \errverbose \f \h \H \help \html \p \print \pset \q \qecho \quit \r \reset \set \sv \t
    \timing \unset \warn \x \z""".split()
)
_MAX_SHOWN_VALUES = 3  # of the rows that violate one foreign key


def rehearsal_on_cluster(call: Call, statements: Sequence[str], live: Session) -> Interpreter:
    """The interpreter for a copy of the session's database. Raises Error."""
    _check_for_script(call, statements)
    console, database = call.console, live.database
    call.resources.enter_context(live)
    path = call.resources.enter_context(scratch_path())
    server_version = ""
    if is_empty(live):
        if live.creation.is_forbidden:
            console.creates(database, allowed=False)
        console.caveat(f"there is no database {database!r} yet, so the script is rehearsed on an empty one")
        with scratch_space():
            open(path, "xb").close()
    else:
        server_version = str(ask(live, "SELECT sqlite_version()")[0][0])
        copy_database(call, database, path)
    return _rehearsal(call, statements, database, path, live=live, server_version=server_version)


def rehearsal_on_file(call: Call, statements: Sequence[str], node: FileNode, database: str) -> Interpreter:
    """The interpreter for a copy of a database that was opened from files. Raises Error."""
    _check_for_script(call, statements)
    path = call.resources.enter_context(scratch_path())
    try:
        with closing(sqlite3.connect(path)) as copy:
            node.connection.backup(copy)
            copy.execute("PRAGMA writable_schema=ON")  # so that SQLite skips definitions in newer syntax
            copy.execute("PRAGMA journal_mode=DELETE")
    except sqlite3.Error as error:
        raise scratch_error(error) from None
    return _rehearsal(call, statements, database, path)


def _check_for_script(call: Call, statements: Sequence[str]) -> None:
    if opens_prompt(call, statements):
        raise ConfigurationError(
            "--dry-run needs a script", advice="Give the SQL as an argument, with --read FILE, or on standard input."
        )


def _rehearsal(call: Call, statements: Sequence[str], database: str, before: str, **cluster: Any) -> Interpreter:
    """Copy the file `before`, and make the interpreter for that copy."""
    after = f"{before}.rehearsed"
    opened = call.resources.enter_context(ExitStack())
    with scratch_space():
        copyfile(before, after)
        file = opened.enter_context(open(after, "rb", buffering=0))  # noqa: SIM115
    try:
        connection = opened.enter_context(closing(open_database(after, "mode=rw")))
        if unknown := skip_unknown(connection):  # a change would skip these triggers and indexes
            raise Error(f"the script cannot be rehearsed, because {cannot_read(unknown)}")
        for setting in "journal_mode=WAL", "synchronous=OFF", "foreign_keys=ON":  # as on a node
            connection.execute(f"PRAGMA {setting}")
    except sqlite3.Error as error:
        raise scratch_error(error) from None
    call.console.progress("")
    session = session_on(FileNode(connection, "rehearsal", file, after), database, call.console, readonly=False)
    session.declared.unguarded = call.values["unsafe"] or "live" not in cluster
    call.console.attend(session)
    files = PlainFile(before, "the copy"), PlainFile(after, "its state after the script")
    return interpreter_for(call, statements, session, kind=partial(_Rehearsal, call, files, opened, **cluster))


class _Rehearsal(Interpreter):
    """Runs the script on the second of the `files`, which `opened` closes, and compares them at the end.

    `live` is a session on the cluster, and `server_version` that of its SQLite, if they are known.
    """

    def __init__(
        self,
        call: Call,
        files: tuple[PlainFile, PlainFile],
        opened: ExitStack,
        *arguments: Any,
        live: Session | None = None,
        server_version: str = "",
        **options: Any,
    ) -> None:
        super().__init__(*arguments, **options)
        self.is_on_files = live is None
        opened.enter_context(self.console.agreeing(is_agreed=True))  # no answer could do harm
        self.failures.is_on_a_copy = self.session.foreign_keys.is_on_a_copy = True
        self._call = call
        self._files = files
        self._opened = opened
        self._live = live
        self._server_version = server_version
        self._is_incomplete = False  # something was refused only because this is a rehearsal

    @override
    def check_command(self, command: DotCommandSpec, words: Sequence[str]) -> None:
        name = command.name if command.name.startswith("\\") else f".{command.name}"
        if command.name == r"\copy":
            _, is_export, path = copy_parts(" ".join(words))
            if is_export or path.startswith("|"):
                raise self._refusal(f"this {name}")
        elif command.name not in _ALLOWED:
            raise self._refusal(name)
        if command.name in _READ_A_FILE and any(path_of(word).startswith("|") for word in words):
            raise self._refusal(f"{name} with a shell command")
        if command.name == "dump" and any(map(is_node_address, words)):
            raise self._refusal(f"{name} with an address")

    @override
    def execute(self, sql: str, params: Sequence[Value] | None = None, behind: Sequence[Item] = ()) -> None:
        statement = Statement(sql)
        try:
            self._check_statement(statement)
        except Error as error:
            raise error.amended(statement=sql) from None
        super().execute(sql, params, behind)

    def _check_statement(self, statement: Statement) -> None:
        if statement.verb == "ATTACH":
            raise self._refusal("ATTACH")
        if statement.verb == "VACUUM" and "INTO" in tokens(statement.sql):
            raise self._refusal("VACUUM INTO")
        if statement.deletes_database:
            raise self._refusal("PRAGMA delete_database")
        live = self._live
        if live is None or self._call.values["unsafe"]:
            return
        check_statement(statement, live.kind)
        if statement.pragma and statement.pragma[0] in DENIED_PRAGMAS and not live.is_missing():
            with suppress(Refused):  # by read_only
                live.run(statement.sql).fetchall()  # if the server allows it, it sets only our own connection
        if statement.verb == "VACUUM":
            with live.network.connect(live.node or live.addresses[0]) as leader:
                check_members(statement, leader, live.kind, live.network, self.console)

    def _refusal(self, what: str) -> Refused:
        self._is_incomplete = True
        return Refused(
            f"{what} cannot be rehearsed, because nothing may leave the copy",
            advice="Rehearse the script without it.",
        )

    @override
    def finish(self) -> int:
        """End the input, and show what it has changed. Raises Error."""
        code = super().finish()
        self._opened.close()
        if self.failures.interrupted or code == ExitCode.INTERRUPTED:
            self.console.narrate("Nothing was changed.", is_needed=True)
            return code
        console = self.console
        with open_pair(*self._files) as pair:
            result = summary(
                console, schema_differences(pair.old, pair.new), [*pair.differing_tables(console.progress)]
            )
            console.progress("checking the foreign keys")
            violations = new_violations(pair)
            console.progress("")
        self._call.show(result)
        console.flush()
        for error in _errors_for(violations):
            console.error(error)
        verdict = self._verdict(code, has_changes=bool(result.rows), has_violations=bool(violations))
        console.narrate(f"Nothing was changed. {verdict}{self._about_versions()}", is_needed=True)
        return code or (ExitCode.FAILED if violations else ExitCode.OK)

    def _verdict(self, code: int, has_changes: bool, has_violations: bool) -> str:
        if self._is_incomplete:
            return "Not all of the script was rehearsed."
        if has_changes and self._call.readonly:
            return "A real run would be refused, because this session is read-only."
        if code:
            return f"A real run would fail, {'after the changes above' if has_changes else 'and apply nothing'}."
        effect = "make the changes above" if has_changes else "change no row and no definition"
        return f"A real run would {effect}{', and break foreign keys' if has_violations else ''}."

    def _about_versions(self) -> str:
        if self._live is None:
            return " No cluster was asked, and a server may refuse what a file allows."
        if not self._server_version:
            return " The server's SQLite may be older than ours, and refuse newer SQL."
        if tuple(map(int, self._server_version.split("."))) >= sqlite3.sqlite_version_info:
            return ""
        return f" The server's SQLite {self._server_version} is older than ours, and may refuse newer SQL."


def _errors_for(violations: Sequence[Violation]) -> list[Error]:
    """An error for each foreign key."""
    by_key = defaultdict(list)
    for violation in violations:
        by_key[violation._replace(values=())].append(violation.values)
    errors = []
    for (table, parent, columns, _, complaint), rows in by_key.items():
        problem = complaint
        if not complaint:
            count = f"{len(rows):,} {plural(len(rows), 'row')} of {table}"
            problem = f"{count} would refer to no row of {parent}, by {', '.join(columns)}"
        if values := [shown_value(row if len(row) > 1 else row[0]) for row in dict.fromkeys(rows) if row]:
            problem += f" = {listed(values, _MAX_SHOWN_VALUES)}"
        errors.append(Error(f"the script breaks a foreign key: {problem}"))
    return errors
