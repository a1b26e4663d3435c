"""Find out how virtual tables, such as full-text indexes, depend on ordinary tables. No foreign key shows that.

    CREATE TABLE pages(slug TEXT PRIMARY KEY, body);
    CREATE VIRTUAL TABLE search USING fts5(body, content=pages);

Here, `search` has the words of each row of `pages`, under its rowid. If `pages` gets other rows or other rowids while
`search` stays as it is, a search finds the wrong row. The same holds for a virtual table that triggers keep up to date.
`restore --table` and `.dump` copy rows, so they must know these dependencies.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise

from .quoting import fold, folded_name
from .schema import ROWID_NAMES, SchemaObject
from .statement import Statement
from .statement_target import tables_read
from .tokens import tokens
from .triggers import Trigger

# A virtual table keeps its data in ordinary "shadow" tables, whose names are its own and one of its module's suffixes.
_SHADOW_SUFFIXES = {
    **dict.fromkeys(("fts3", "fts4"), ("content", "docsize", "segdir", "segments", "stat")),
    "fts5": ("config", "content", "data", "docsize", "idx"),
    **dict.fromkeys(("geopoly", "rtree", "rtree_i32"), ("node", "parent", "rowid")),
}


def module_of(table: SchemaObject) -> str:
    """The folded name after USING."""
    return next(folded_name(module) for word, module in pairwise(tokens(table.sql)) if word == "USING")


def shadow_names(table: SchemaObject) -> set[str]:
    """The folded names that the shadow tables of a virtual table may have; none if it stores nothing."""
    names = {f"{fold(table.name)}_{suffix}" for suffix in _SHADOW_SUFFIXES.get(module_of(table), ())}
    return names if option(table, "content") is None else names - {f"{fold(table.name)}_content"}


def feeding_steps(table: SchemaObject, triggers: Iterable[SchemaObject]) -> list[Statement]:
    """The statements by which these triggers add rows to a virtual table when their own tables get rows."""
    on_insert = [trigger for trigger in (Trigger(item.sql) for item in triggers) if trigger.event == "INSERT"]
    steps = [step for trigger in on_insert for step in trigger.steps if step.verb in ("INSERT", "REPLACE")]
    return [step for step in steps if step.target and fold(step.target.name) == fold(table.name)]


def with_content_from(table: str, schema: Sequence[SchemaObject]) -> set[str]:
    """The names of the virtual tables whose option `content` is this table, or a view of it."""
    views = {fold(item.name): _names_read(item.sql) for item in schema if item.kind == "view"}
    sources = [fold(table)]
    for source in sources:  # which grows meanwhile
        sources += [view for view, read in views.items() if source in read and view not in sources]
    return {item.name for item in schema if item.is_virtual and option(item, "content") in sources}


def option(table: SchemaObject, name: str) -> str | None:
    """The folded value of an option of a virtual table."""
    for part in table.definition.parts:
        if len(part) > 2 and folded_name(part[0]) == name and part[1] == "=":
            return folded_name(part[2])
    return None


def _names_read(sql: str) -> set[str]:
    return {name for _, name in tables_read(tokens(sql))}


def written_by(objects: Sequence[SchemaObject], schema: Sequence[SchemaObject]) -> set[str]:
    """The names of the virtual tables to which the triggers among `objects` write."""
    written = trigger_targets(objects)
    return {item.name for item in schema if item.is_virtual and fold(item.name) in written}


def trigger_targets(objects: Sequence[SchemaObject]) -> set[str]:
    """The folded names of all tables and views to which the triggers among `objects` write."""
    steps = [step for item in objects if item.kind == "trigger" for step in Trigger(item.sql).steps]
    return {fold(step.target.name) for step in steps if step.target}


def tables_with_indexed_rowids(schema: Sequence[SchemaObject]) -> set[str]:
    """The folded names of the tables whose rowids a virtual table may have stored.

    If a query joins several tables and names the rowid of one, all of them count.
    """
    views = {fold(item.name): item.sql for item in schema if item.kind == "view"}
    sources = set(_sources(schema))
    waiting = list(sources)
    while waiting:
        name, _ = waiting.pop()
        if name in views:
            further = set(_read_by(views[name])) - sources
            sources |= further
            waiting += further
    return {name for name, by_rowid in sources if by_rowid}


def _sources(schema: Sequence[SchemaObject]) -> Iterator[tuple[str, bool]]:
    """The tables and views from which virtual tables get their rows, and whether they get the rowids, too."""
    virtual = {fold(item.name): item for item in schema if item.is_virtual}
    for table in virtual.values():
        if content := option(table, "content"):
            yield content, (option(table, "content_rowid") or "rowid") in ROWID_NAMES
    for trigger in (item for item in schema if item.kind == "trigger"):
        for step in Trigger(trigger.sql).steps:
            if step.target and fold(step.target.name) in virtual:
                yield fold(trigger.table), _has_rowid_of_changed_row(list(tokens(step.sql)))
                yield from _read_by(step.sql)


def _has_rowid_of_changed_row(words: Sequence[str]) -> bool:
    """Whether these tokens of a trigger's statement use the rowid of the row that has fired it."""
    return not _rowid_owners(words).isdisjoint(("new", "old")) or "last_insert_rowid" in map(folded_name, words)


def _read_by(sql: str) -> list[tuple[str, bool]]:
    """The tables and views that a statement reads, and whether one of its queries names a rowid."""
    words = list(tokens(sql))
    # Before the query, as in INSERT INTO search(rowid, body) SELECT ..., the rowid is that of the target.
    query = words[words.index("SELECT") :] if "SELECT" in words else []
    by_rowid = bool(_rowid_owners(query) - {"new", "old"})
    return [(name, by_rowid) for name in _names_read(sql)]


def _rowid_owners(words: Sequence[str]) -> set[str]:
    """For each rowid among these tokens, the folded name before its dot; "" if it has none."""
    return {
        folded_name(words[place - 2]) if words[place - 1] == "." else ""
        for place, word in enumerate(words)
        if folded_name(word) in ROWID_NAMES and not word.startswith("'")
    }
