"""Give the chosen tables the rows of a file, in the transactions of a restore.

This is the part of `restore --table` that writes. Small tables are emptied and filled in one transaction
(`replace_at_once`). Large ones are first loaded under temporary names by ../batches.py, and `swap` then puts them in
place of the old ones.

Nothing cascades, because a restore turns foreign keys off. SQL cannot turn a trigger off, so those of an existing table
are dropped, and created again in the same transaction.

An AUTOINCREMENT counter never goes back. If it is 80 in the file and 95 in the database, it stays 95, so that no id is
given out twice.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from ....sqltext.schema import Query, SchemaReader
from ..loading import BackupLoader
from ..staging import Staging
from ..unfinished import restore_command
from .choice import ChosenTable, count_rows, objects_of


class TableLoader(BackupLoader):
    """Does for the `chosen` tables what the loader `whole` would do for the database.

    The file, `source`, lists only these tables by now, with the indexes and triggers that they will have (see
    `SqliteFile.narrow`). So for an existing table, `source.triggers` has its present triggers, not those in the file.
    A chosen table has the rows of the file as `stored`, and its present objects in the database as `live`.
    `check_references` raises Refused if a foreign key dangles at the end.
    """

    def __init__(
        self, whole: BackupLoader, chosen: Sequence[ChosenTable], check_references: Callable[[], None]
    ) -> None:
        super().__init__(whole.session, whole.source, whole.contents, whole.encoding)
        self._chosen = chosen
        self._check_references = check_references

    def command(self) -> str:
        return restore_command(self.source.origin, self.session.database, [table.name for table in self._chosen])

    def _has_planned_tables(self, planned: Sequence[str]) -> bool:
        """Whether the chosen tables are defined as in the plan. The other tables, in `planned`, do not matter."""
        objects = self.session.schema.objects()
        for table in self._chosen:
            if {item.sql for item in objects_of(table.name, objects)} != {item.sql for item in table.live}:
                return False
        return True

    def replace_at_once(self) -> None:
        self.filling.read = 0  # the count of copied rows, for the progress
        counters = self._note_old_state()
        for table in self._chosen:
            if table.exists:
                self.session.empty(table.name, table.objects("trigger"))
            else:
                self.make_all(item.sql for item in table.objects("table", "index"))
            self.filling.copy(table.name, table.stored.columns)
        self._finish_tables(counters)

    def swap(self, staging: Staging) -> None:
        """Drop the old tables, and rename the loaded ones, whose temporary names begin with `staging.prefix`."""
        run = self.session.run
        counters = self._note_old_state()
        statistics = []  # of ANALYZE, which DROP TABLE deletes
        if self.session.schema.find("sqlite_stat1", "table"):
            for table in self._chosen:
                statistics += run("SELECT tbl, idx, stat FROM sqlite_stat1 WHERE tbl = ?", [table.name]).fetchall()
        self.session.drop([table.stored.definition for table in self._chosen if table.exists])
        staging.rename([item for table in self._chosen for item in table.objects("table", "index")])
        for name in counters:
            run("UPDATE sqlite_sequence SET name = ? WHERE name = ?", [name, staging.prefix + name])
        for row in statistics:
            run("INSERT INTO sqlite_stat1 (tbl, idx, stat) VALUES (?, ?, ?)", row)
        self._finish_tables(counters)

    def _note_old_state(self) -> dict[str, int]:
        """Set `rows_before` of each existing table. Returns the least value of each table's AUTOINCREMENT counter."""
        live = self.session.query
        counters = {}
        for table in self._chosen:
            if table.exists:
                table.rows_before = count_rows(live, table.name)
            if table.stored.definition.definition.has_autoincrement:  # the second `definition` is the parsed SQL
                counters[table.name] = max(_counter(live, table.name), _counter(self.source.query, table.name))
        return counters

    def _finish_tables(self, counters: dict[str, int]) -> None:
        """Check the row counts, raise the counters to these values, create the triggers, and check the foreign keys."""
        run = self.session.run
        self._check_rows()
        for name, least in counters.items():
            raised = run("UPDATE sqlite_sequence SET seq = max(seq, ?) WHERE name = ?", [least, name])
            if least and not raised.rows_affected:
                run("INSERT INTO sqlite_sequence (name, seq) VALUES (?, ?)", [name, least])
        self.make_all(self.source.triggers)
        self.session.progress("checking the foreign keys")
        self._check_references()


def _counter(query: Query, table: str) -> int:
    if SchemaReader(query).find("sqlite_sequence", "table") is None:
        return 0
    sql = "SELECT ifnull(max(CAST(seq AS INTEGER)), 0) FROM main.sqlite_sequence WHERE name = ? COLLATE NOCASE"
    return int(query(sql, [table])[0][0])
