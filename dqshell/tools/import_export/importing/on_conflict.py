r"""Write the SQL by which `import --on-conflict` updates or skips a record whose row exists already.

The SQL is a list of steps, which a temporary trigger runs for each record (see driver/bulk/merge.py). In outline, for a
file with the columns id and price, where `SELECT RAISE(IGNORE)` goes on to the next record:

    UPDATE products SET price = NEW.price WHERE id = NEW.id;       -- these two for each unique key
    SELECT RAISE(IGNORE) WHERE changes();
    INSERT INTO products (id, price) VALUES (NEW.id, NEW.price);

A key is used only if the file has all of its columns. These keys are tried in turn, and the first that finds a row
decides. If the record has another row's value for a second key, the update violates that key, and the record is a bad
one. So is a record with NULL in each key, which each run would add again. docs/reference/import.md has these rules.

Some fields can be read in two ways, such as \x41 as a text or a blob. The reading that the import did not choose is the
field's lookalike (see lookalikes.py). If the row's present value equals either reading, it stays. If not, the reading
is stored that has the type of the present value.

A "place" is always the position of a column in the file's records, counted from 0.

A record must find the row that it would collide with. So it is compared as the unique index does: with its
expressions, its collations, and the WHERE of a partial index. In outline:

    the key      CREATE UNIQUE INDEX by_mail ON users (lower(mail)) WHERE active
    its match    lower(mail) = lower(NEW.mail) AND active AND NEW.active
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import pairwise
from typing import NamedTuple

from ....driver.bulk.batch import DEFAULT
from ....driver.bulk.merge import Merge, incoming_lookalike, incoming_value
from ....errors import InterfaceError
from ....render.literals import identifier
from ....sqltext.definition import after_keyword, in_parentheses
from ....sqltext.quoting import fold, quoted, text_literal
from ....sqltext.schema import Index, SchemaObject, Table
from ....sqltext.tokens import tokens
from ....sqltext.tree import GROUP, TreeNode, items, read_tree, word_at, written
from ..lossy_values import named_columns
from .import_plan import ImportPlan
from .lookalikes import are_same, is_garbled_to
from .target_table import MAX_COLUMNS, TargetTable

_MAX_MERGED_COLUMNS = MAX_COLUMNS // 2  # each may need a second one for its lookalikes
_ABSENT = f"x'{DEFAULT.hex()}'"  # the value of a column that an object of JSON leaves out
_NEXT_RECORD = "SELECT RAISE(IGNORE)"
_IS_NUMBER = "IN ('integer', 'real')"


class _UniqueKey(NamedTuple):
    """A primary key, a UNIQUE constraint or a unique index.

    terms      the SQL of each of its columns or expressions, with the collation
    columns    the columns that a record needs for these
    condition  the WHERE of a partial index, or ""
    """

    terms: Sequence[tuple[str, str]]
    columns: Sequence[str]
    condition: str = ""

    def fixes(self, column: str) -> bool:
        """Whether a row found by this key has exactly the record's value in this column. With NOCASE, it may differ."""
        return (quoted(column), "BINARY") in self.terms


