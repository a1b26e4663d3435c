"""Takes transactions back in SQLite, and tells what became of the database, whatever the words of the script are."""

import re
import shlex
import sqlite3
import subprocess
from collections import Counter
from typing import NamedTuple

from dqshell.data_directory.configuration import encode_configuration
from dqshell.data_directory.segments import BARRIER, COMMAND, CONFIGURATION
from dqshell.node_data.replay.opened import write_moment
from dqshell.tools.history.undo.net_changes import read_undone
from dqshell.tools.history.undo.rehearsal import partial_undo
from dqshell.tools.history.undo.undo_script import write_script
from tests.cli.program import within
from tests.data_directory.build import ONE, SIZE, command, compress, segment, snapshot_data
from tests.facts import Facts
from tests.tools.history.recorded import log_of, recorded_home

ELECTION = bytes(8)  # in place of a transaction: the entry of a new leader
MEMBERS = encode_configuration(ONE)  # in place of a transaction: a change of the members
RECOVERY = MEMBERS + bytes(8)  # the same as the first entry of a term, as it is written to stopped nodes
UNREADABLE = object()  # in place of a transaction: two entries that wipe the first table's page, and put it back


def reopened(log, path, index):
    with open(path, "w+b") as file:
        write_moment(log, "library", index, file)
    connection = sqlite3.connect(path, isolation_level=None)
    connection.text_factory = lambda data: data.decode("utf-8", "surrogateescape")
    connection.execute("PRAGMA foreign_keys=ON")
    return connection


def run(connection, lines, keep_going=False):
    """What the script says, and whether it has succeeded. At its end, an open transaction is rolled back."""
    statement, said, succeeded = "", [], True
    for line in lines:
        statement += f"{line}\n"
        if sqlite3.complete_statement(statement):
            try:
                said += [row[0] for row in connection.execute(statement)]
            except sqlite3.Error as error:
                succeeded = False
                said += [] if re.match("nothing was undone: (see|each row)", str(error)) else [str(error)]
                if not keep_going:
                    break
            statement = ""
    connection.rollback()
    return said, succeeded


def script(log, *entries, partial=False):
    changes = read_undone(log, [(one, one) for one in entries])
    return partial_undo(log, changes) if partial else write_script(log, changes).lines()


class End(NamedTuple):
    """How an undo has ended."""

    verdict: str
    said: list  # the lines that the script has printed
    changes: list  # what has gone and come, such as "-users(2, 'eve')" and "+index one"


def undone(*changes, naming=()):
    """The script has committed these changes. It has printed a line for each of the names."""
    return End("undone", [Facts(name) for name in naming], sorted(changes))


def refused(*names):
    """The script has changed nothing, also without its lines that are in doubt."""
    return End("refused", [Facts(name) for name in names], [])


def in_doubt(*names):
    """The script has changed nothing, but succeeds without its lines that are in doubt."""
    return End("in doubt", [Facts(name) for name in names], [])


class History:
    """A database and its log. A transaction is a statement, or a tuple of them. The first one is entry 1."""

    def __init__(self, path, *transactions):
        self.home, self.database = recorded_home(path)
        self.connection = self.database.connection
        self.commands = [entry for transaction in transactions for entry in self._entries(transaction)]
        kinds = {ELECTION: BARRIER, MEMBERS: CONFIGURATION, RECOVERY: CONFIGURATION}
        term, entries = 1, []
        for data in self.commands:
            term += data in (ELECTION, RECOVERY)
            entries.append((term, kinds.get(data, COMMAND), data))
        self.home.write(1, self.commands).write_bytes(segment(entries))

    def _entries(self, transaction):
        if isinstance(transaction, bytes):
            return [transaction]
        if transaction is UNREADABLE:
            page = self.database.content()[SIZE : 2 * SIZE]
            return [command("library", [2], [bytes(SIZE)]), command("library", [2], [page])]
        return [self.database.run(*([transaction] if isinstance(transaction, str) else transaction))]

    def script(self, *entries, partial=False):
        with log_of(self.home) as log:
            return script(log, *entries, partial=partial)

    def commit(self, *statements):
        """Add an entry to the log, with these statements and all that was committed since the last one."""
        self.commands.append(self.database.run(*statements))
        self.home.write(len(self.commands), self.commands[-1:])

    def compact(self):
        """Replace the log by a snapshot."""
        for path in self.home.path.glob("0*"):
            path.unlink()
        data = snapshot_data(library=(self.database.content(), b""))
        self.home.snapshot(len(self.commands)).write_bytes(compress(data))

    def undo(self, *entries, partial=False):
        """Run an undo, and add it to the log if it has succeeded, even if only without its doubts."""
        end = self.run(self.script(*entries, partial=partial))
        if end.verdict != "refused":
            self.commit()
        return end

    def contents(self):
        objects = self.connection.execute("SELECT type, name FROM sqlite_master WHERE sql NOT NULL").fetchall()
        found = Counter(f"{kind} {name}" for kind, name in objects)
        for kind, name in objects:
            if kind == "table" and not name.startswith(("sqlite_", "fts_")):
                rows = self.connection.execute(f'SELECT * FROM "{name}"')
                found.update(f"{name}({', '.join(map(repr, row))})" for row in rows)
        return found

    def run(self, lines, *, keep_going=False):
        before = self.contents()
        said, succeeded = run(self.connection, lines, keep_going)
        after = self.contents()
        changes = [f"-{one}" for one in (before - after).elements()]
        changes += [f"+{one}" for one in (after - before).elements()]
        assert self.connection.execute("SELECT name FROM temp.sqlite_master").fetchall() == []
        if succeeded:
            return End("undone", said, sorted(changes))
        sure = [line for line in lines if not line.endswith("in doubt")]
        is_doubt = sure != lines and run(self.connection, sure)[1]
        return End("in doubt" if is_doubt else "refused", said, sorted(changes))


def undo_of(path, *transactions, back=(2,), since=(), partial=False):
    """Take the entries `back` back. The statements `since` run after the end of the log."""
    history = History(path, *transactions)
    lines = history.script(*back, partial=partial)
    for statement in since:
        history.connection.execute(statement)
    return history.run(lines)


def typed(message):
    """The SQL that the command in a message prints."""
    [command] = re.findall("`(.*)`", message)
    first, _, rest = command.partition(" | ")
    sql = within(*shlex.split(first)[1:]).stdout
    return subprocess.check_output(shlex.split(rest or "cat"), input=sql, text=True)


class RealNode:
    """The database "library" on the only node of a cluster, used as an operator would."""

    def __init__(self, cluster):
        [self._node] = cluster.nodes
        self.home = self._node.home

    def sql(self, text, *options):
        return within("-q", "--yes", "-f", "list", "-s", self._node.address, "library", *options, stdin=text)

    def history(self, *words, directory=None):
        return within("history", "library", "--directory", str(directory or self.home), *words).stdout

    def commit(self, text):
        """Run this SQL, and return its last entry."""
        assert self.sql(text).code == 0
        return self.history("--last", "1", "-f", "list").partition("|")[0]

    def archive(self, path):
        assert within("archive", str(self.home), str(path)).code == 0
        return path
