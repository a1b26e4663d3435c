r"""Write the SQL by which `import --on-conflict` updates or skips a record whose row exists already.

The SQL is a list of steps, which a temporary trigger runs for each record (see driver/bulk/merge.py). In outline, for a
file with the columns id and price, where `SELECT RAISE(IGNORE)` goes on to the next record:

    UPDATE products SET price = NEW.price WHERE id = NEW.id;       -- these two for each unique key
    SELECT RAISE(IGNORE) WHERE changes();
    INSERT INTO products (id, price) VALUES (NEW.id, NEW.price);

A key is used only if the file has all of its columns. These keys are tried in turn, and the first that finds a row
decides. If the record has another row's value for a second key, the update violates that key, and the record is a bad
one. docs/guides/data.md has these rules for users.

Some fields can be read in two ways, such as \x41 as a text or a blob. The reading that the import did not choose is the
field's lookalike (see lookalikes.py). If the row's present value equals either reading, it stays. If not, the reading
is stored that has the type of the present value.

A "surprise" is a field that is stored as something else than it looks like, such as \x41 as a text. Only the trigger
knows which fields it stores. So a step reports each surprise by writing a word into a temporary table, which is called
a "note". The word "blob2" says that a field at position 2 looked like a blob, but was stored otherwise. The driver
collects these words, and run.py warns of them.

A "place" is always the position of a column in the file's records, counted from 0.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from functools import partial
from itertools import islice, pairwise

from ....driver.bulk.batch import DEFAULT
from ....driver.bulk.merge import Merge, incoming_lookalike, incoming_value, note
from ....errors import DataError, InterfaceError
from ....render.literals import identifier
from ....sqltext.chains import joined
from ....sqltext.quoting import fold, quoted, text_literal
from ....sqltext.schema import SchemaReader
from ....sqltext.tokens import tokens
from .json_records import parse
from .keys import TableKeys, UniqueKey
from .lookalikes import are_same, is_garbled_to, is_number_text
from .plan import ImportPlan
from .records import Record, Records
from .table import MAX_COLUMNS, TargetTable, ask, named_columns

_SAMPLE_OBJECTS = 1000  # of JSON, among which one must have a key
_MAX_MERGED_COLUMNS = MAX_COLUMNS // 2  # each may need a second one for its lookalikes
_ABSENT = f"x'{DEFAULT.hex()}'"  # the value of a column that an object of JSON leaves out
_NEXT_RECORD = "SELECT RAISE(IGNORE)"
_IS_NUMBER = "IN ('integer', 'real')"

# The words that the steps write as notes. _KEYLESS says that a record was inserted with NULL in each of its keys.
_KEYLESS = "keyless"
# These say what a surprising field looked like, and are followed by its place, as in "blob2".
BLOB, EMPTY, NUMBER = "blob", "empty", "number"


def _same_id(column: str, value: str, key: UniqueKey) -> str:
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


def _words(conditions: dict[str, str]) -> str:
    """The SQL for a text that lists the words whose SQL conditions hold, as in 'blob2 empty3 '.

    One expression serves for all words, because a step for each would compile slowly.
    """
    return joined(" || ", [f"CASE WHEN {when} THEN '{word} ' ELSE '' END" for word, when in conditions.items()])


def _lacks_each(keys: Sequence[UniqueKey], is_missing: Callable[[str], str]) -> str:
    """The SQL condition that every key lacks a value. `is_missing` makes that condition for one term of a key."""
    return " AND ".join(f"({' OR '.join(is_missing(term) for term, _ in key.terms)})" for key in keys)


class Conflicts:
    """Makes the steps for one table, and tells what they have noted. Raises InterfaceError if the table has no key.

    A key's `terms` are the SQL of its columns or expressions, each with its collation. A row is "keyless" if every key
    lacks a value in some term, so that no record can find the row.

    `plan.form` describes the file, and decides what a missing value looks like. If the form `marks_empty_texts`, a
    missing value arrives as NULL, and differs from an empty text. Otherwise, the file may write both alike. An object
    of JSON may also leave a column out, which arrives as _ABSENT.
    """

    def __init__(self, target: TargetTable, plan: ImportPlan) -> None:
        self._target = target
        self._plan = plan
        self._columns: Sequence[str] = ()  # those of the file
        self._notes: set[str] = set()  # the driver adds the words that the steps have noted
        self._number_places: Collection[int] = ()  # the columns without a type in which the table has numbers
        self._has_keyless_rows = False  # the table had such rows before the import
        self.key_columns: list[str] = []  # those of the file's columns by which a record finds its row
        schema = SchemaReader(partial(ask, target.session))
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
        self._keys = TableKeys(table, schema.indexes(target.name), objects)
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

    def check_objects(self, already_read: list[Record], records: Records) -> list[Record]:
        """Read JSON up to the first record with a key, and return all that were read. Raises InterfaceError."""
        sample = list(already_read)
        if any(map(self._has_key, sample)):
            return sample
        for record in islice(records, _SAMPLE_OBJECTS):
            sample.append(record)
            if self._has_key(record):
                return sample
        if sample:
            raise self._no_key(
                "the first records of the file lack",
                "If later records have the key, you can instead list all columns with `--columns NAME,...`.",
            )
        return sample

    def _has_key(self, record: Record) -> bool:
        """Whether a JSON object has all columns of some key. An array or a malformed record passes, too."""
        try:
            value = parse(record[1]) if isinstance(record[1], str) else record[1]
        except DataError:  # the import says what is wrong with it
            return True
        return not isinstance(value, dict) or bool(self._covered_by(list(value)))

    def _covered_by(self, columns: Sequence[str]) -> list[UniqueKey]:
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

    def merge(self, columns: Sequence[str], number_places: Collection[int]) -> Merge:
        """Prepare the session for records with these columns. Raises InterfaceError if they include no whole key.

        `number_places` are the columns without a type in which the table has numbers. A number that is stored there as
        a text is a surprise.

        `may_try_insert` lets the driver try a plain INSERT first. That is right only if the INSERT either does the same
        as the steps, or fails without a trace. So it is ruled out for a table with triggers. It is also ruled out for
        JSON, where only the steps replace _ABSENT, and if notes about numbers or keyless rows may be needed.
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
        self._number_places = number_places
        self.key_columns = [name for name in columns if any(name in key.columns for key in keys)]
        self._has_keyless_rows = self._finds_keyless_row(keys)
        updated = []
        if self._plan.updates:
            # A key `fixes` a column if the row that it finds has exactly the record's value there. A column that all
            # keys fix is never updated.
            updated = [quoted(name) for name in columns if not all(key.fixes(name) for key in keys)]
        ask(self._target.session, "PRAGMA temp_store=MEMORY")  # a temporary file would crash old servers
        may_try_insert = not (self._has_triggers or self._plan.form.is_json or number_places or self._has_keyless_rows)
        return Merge(self._target.sql, list(map(quoted, columns)), updated, self._steps, self._notes, may_try_insert)

    def _may_be_null(self, key: UniqueKey) -> bool:
        """Whether a row can have NULL in some term of this key. An expression always counts as possibly NULL."""
        never_null = set(self._target.required)
        if self._table.is_keyed_by_rowid:
            never_null.update(self._table.primary_key)
        return not set(map(quoted, never_null)).issuperset(term for term, _ in key.terms)

    def _finds_keyless_row(self, keys: Sequence[UniqueKey]) -> bool:
        """Whether the table has a row that these keys cannot find, so that its record would add it again.

        If one of the keys is never NULL, it finds every row, and the answer is no. JSON is an exception: a record may
        leave out such a key, so only the keys that may be NULL are considered.
        """
        if self._plan.form.is_json:
            keys = list(filter(self._may_be_null, keys))
        if not keys or not all(map(self._may_be_null, keys)):
            return False
        empty = "NULL" if self._plan.form.marks_empty_texts else "''"
        is_keyless = _lacks_each(keys, lambda term: f"({term}) IS NULL OR ({term}) = {empty}")
        return bool(ask(self._target.session, f"SELECT 1 FROM {self._target.sql} WHERE {is_keyless} LIMIT 1"))

    def stored_instead_of(self, kind: str) -> set[str]:
        """The columns in which a field looked like this kind (BLOB, EMPTY or NUMBER), but was stored otherwise."""
        return {name for place, name in enumerate(self._columns) if f"{kind}{place}" in self._notes}

    @property
    def has_added_keyless_rows(self) -> bool:
        """Whether a record with NULL in its key was inserted into a table that had such a row before."""
        return _KEYLESS in self._notes

    def _steps(self, unused: Collection[int], ambiguous: Collection[int], odd: Collection[int]) -> list[str]:
        """Return the statements of the trigger. For each record, they do this:

            for each key in turn
                fail if the record would overwrite a row only because both have an empty key
                for each condition by which the key finds a row (see `_matches`)
                    note the surprises that an update of that row would store
                    if there is such a row, update or skip it, and go on to the next record
            insert the record, because no key has found a row
            note the surprises of the new row, and whether it is keyless

        The driver calls this again whenever the records so far need other steps. Each argument is a set of places:

            unused     every record has left this column out, as objects of JSON can
            ambiguous  some field in this column has had a lookalike
            odd        some field in this column has had a lookalike that is a blob or an empty text
        """
        columns = self._columns
        # By column, the SQL by which the trigger reads the record's value, and its lookalike (NULL if it has none).
        given = {name: incoming_value(place) for place, name in enumerate(columns) if place not in unused}
        lookalikes = {columns[place]: incoming_lookalike(place) for place in ambiguous}
        new_row = self._new_row(given)
        surprises = self._surprises(odd)
        # The columns in which an empty field may mean either a missing value or an empty text.
        may_be_missing = [] if self._plan.form.marks_empty_texts else [columns[place] for place in odd]
        steps: list[str] = []
        keys = self._covered_by(list(given))
        for key in keys:
            changes = self._changes(key, given, lookalikes) if self._plan.updates else {}
            if changes and self._may_mistake_for_empty(key):
                steps.append(self._refusal_of_empty_key(key, keys, new_row, changes))
            for match in self._matches(key, given, lookalikes, may_be_missing):
                steps += self._notes_of_update(match, changes, surprises)
                steps += self._steps_for_existing_row(match, changes)
        notes = {word: when for word, _, when in surprises}
        if self._has_keyless_rows and keys and all(map(self._may_be_null, keys)):
            notes[_KEYLESS] = _lacks_each(keys, lambda term: f"{self._keys.value_of(term, new_row)} IS NULL")
        names = ", ".join(map(quoted, columns))
        values = ", ".join(new_row[name] for name in columns)
        steps.append(f"INSERT{self._or_abort} INTO {self._target.sql} ({names}) VALUES ({values})")
        if self.has_ignoring_trigger:
            steps.append(f"{_NEXT_RECORD} WHERE NOT changes()")  # an ignored record gets no notes
        return [*steps, note(_words(notes))] if notes else steps

    def _may_mistake_for_empty(self, key: UniqueKey) -> bool:
        """Whether a record that lacks this key arrives with empty texts for it, and not with NULL.

        That happens in csv and tsv in two cases: the file writes a missing value like an empty text, or all columns of
        the key are NOT NULL (`required`), so that the import makes empty texts of their empty fields.

        It never happens for the rowid, which cannot be a text, and is the first key if a column stands for it. Nor does
        it happen if the fields have types. In JSON, for example, an empty text is a key like any other.
        """
        form = self._plan.form
        if not form.has_only_texts or (self._table.is_keyed_by_rowid and key is self._keys.keys[0]):
            return False
        return not form.marks_empty_texts or set(key.columns).issubset(self._target.required)

    def _refusal_of_empty_key(
        self, key: UniqueKey, keys: Sequence[UniqueKey], record: dict[str, str], changes: dict[str, str]
    ) -> str:
        """A step that fails if a record would change a row that it finds only because both have '' in this key.

        The record is accepted if another of the `keys` is not empty in it, and finds the same row.
        """

        def is_empty(one: UniqueKey) -> str:
            return " AND ".join(f"{record[name]} = ''" for name in one.columns)

        by_others = [f"{self._keys.match(one, record)} AND NOT ({is_empty(one)})" for one in keys if one is not key]
        conditions = [is_empty(key), self._keys.match(key, record), f"NOT {are_same(changes)}"]
        conditions += [f"({is_found}) IS NOT 1" for is_found in by_others]
        reason = (
            f"the record's key ({', '.join(key.columns)}) is empty, so the record would overwrite the row that has an "
            "empty key"
        )
        return f"SELECT RAISE(ABORT, {text_literal(reason)}) FROM {self._target.sql} WHERE {' AND '.join(conditions)}"

    def _surprises(self, odd: Collection[int]) -> list[tuple[str, int, str]]:
        """Return each possible surprise: the word to note, the place of its field, and the SQL condition for it.

        `odd` has the places at which a lookalike has been a blob or an empty text.
        """
        looks = [(BLOB, place, f"typeof({incoming_lookalike(place)}) = 'blob'") for place in odd]
        looks += [(EMPTY, place, f"{incoming_lookalike(place)} = ''") for place in odd]
        looks += [(NUMBER, place, is_number_text(incoming_value(place))) for place in self._number_places]
        return [(f"{kind}{place}", place, when) for kind, place, when in looks]

    def _notes_of_update(
        self, match: str, changes: dict[str, str], surprises: Sequence[tuple[str, int, str]]
    ) -> Iterator[str]:
        """A step that notes the surprises of an update.

        A column counts only if it changes, and gets the field's own value rather than its lookalike.
        """
        notes = {}
        for word, place, when in surprises:
            name, value = self._columns[place], incoming_value(place)
            if name in changes:
                notes[word] = f"{when} AND NOT {are_same({name: value})} AND {changes[name]} IS {value}"
        if notes:
            yield note(_words(notes), f"FROM {self._target.sql} WHERE {match}")

    def _matches(
        self, key: UniqueKey, given: dict[str, str], lookalikes: dict[str, str], may_be_missing: Collection[str]
    ) -> Iterator[str]:
        """Yield the SQL conditions by which a key finds a row. `given` and `lookalikes` have SQL, by column.

        The first condition compares with the record's values. If a column of the key has lookalikes, a second condition
        accepts either reading. In outline, for the key `id`:

            id = NEW.id
            id IN (NEW.id, ifnull(the lookalike of NEW.id, NEW.id))

        In the columns `may_be_missing`, an empty field arrives as NULL with the lookalike ''. Such a record may simply
        lack its key. So it finds the row with the key '' only if it would change nothing in that row.
        """
        new_row = self._new_row(given)
        is_given = ""  # an object of JSON finds no row by a key that it leaves out
        if self._plan.form.is_json:
            is_given = "".join(f" AND {given[name]} IS NOT {_ABSENT}" for name in key.columns)
        yield self._keys.match(key, new_row) + is_given
        # `others` has the second reading of each column of the key that has one.
        if others := {name: f"ifnull({lookalikes[name]}, {given[name]})" for name in key.columns if name in lookalikes}:
            match = self._keys.match(key, new_row, new_row | others) + is_given
            # `filled` has the conditions that the fields of the key were not empty.
            if filled := [f"{lookalikes[name]} IS NOT ''" for name in others if name in may_be_missing]:
                values = {name: self._new_value(name, given[name], lookalikes.get(name)) for name in given}
                match += f" AND ({' AND '.join(filled)} OR {are_same(values)})"
            yield match

    def _new_row(self, given: dict[str, str]) -> dict[str, str]:
        """The value of each column if the record is inserted."""
        row = {column.name: "NULL" for column in self._table.writable_columns} | self._table.defaults
        return row | {name: self._unless_absent(value, row[name]) for name, value in given.items()}

    def _changes(self, key: UniqueKey, given: dict[str, str], lookalikes: dict[str, str]) -> dict[str, str]:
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