class _TableKeys:
    """The `keys` of a table, the primary one first. `objects` has the table and its indexes.

    Here, a record is a mapping from each column's name to the SQL for its value, such as NEW.mail. `read_tree` parses
    SQL into nodes. A node is a token, or a GROUP, which is a pair of parentheses with further nodes `inside`.
    """

    def __init__(self, table: Table, indexes: Sequence[Index], objects: Sequence[SchemaObject]) -> None:
        self._table = table
        self._columns = {fold(column.name): column.name for column in table.columns}
        self._definition = next(entry.definition for entry in objects if entry.kind == "table")
        # The SQL formula of each generated column.
        self._generated = {column.name: self._formula(column.name) for column in table.columns if column.is_generated}
        self.keys: list[_UniqueKey] = []
        if table.is_keyed_by_rowid:
            self.keys.append(_UniqueKey([(quoted(table.primary_key[0]), "BINARY")], table.primary_key))
        statements = {entry.name: entry.sql for entry in objects if entry.kind == "index"}
        for index in sorted(indexes, key=lambda index: index.origin != "pk"):
            # An index on a constant only limits the number of rows, and tells no record from another.
            if index.is_unique and (key := self._key_of(index, statements.get(index.name, ""))).columns:
                self.keys.append(key)

    def _formula(self, generated_column: str) -> str:
        words = in_parentheses(after_keyword("AS", self._definition.column(fold(generated_column))))
        return self._definition.sql[words[0].begin : words[-1].end]

    def _key_of(self, index: Index, sql: str) -> _UniqueKey:
        """The key of a unique index. In `index.columns`, an expression has the name None, so it is taken from `sql`."""
        expressions, condition = _parts_of_index(sql)
        terms = [
            (expressions[place] if name is None else quoted(name), collation.upper())
            for place, (name, collation) in enumerate(index.columns)
        ]
        return _UniqueKey(terms, self._inputs(",".join(term for term, _ in terms)), condition)

    def _inputs(self, expression: str) -> list[str]:
        """The columns that an expression depends on. A generated column is replaced by the columns of its formula."""
        inputs = []
        for name in self._columns_in(read_tree(expression)):
            inputs += self._inputs(self._generated[name]) if name in self._generated else [name]
        return list(dict.fromkeys(inputs))

    def _columns_in(self, nodes: Sequence[TreeNode]) -> list[str]:
        """Return the columns that parsed SQL mentions, but not functions or types that have the name of a column."""
        names = []
        for place, node in enumerate(nodes):
            is_function_or_table = word_at(nodes, place + 1) in (GROUP, ".")
            is_type_or_collation = word_at(nodes, place - 1) in ("AS", "COLLATE")
            is_literal = node.text[0] in "'0123456789"
            if node.text == GROUP:
                names += self._columns_in(node.inside)
            elif node.name in self._columns and not (is_function_or_table or is_type_or_collation or is_literal):
                names.append(self._columns[node.name])
        return list(dict.fromkeys(names))

    def match(self, key: _UniqueKey, *records: Mapping[str, str]) -> str:
        """The condition for the row that has the same key as a record, which has SQL for each writable column.

        With several records, each part of the key may be that of any of them.
        """
        conditions = []
        for term, collation in key.terms:
            values = list(dict.fromkeys(self.value_of(term, record) for record in records))
            if len(values) == 1:
                conditions.append(f"({term}) = {values[0]} COLLATE {quoted(collation)}")
            else:
                conditions.append(f"({term}) COLLATE {quoted(collation)} IN ({', '.join(values)})")
        if key.condition:  # both the row and the record must meet the condition of the partial index
            conditions += [f"({key.condition})", self.value_of(key.condition, records[0])]
        return " AND ".join(conditions)

    def value_of(self, expression: str, record: Mapping[str, str]) -> str:
        """The SQL that computes an expression from the columns of a record, instead of those of the table.

        For lower(mail), that is (SELECT lower(mail) FROM (SELECT NEW.mail AS mail) AS users), so the expression itself
        need not be rewritten.
        """
        columns = []
        for name in self._columns_in(read_tree(expression)):
            value = self.value_of(self._generated[name], record) if name in self._generated else record[name]
            if expression == quoted(name):
                return value
            if collation := after_keyword("COLLATE", self._definition.column(fold(name))):
                value += f" COLLATE {collation[0]}"
            columns.append(f"{value} AS {quoted(name)}")
        return f"(SELECT {expression} FROM (SELECT {', '.join(columns) or 'NULL'}) AS {quoted(self._table.name)})"


def _parts_of_index(sql: str) -> tuple[list[str], str]:
    """The expressions of a CREATE INDEX, and its condition. The index of a constraint has no such statement."""
    nodes = read_tree(sql)
    for place, node in enumerate(nodes):
        if node.text == GROUP:
            terms = [term[:-1] if term[-1].word in ("ASC", "DESC") else term for term in items(node.inside)]
            # After the parentheses comes the word WHERE, and then the condition.
            return [written(term) for term in terms], written(nodes[place + 2 :])
    return [], ""


