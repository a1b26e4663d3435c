r"""Describe a table or view for people, as `\d` does: columns, indexes, constraints, triggers and references.

`relations` finds the objects that the user has named. A `Description` collects the rows and the sections that
commands/prompt/psql.py prints for a table or view. SQLite's PRAGMAs do not show everything, so CHECK constraints,
collations and the expressions of generated columns are taken from the tokens of the CREATE statement.
"""

from collections.abc import Iterable, Iterator, Sequence
from fnmatch import fnmatchcase

from ..driver import Session
from ..errors import DatabaseError, ProgrammingError
from ..render.literals import identifier
from ..sqltext.definition import Definition, after_keyword, in_parentheses
from ..sqltext.quoting import fold
from ..sqltext.schema import MAIN_AND_TEMP, Column, ForeignKey, Index, SchemaObject, Table
from ..sqltext.statement_target import target_of
from ..sqltext.tokens import Token, read_tokens
from ..sqltext.triggers import VERBS_OF_STEPS
from ..wording import did_you_mean, similar
from .listings import schema_of

COLUMNS = ("column", "type", "nullable", "default")


def definition_of(session: Session, relation: SchemaObject) -> str:
    """The CREATE statement of an index or a trigger, or the constraint for which SQLite has made the index."""
    if relation.sql:
        return relation.sql
    for index in schema_of(session, relation.schema).indexes(relation.table):
        if index.name == relation.name:
            constraint = "PRIMARY KEY" if index.origin == "pk" else "UNIQUE"
            return f"{constraint} {_name_list(str(name) for name, _ in index.columns)}"
    return ""  # another client has just dropped it


def relations(session: Session, pattern: str) -> list[SchemaObject]:
    """The tables and views with this name, or whose names match it, if it contains `*` or `?`.

    If no table or view fits, return the indexes and triggers that do. If nothing fits, raise ProgrammingError, whose
    advice suggests a similar name.
    """
    where = MAIN_AND_TEMP if session.temporary.are_there else "main"  # listing temp would open that database
    known = sorted(schema_of(session, where).objects(), key=lambda entry: (entry.name, entry.schema))
    known.append(SchemaObject("table", "sqlite_schema", "sqlite_schema", 1, ""))  # it does not list itself
    if set("*?") & set(pattern):
        # A bracket stands for itself here, but fnmatch would take it for the beginning of a set.
        wildcards = fold(pattern).replace("[", "[[]")
        # Objects without SQL, which are sqlite_schema and the indexes of constraints, are found only by their names.
        matches = [entry for entry in known if entry.sql and fnmatchcase(fold(entry.name), wildcards)]
    else:
        matches = [entry for entry in known if fold(entry.name) == fold(pattern)]
    if matches:
        tables = [entry for entry in matches if entry.kind in ("table", "view")]
        return tables or matches
    names = {fold(entry.name): entry.name for entry in known}
    near = [names[name] for name in similar(fold(pattern), names)]
    raise ProgrammingError(f"no such table: {pattern}", advice=did_you_mean(near) or None)


class Description:
    """The description of one table or view, as read from the server.

    A `Definition` splits a CREATE TABLE into tokens. Its `parts` are the columns and constraints between the
    parentheses, and its `options` the words after them, such as STRICT.
    """

    def __init__(self, session: Session, relation: SchemaObject) -> None:
        schema = schema_of(session, relation.schema)
        is_ordinary = relation.kind == "table" and not relation.is_virtual
        # A table is described part by part. Anything else is shown as it was written.
        if is_ordinary:
            definition, verbatim = Definition(relation.sql), []
        else:
            definition, verbatim = Definition(""), relation.sql.splitlines()
        broken = []
        try:
            table = schema.table(relation.name)
        except DatabaseError as error:
            if is_ordinary or not error.survives:  # `survives` is False if the connection is lost
                raise
            table = None
            broken.append(error.message)  # a view of something that does not exist
        belongings = sorted(schema.objects("index", "trigger", table=relation.name), key=lambda entry: entry.name)
        # SQLite lists a table's foreign keys with the last one first, so reverse them.
        own_keys = schema.foreign_keys(relation.name)[::-1]
        referring = schema.foreign_keys_to(relation.name)[::-1]
        referring.sort(key=lambda key: key.table)
        # A row with the fields of COLUMNS for each column.
        self.columns = [_column_row(table, column, definition) for column in table.columns] if table else []
        facts = {
            "Broken": broken,
            "Indexes": list(_index_lines(table, schema.indexes(relation.name), belongings)),
            "Check constraints": [check for part in definition.parts for check in _check_lines(part)],
            "Foreign keys": [_foreign_key_line(key) for key in own_keys],
            "Referenced by": [f"{identifier(key.table)} {_foreign_key_line(key)}" for key in referring],
            "Triggers": [_trigger_head(entry.sql) for entry in belongings if entry.kind == "trigger"],
            "Options": _text(definition.options).splitlines(),
            "Definition": verbatim,
        }
        # The sections below the columns: their lines by their titles.
        self.facts = {title: lines for title, lines in facts.items() if lines}


