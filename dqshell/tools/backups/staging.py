"""Create a file's tables and indexes under temporary names, and rename them all at once at the end of a restore.

A large restore takes many transactions, during which programs go on using the old tables (see batched_restore.py). So
the new ones are "staged" under a prefix, which is the name of a small marker table:

    dqshell_restore_1a2b3c4d           the marker, by which a later run finds what this one has left behind
    dqshell_restore_1a2b3c4d_books     becomes books

They are renamed by editing sqlite_schema, which SQLite allows for changes that leave the stored rows as they are.
ALTER TABLE would not do: it cannot rename an index, it changes the text of a definition, and it reads the whole schema
again for each table while all writers wait.

A virtual table is not staged. The shadow tables that store its data are, as ordinary tables, and its row is added to
sqlite_schema at the end. VACUUM and sqlite3's .dump copy it in the same way.
"""

from collections.abc import Collection, Sequence

from ...driver.quirks.declared_types import UntypedQuery
from ...driver.sessions.exactly_once.token import TABLE
from ...errors import Error
from ...node_data.sqlite_files.unfinished_restore import is_marker, new_marker, staged_among
from ...sqltext.quoting import fold, folded_name, quoted, unquoted
from ...sqltext.schema import SchemaObject
from ...sqltext.statement import Statement
from ...sqltext.statement_target import target_of
from ...sqltext.tokens import read_tokens
from ...wire.values import Value
from .restoring_session import RestoringSession

_AUTOMATIC = "sqlite_autoindex_"  # begins the name of a constraint's index, as in sqlite_autoindex_books_1


class Staging:
    """The staged objects of one restore. Methods that change the database need a transaction, and raise Error."""

    def __init__(self, session: RestoringSession) -> None:
        self.marker = new_marker()
        self.prefix = f"{self.marker}_"
        self._session = session

    def owns(self, name: str) -> bool:
        return name == self.marker or name.startswith(self.prefix)

    def mark(self, file: str, old_size: int, made_tokens: bool) -> None:
        """Create the marker table. If this restore stops, the marker tells a later one what to clean up.

        `file` is the backup, and `old_size` the bytes of the database's content before the restore. TABLE has the
        commit tokens of --exactly-once, one row for each session. `made_tokens` means that TABLE was created for this
        restore. If TABLE then has only one row, that row is ours, and the marker records its id for `drop_leftovers`.
        """
        session = f"(SELECT CASE count(*) WHEN 1 THEN id END FROM {TABLE})" if made_tokens else "NULL"
        self._session.run(f"CREATE TABLE {self.marker} (file TEXT, old_size INTEGER, session TEXT)")
        self._session.run(f"INSERT INTO {self.marker} VALUES (?, ?, {session})", [file, old_size])

    def definition(self, item: SchemaObject) -> str:
        """The SQL of a table or index, with the staged name for itself and for every table that it names.

        If a foreign key still named the old parent table, the application's deletions there would cascade into staged
        rows.
        """
        sql = item.sql
        target = target_of(sql, "CREATE")
        tokens = read_tokens(sql)
        words = [token.upper() for token in tokens] + ["", "", ""]  # the padding lets the loop look beyond both ends
        before_a_table = "ON" if item.kind == "index" else "REFERENCES"
        # The last token comes first, so that a replacement does not move the tokens that are still to be examined.
        for place, token in reversed(list(enumerate(tokens))):
            is_own_name = target is not None and token.end == target.end
            # The token is the table's name before a column, like the t in CHECK (t.a > 0) and in WHERE main.t.a > 0.
            qualifies = words[place + 1] == "." and words[place + 3] != "." and folded_name(token) == fold(item.table)
            if is_own_name or qualifies or words[place - 1] == before_a_table:
                sql = f"{sql[: token.begin]} {quoted(self.prefix + unquoted(token))} {sql[token.end :]}"
        return sql

    def rename(self, items: Collection[SchemaObject]) -> None:
        """Give the staged objects the names and the SQL of these `items`, and add the virtual tables among them."""
        self._session.run(f"DROP TABLE {self.marker}")  # this also makes all other connections read the schema again
        # Look up all rowids at once. sqlite_master has no index, so each search for a name would read all of it.
        places = UntypedQuery("SELECT name, rowid FROM sqlite_master WHERE type <> 'trigger'")
        rowids = {row[0]: row[1] for row in self._session.run(places).fetchall()}
        self._session.set("PRAGMA writable_schema=ON")
        self._edit(
            "UPDATE sqlite_master SET name = ? || substr(name, ?), tbl_name = substr(tbl_name, ?) WHERE name GLOB ?",
            [_AUTOMATIC, len(_AUTOMATIC + self.prefix) + 1, len(self.prefix) + 1, f"{_AUTOMATIC}{self.prefix}*"],
        )
        for item in items:
            values = [item.name, item.table, item.sql]
            if item.is_virtual:
                self._edit("INSERT INTO sqlite_master VALUES ('table', ?, ?, 0, ?)", values)
            elif self.prefix + item.name not in rowids:
                raise Error(f"another client has dropped the {item.kind} {self.prefix}{item.name}")
            else:
                update = "UPDATE sqlite_master SET name = ?, tbl_name = ?, sql = ? WHERE rowid = ?"
                self._edit(update, [*values, rowids[self.prefix + item.name]])
        # A schema that SQLite cannot read would crash every node once it is committed. So the leader reads it now.
        self._session.set("PRAGMA writable_schema=RESET")
        self._session.value("SELECT count(*) FROM sqlite_master")

    def _edit(self, sql: str, params: Sequence[Value]) -> None:
        statement = Statement(sql)
        statement.is_checked_edit = True  # otherwise the session refuses a change of sqlite_master
        self._session.run(statement, params)


def drop_leftovers(session: RestoringSession, markers: Collection[str]) -> None:
    """Drop all that the restores with these markers have left, in the open transaction. Raises Error.

    That includes their rows in the table of commit tokens, and the table itself if it has no other rows.
    """
    tables = {item.name: item for item in session.schema.objects("table")}
    doomed = [name for name in staged_among(tables) if name.startswith(tuple(markers))]
    if TABLE in tables:
        removed = 0
        for marker in filter(is_marker, doomed):
            removed += session.run(f"DELETE FROM {TABLE} WHERE id IN (SELECT session FROM {marker})").rows_affected or 0
        if removed and not session.value(f"SELECT 1 FROM {TABLE} LIMIT 1"):
            doomed.append(TABLE)
    session.drop([tables[name] for name in doomed])