def _same_id(column: str, value: str, key: _UniqueKey) -> str:
    """The SQL for the new value of a column of the primary key, in a row that `key` has found.

    If the record has NULL there, the old id stays. If it has another id, the step fails: the record then describes
    something else, which merely shares a value such as 'n/a' with the row, and must not replace it.
    """
    reason = text_literal(
        f"an existing row has the same value in {' and '.join(map(repr, key.columns))}, which must be unique. That row "
        f"cannot be updated, because its {column!r} differs from the one in the file"
    )
    old = quoted(column)
    return f"CASE WHEN {old} <> {value} THEN RAISE(ABORT, {reason}) ELSE ifnull({value}, {old}) END"


class Conflicts:
    """Makes the steps for one table. Raises InterfaceError if the table has no key.

    A key's `terms` are the SQL of its columns or expressions, each with its collation.

    `plan.form` describes the file, and decides what a missing value looks like. If the form `marks_empty_texts`, a
    missing value arrives as NULL, and differs from an empty text. Otherwise, the file may write both alike. An object
    of JSON may also leave a column out, which arrives as _ABSENT.
    """

    def __init__(self, target: TargetTable, plan: ImportPlan) -> None:
        self._target = target
        self._plan = plan
        self._columns: Sequence[str] = ()  # those of the file
        schema = target.schema
        table = None if target.session.is_missing() else schema.table(target.name)
        if table is None:
            raise InterfaceError(
                f"--on-conflict needs a table with a key, but there is no table {target.shown}",
                advice="Name an existing table with --table, or first create the table with a primary key or a "
                "unique column.",
            )
        objects = schema.objects(table=target.name)
        if not any(entry.is_stored_table for entry in objects):
            raise InterfaceError(f"--on-conflict needs a key, but {target.shown} is a view or a virtual table")
        self._table = table
        self._keys = _TableKeys(table, schema.indexes(target.name), objects)
        if not self._keys.keys:
            raise InterfaceError(
                f"--on-conflict needs a key, but {target.shown} has no primary key or unique column",
                advice="To say which column identifies a row, run this SQL first:\n"
                f"  CREATE UNIQUE INDEX {identifier(f'{target.name}_key')} ON {target.shown} (COLUMN);",
            )
        self._children = schema.foreign_keys_to(target.name)  # the foreign keys that refer to this table
        self._has_triggers = any(entry.kind == "trigger" for entry in objects)
        # Whether a trigger of the table may skip a record with RAISE(IGNORE).
        self.has_ignoring_trigger = any(("(", "IGNORE") in pairwise(tokens(entry.sql)) for entry in objects)
        # A table's own ON CONFLICT would delete rows, or hide bad records. But OR ABORT also overrules the statements
        # in its triggers, so it is used only where it is needed.
        is_lenient = any(
            entry.definition.conflict_actions & {"REPLACE", "IGNORE"} for entry in objects if entry.kind == "table"
        )
        self._or_abort = " OR ABORT" if is_lenient else ""

    def check_keys(self, keys: Sequence[str]) -> None:
        """Raise InterfaceError unless these keys of the first JSON objects include a key of the table."""
        if not self._covered_by(keys):
            raise self._no_key(
                "the first records of the file lack",
                "If later records have the key, you can instead list all columns with `--columns NAME,...`.",
            )

    def _covered_by(self, columns: Sequence[str]) -> list[_UniqueKey]:
        """Return the keys that need no other columns than these."""
        given = set(map(fold, columns))
        return [key for key in self._keys.keys if given.issuperset(map(fold, key.columns))]

    def _no_key(self, lacking: str = "the file lacks", advice: str = "") -> InterfaceError:
        keys = list(dict.fromkeys(named_columns(key.columns) for key in self._keys.keys))
        needed = f"the key {keys[0]}" if len(keys) == 1 else "a primary or unique key"
        return InterfaceError(
            f"{lacking} {needed} of the table {self._target.shown}, which --on-conflict needs, so nothing was imported",
            advice=f"In the file, add the {', or the '.join(keys)}. {advice}".rstrip(),
        )

    def merge(self, columns: Sequence[str]) -> Merge:
        """Prepare the session for records with these columns. Raises InterfaceError if they include no whole key.

        `may_try_insert` lets the driver try a plain INSERT first. That is right only if the INSERT either does the same
        as the steps, or fails without a trace. So it is ruled out for a table with triggers, and for JSON, where only
        the steps replace _ABSENT.
        """
        keys = self._covered_by(columns)
        if not keys:
            raise self._no_key()
        if len(columns) > _MAX_MERGED_COLUMNS:
            raise InterfaceError(
                f"--on-conflict takes at most {_MAX_MERGED_COLUMNS:,} columns, so nothing was imported",
                advice="Divide the columns among several files that each have the key. JSON also needs --columns.",
            )
        self._columns = columns
        updated = []
        if self._plan.updates:
            # A key `fixes` a column if the row that it finds has exactly the record's value there. A column that all
            # keys fix is never updated.
            updated = [quoted(name) for name in columns if not all(key.fixes(name) for key in keys)]
        self._target.query("PRAGMA temp_store=MEMORY")  # a temporary file would crash old servers
        may_try_insert = not (self._has_triggers or self._plan.form.is_json)
        needed = [] if self._is_rowid(keys[0]) else [columns.index(name) for key in keys for name in key.columns]
        return Merge(self._target.sql, list(map(quoted, columns)), updated, self._steps, may_try_insert, needed)

    def _is_rowid(self, key: _UniqueKey) -> bool:
        return self._table.is_keyed_by_rowid and key is self._keys.keys[0]

    def _steps(self, unused: Collection[int], ambiguous: Collection[int]) -> list[str]:
        """Return the statements of the trigger. For each record, they do this:

            for each key in turn
                fail if the record would overwrite a row only because both have an empty key
                for each condition by which the key finds a row (see `_matches`)
                    if there is such a row, update or skip it, and go on to the next record
            fail if the record has no key
            insert the record, because no key has found a row

        The driver calls this again whenever the records so far need other steps. Each argument is a set of places:

            unused     every record has left this column out, as objects of JSON can
            ambiguous  some field in this column has had a lookalike
        """
        columns = self._columns
        # By column, the SQL by which the trigger reads the record's value, and its lookalike (NULL if it has none).
        given = {name: incoming_value(place) for place, name in enumerate(columns) if place not in unused}
        lookalikes = {columns[place]: incoming_lookalike(place) for place in ambiguous}
        new_row = self._new_row(given)
        steps: list[str] = []
        keys = self._covered_by(list(given))
        for key in keys:
            changes = self._changes(key, given, lookalikes) if self._plan.updates else {}
            if changes and self._may_mistake_for_empty(key):
                steps.append(self._refusal_of_empty_key(key, keys, new_row, changes))
            for match in self._matches(key, given, lookalikes):
                steps += self._steps_for_existing_row(match, changes)
        steps += self._refusal_of_null_keys(given, new_row)
        names = ", ".join(map(quoted, columns))
        values = ", ".join(new_row[name] for name in columns)
        steps.append(f"INSERT{self._or_abort} INTO {self._target.sql} ({names}) VALUES ({values})")
        if self.has_ignoring_trigger:  # an ignored record must not count as new
            steps.append(f"{_NEXT_RECORD} WHERE NOT changes()")
        return steps

    def _refusal_of_null_keys(self, given: dict[str, str], record: dict[str, str]) -> Iterator[str]:
        """A step that fails if the record has NULL in each key. But an empty INTEGER PRIMARY KEY asks for a new row."""
        conditions = []
        columns: set[str] = set()
        for key in self._covered_by(self._columns):
            if not self._is_rowid(key):
                nulls = [f"{self._keys.value_of(term, record)} IS NULL" for term, _ in key.terms]
                conditions.append(f"({' OR '.join(nulls)})")
                columns.update(key.columns)
            elif key.columns[0] in given:
                conditions.append(f"{given[key.columns[0]]} IS {_ABSENT}")
        if columns:
            reason = f"the record's key ({named_columns(columns)}) is NULL, so no row can be found by it"
            yield f"SELECT RAISE(ABORT, {text_literal(reason)}) WHERE {' AND '.join(conditions)}"

    def _may_mistake_for_empty(self, key: _UniqueKey) -> bool:
        """Whether a record that lacks this key arrives with empty texts for it, and not with NULL.

        That happens in csv and tsv in two cases: the file writes a missing value like an empty text, or all columns of
        the key are NOT NULL (`required`), so that the import makes empty texts of their empty fields.

        It never happens for the rowid, which cannot be a text, and is the first key if a column stands for it. Nor does
        it happen if the fields have types. In JSON, for example, an empty text is a key like any other.
        """
        form = self._plan.form
        if not form.has_only_texts or self._is_rowid(key):
            return False
        required = {column.name for column in self._table.columns if column.is_not_null}
        return not form.marks_empty_texts or required.issuperset(key.columns)

    def _refusal_of_empty_key(
        self, key: _UniqueKey, keys: Sequence[_UniqueKey], record: dict[str, str], changes: dict[str, str]
    ) -> str:
        """A step that fails if a record would change a row that it finds only because both have '' in this key.

        The record is accepted if another of the `keys` is not empty in it, and finds the same row.
        """

        def is_empty(one: _UniqueKey) -> str:
            return " AND ".join(f"{record[name]} = ''" for name in one.columns)

        by_others = [f"{self._keys.match(one, record)} AND NOT ({is_empty(one)})" for one in keys if one is not key]
        conditions = [is_empty(key), self._keys.match(key, record), f"NOT {are_same(changes)}"]
        conditions += [f"({is_found}) IS NOT 1" for is_found in by_others]
        reason = (
            f"the record's key ({', '.join(key.columns)}) is empty, so the record would overwrite the row that has an "
            "empty key"
        )
        return f"SELECT RAISE(ABORT, {text_literal(reason)}) FROM {self._target.sql} WHERE {' AND '.join(conditions)}"

    def _matches(self, key: _UniqueKey, given: dict[str, str], lookalikes: dict[str, str]) -> Iterator[str]:
        """Yield the SQL conditions by which a key finds a row. `given` and `lookalikes` have SQL, by column.

        The first condition compares with the record's values, but with the field itself where that has become a number:
        2.50 finds the text '2.50' before the number 2.5. If a column of the key has lookalikes, a second condition
        accepts either reading. In outline, for the key `id`:

            id = NEW.id
            id IN (NEW.id, ifnull(the lookalike of NEW.id, NEW.id))

        An empty field finds no row by its lookalike '', because the record may simply lack its key.
        """
        new_row = self._new_row(given)
        is_given = ""  # an object of JSON finds no row by a key that it leaves out
        if self._plan.form.is_json:
            is_given = "".join(f" AND {given[name]} IS NOT {_ABSENT}" for name in key.columns)
        first, others = {}, {}  # two readings of each column of the key that has them
        for name in lookalikes.keys() & key.columns:
            value, other = given[name], f"ifnull(nullif({lookalikes[name]}, ''), {given[name]})"
            was_text = f"typeof({value}) {_IS_NUMBER} AND typeof({other}) = 'text'"
            first[name], others[name] = f"CASE WHEN {was_text} THEN {other} ELSE {value} END", other
        yield self._keys.match(key, new_row | first) + is_given
        if others:
            yield self._keys.match(key, new_row, new_row | others) + is_given

    def _new_row(self, given: dict[str, str]) -> dict[str, str]:
        """The value of each column if the record is inserted."""
        row = {column.name: "NULL" for column in self._table.writable_columns} | self._table.defaults
        return row | {name: self._unless_absent(value, row[name]) for name, value in given.items()}

    def _changes(self, key: _UniqueKey, given: dict[str, str], lookalikes: dict[str, str]) -> dict[str, str]:
        """The SQL for the new values of a row that this key has found, by column.

        The columns that the key `fixes` are left out, because the row has exactly the record's values there. Setting
        such a column, even to the same value, would make SQLite search for the rows that refer to it.
        """
        changes = {}
        for name, value in given.items():
            if key.fixes(name):
                continue
            changes[name] = self._new_value(name, value, lookalikes.get(name))
            if name in self._table.primary_key:
                changes[name] = _same_id(name, changes[name], key)
        return changes

    def _new_value(self, name: str, value: str, lookalike: str | None) -> str:
        """The SQL for the new value of a column in an existing row.

        The old value stays if the field is only what `export` has made of it: its lookalike, or a text that has lost a
        part (`is_garbled_to`). If the old value and the lookalike are both blobs, the lookalike is stored. The same
        holds if both are numbers, and the field was read as a text.
        """
        old = quoted(name)
        cases = f"WHEN {is_garbled_to(old, value, self._plan.form)} THEN {old}"
        if lookalike:
            cases += f" WHEN {old} IS NOT NULL AND {are_same({name: lookalike})} THEN {old}"
            cases += f" WHEN typeof({old}) = 'blob' AND typeof({lookalike}) = 'blob' THEN {lookalike}"
            are_numbers = f"typeof({old}) {_IS_NUMBER} AND typeof({lookalike}) {_IS_NUMBER}"
            cases += f" WHEN {are_numbers} AND typeof({value}) = 'text' THEN {lookalike}"
        return f"CASE {cases} ELSE {self._unless_absent(value, old)} END"

    def _unless_absent(self, value: str, otherwise: str) -> str:
        """The SQL for `value`, or for `otherwise` if an object of JSON has left the column out."""
        if not self._plan.form.is_json:
            return value
        return f"CASE {value} WHEN {_ABSENT} THEN {otherwise} ELSE {value} END"

    def _steps_for_existing_row(self, match: str, changes: dict[str, str]) -> Iterator[str]:
        """Steps that update the row which `match` finds, or skip it if there are no `changes`, and end the record."""
        table = self._target.sql
        if changes:
            yield from self._refusals_of_cascades(match, changes)
            assignments = ", ".join(f"{quoted(name)} = {value}" for name, value in changes.items())
            update = f"UPDATE{self._or_abort} {table} SET {assignments} WHERE {match}"
            if self._has_triggers:  # they would change something, such as a timestamp, for an unedited record
                update += f" AND NOT {are_same(changes)}"
            yield update
            yield f"{_NEXT_RECORD} WHERE changes()"
        if not changes or self._has_triggers:  # the row may exist although no UPDATE has changed it
            yield f"{_NEXT_RECORD} FROM {table} WHERE {match}"

    def _refusals_of_cascades(self, match: str, changes: dict[str, str]) -> Iterator[str]:
        """Steps that fail if the update would change other rows through ON UPDATE. SQLite checks other foreign keys."""
        table = self._target.sql
        for key in self._children:
            changed = [name for name in changes if fold(name) in map(fold, key.parent_columns)]
            if not changed or not key.fits_parent or key.on_update in ("NO ACTION", "RESTRICT"):
                continue
            differs = " OR ".join(f"{quoted(name)} IS NOT {changes[name]}" for name in changed)
            refers = " AND ".join(
                f"{table}.{quoted(parent)} = dqshell_child.{quoted(child)}"
                for parent, child in zip(key.parent_columns, key.columns, strict=True)
            )
            reason = (
                f"the record would change the column {' or '.join(map(repr, changed))}, to which a foreign key of the "
                f"table {key.table!r} refers"
            )
            yield f"""SELECT RAISE(ABORT, {text_literal(reason)}) FROM {table} WHERE {match} AND CASE WHEN {differs}
                THEN EXISTS (SELECT 1 FROM {quoted(key.table)} AS dqshell_child WHERE {refers}) END"""