def _column_row(table: Table, column: Column, definition: Definition) -> tuple[str, str, str, str]:
    words = definition.column(fold(column.name))
    declared = column.type
    if collation := after_keyword("COLLATE", words):
        declared = f"{declared} COLLATE {collation[0]}".lstrip()
    default = column.default or ""
    if expression := after_keyword("AS", words):
        default = f"generated as {_text(in_parentheses(expression))}"
    is_rowid = table.is_keyed_by_rowid and column.key_position  # never NULL, which becomes the next free number
    nullable = "not null" if column.is_not_null or is_rowid else ""
    return column.name, declared, nullable, default


def _index_lines(table: Table | None, indexes: Sequence[Index], objects: Sequence[SchemaObject]) -> Iterator[str]:
    if table is not None and table.primary_key:
        yield f"PRIMARY KEY {_name_list(table.primary_key)}"
    statements = {entry.name: entry.sql for entry in objects if entry.kind == "index"}
    for index in indexes:
        if sql := statements.get(index.name):  # unlike the PRAGMAs, its SQL shows expressions and WHERE
            words = read_tokens(sql)
            indexed = _text(words[words.index(Token("(")) :])
            unique = "UNIQUE " if index.is_unique else ""
            yield f"{identifier(index.name)} {unique}{indexed}"
        elif index.origin == "u":  # made by a UNIQUE constraint
            yield f"UNIQUE {_name_list(str(name) for name, _ in index.columns)}"


def _foreign_key_line(key: ForeignKey) -> str:
    text = f"FOREIGN KEY {_name_list(key.columns)} REFERENCES {identifier(key.parent)}"
    if not key.is_implicit:
        text += _name_list(key.parent_columns)
    for event, action in ("UPDATE", key.on_update), ("DELETE", key.on_delete):
        if action != "NO ACTION":
            text += f" ON {event} {action}"
    return text


def _trigger_head(sql: str) -> str:
    """A trigger from its name up to its statements."""
    target = target_of(sql, "CREATE")
    assert target is not None  # SQLite has parsed it
    words = read_tokens(sql[target.begin :])
    for place in range(1, len(words) - 1):
        # BEGIN is no reserved word, so a column may have that name. The keyword is followed by a verb.
        if words[place].upper() == "BEGIN" and words[place + 1].upper() in VERBS_OF_STEPS:
            return _text(words[:place])
    return _text(words)


def _check_lines(part: Sequence[Token]) -> Iterator[str]:
    """A line for each CHECK in the tokens of one column or table constraint, with its name if it has one."""
    for place, word in enumerate(part):
        if word.upper() != "CHECK":
            continue
        check = f"CHECK {_text(in_parentheses(part[place + 1 :]))}"
        if place > 1 and part[place - 2].upper() == "CONSTRAINT":  # CONSTRAINT name CHECK (...)
            check = f"{part[place - 1]} {check}"
        yield check


def _text(words: Iterable[Token]) -> str:
    """Write tokens on one line, without comments. A token `is_apart` if a blank or a comment stood before it."""
    return "".join(f" {token}" if token.is_apart else token for token in words).strip()


def _name_list(names: Iterable[str]) -> str:
    return f"({', '.join(map(identifier, names))})"
