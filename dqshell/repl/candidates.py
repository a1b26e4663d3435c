"""Find and rank completions for SQL at the cursor. Independent of any terminal.

The words before the cursor decide what is offered (context.py): tables after FROM, columns after `alias.`, and so on.
Each offer has a *rank*, and lower ranks come first. A name ranks best if it begins with the typed text, next if the
text follows an underscore in it, and last if the text is elsewhere in it. So `SELECT * FROM us` offers users,
group_users and abusers in this order, and then the keyword USING. The numbers that are passed as `rank` below only fix
the order of the kinds of offers. completer.py passes the result to prompt_toolkit.

`context.before` has the earlier words and signs of the statement, in capitals. A "relation" is a table or a view, and a
"source" is a relation or subquery that the statement names, with its alias and its columns.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from heapq import nsmallest
from itertools import pairwise
from typing import NamedTuple

from ..render.literals import identifier
from ..sqltext.quoting import quoted
from .catalog import Names, SchemaNames, matching
from .context import CursorContext, FromItem, expects_relation
from .keywords import COLLATIONS, FUNCTIONS, KEYWORDS, PRAGMAS, TABLE_FUNCTIONS, VERBS, followers

_MAX_CANDIDATES = 200
# Added to the rank of a name if the typed text follows an underscore in it, or stands anywhere else inside.
_PART_MATCH_PENALTY = 100
_INNER_MATCH_PENALTY = 200
_OF_INDEXES = (["INDEX_INFO", "("], ["INDEX_XINFO", "("])  # after PRAGMA


class Candidate(NamedTuple):
    """A completion for the word at the cursor."""

    text: str  # replaces the input from `begin` to the cursor
    kind: str  # what it is, such as "table" or "keyword"
    begin: int


def candidates(text: str, cursor: int, catalog: SchemaNames, requested: bool = True) -> list[Candidate]:
    """The completions for SQL, best first.

    `requested` means that the user has pressed Tab. Without that, and before the first letter of a word, there are
    offers only where few things can follow, as after FROM.
    """
    context = CursorContext(text, cursor)
    if context.quiet:  # the cursor is in a string, a comment or a number
        return []
    offers = _Offers(context.word, requested)
    if context.qualifier:
        _offer_qualified(offers, context, catalog)
    else:
        _offer_by_position(offers, context, catalog)
    return [Candidate(text, kind, context.begin) for text, kind in offers.best()]


class _Offers:
    """A collection of candidates, ranked by how well they match.

    A name may have the typed text at its beginning, at the beginning of a part, or anywhere.
    """

    def __init__(self, word: str, requested: bool) -> None:
        self._is_quoted = word.startswith(('"', "`", "["))
        self.typed = word.lower()
        if self._is_quoted:
            self.typed = self.typed[1:]
        # Whether the user has typed a letter or pressed Tab. Otherwise, names are offered only where few can follow,
        # and keywords are not offered at all.
        self.wanted = bool(self.typed) or requested
        self._capitals = not word or not word[-1].islower()
        self._ranked: dict[str, tuple[int, int, int, str]] = {}  # by text: rank, place in its list, arrival, kind

    def words(self, words: Iterable[str], rank: int, kind: str = "keyword", end: str = "") -> None:
        """Add the keywords or other fixed words that begin with the typed text. `end` is inserted after each."""
        if self._is_quoted or not self.wanted:
            return
        if kind == "keyword" and not self._capitals:  # follow the user's style
            words = map(str.lower, words)
        for place, word in enumerate(words):
            if word.lower().startswith(self.typed):
                self._add(word, rank, place, kind, end)

    def names(self, names: Iterable[str], rank: int, kind: str) -> None:
        self._add_names(((name.lower(), name) for name in names), rank, kind)

    def first_that_fits(self, spellings: Iterable[str], rank: int, kind: str) -> None:
        """Add the first of these pieces of SQL that begins with the typed text."""
        for text in spellings:
            if text.lower().removeprefix('"').startswith(self.typed):
                self._add(text, rank, 0, kind)
                return

    def sorted_names(self, names: Names, rank: int, kind: str, *, inside: bool = True) -> None:
        """Add the names in a sorted list, which may be long, that begin with the typed text.

        With `inside`, and if there is room for more candidates, also add the names that contain the text elsewhere.
        """
        by_prefix = matching(names, self.typed)[:_MAX_CANDIDATES]
        self._add_names(by_prefix, rank, kind)
        if inside and self.typed and len(by_prefix) < _MAX_CANDIDATES:
            self._add_names(names, rank, kind)

    def _add_names(self, names: Iterable[tuple[str, str]], rank: int, kind: str) -> None:
        typed = self.typed
        as_sql = quoted if self._is_quoted else identifier
        for place, (folded, name) in enumerate(names):
            if typed not in folded:
                continue
            if folded.startswith(typed):
                self._add(as_sql(name), rank, place, kind)
            elif f"_{typed}" in folded:
                self._add(as_sql(name), rank + _PART_MATCH_PENALTY, place, kind)
            else:
                self._add(as_sql(name), rank + _INNER_MATCH_PENALTY, place, kind)

    def _add(self, text: str, rank: int, place: int, kind: str, end: str = "") -> None:
        self._ranked.setdefault(text + end, (rank, place, len(self._ranked), kind))

    def best(self) -> Iterator[tuple[str, str]]:
        for (*_, kind), text in nsmallest(_MAX_CANDIDATES, [(order, text) for text, order in self._ranked.items()]):
            yield text, kind


def _offer_qualified(offers: _Offers, context: CursorContext, catalog: SchemaNames) -> None:
    """Offer what can follow `name.`: the columns of a relation, or the tables of a schema."""
    qualifier = context.qualifier.lower()
    for source in context.sources(catalog.columns_of):
        # In an upsert, `excluded` has the columns of the table, which is the first source.
        if qualifier in (source.alias.lower(), source.name.lower(), "excluded"):
            offers.names(source.columns, 0, "column")
            return
    if qualifier in ("main", "temp"):
        offers.sorted_names(catalog.relations, 0, "table")
    else:
        offers.names(context.columns(qualifier, catalog.columns_of), 0, "column")
        if qualifier in ("new", "old"):  # inside a trigger
            offers.sorted_names(catalog.columns, 1, "column", inside=False)


def _offer_by_position(offers: _Offers, context: CursorContext, catalog: SchemaNames) -> None:
    """Offer what can follow the words before the cursor."""
    before = context.before
    last = before[-1] if before else ""
    if last in ("JOIN", "ON"):
        _offer_joins(offers, context, catalog)
    if not before:
        offers.words(VERBS, 0)
    elif last == "PRAGMA":
        offers.names(PRAGMAS, 0, "pragma")
    elif last == "COLLATE":
        offers.words(COLLATIONS, 0, "collation")
    elif kind := _kind_of_object(before):
        names = {"index": catalog.indexes, "trigger": catalog.triggers, "table": catalog.relations}
        offers.sorted_names(names[kind], 0, kind)
    elif last == "AS" or (before[0] == "CREATE" and last in ("TABLE", "VIEW")):  # the user chooses a new name
        offers.words(followers(before), 0)
    elif expects_relation(before):
        _offer_relations(offers, context, catalog)
    elif offers.wanted:
        _offer_expression(offers, context, catalog)
    elif last in ("SET", "BY") or before[-2:-1] == ["INTO"]:  # here, columns are offered even before the first letter
        _offer_columns(offers, context.sources(catalog.columns_of))


def _joinable(sources: Sequence[FromItem], catalog: SchemaNames) -> list[str]:
    """The tables that share a foreign key with these sources.

    Tables that are not yet in the query come first. Within each group, those linked to later sources come first.
    """
    tables = [link.table for source in reversed(sources) for link in catalog.links_of(source.name)]
    present = {source.name.lower() for source in sources}
    return sorted(dict.fromkeys(tables), key=lambda table: table.lower() in present)


def _join_conditions(sources: Sequence[FromItem], catalog: SchemaNames) -> Iterator[tuple[str, str]]:
    """The conditions that join the last source to an earlier one, the nearest first.

    Each comes in two spellings: beginning with the last source, and with the earlier one.
    """
    if not sources:
        return
    *earlier, joined = sources
    for other in reversed(earlier):
        for link in catalog.links_of(joined.name):
            if link.table.lower() == other.name.lower():
                pairs = [(_column(joined, own), _column(other, theirs)) for own, theirs in link.columns]
                yield (
                    " AND ".join(f"{own} = {theirs}" for own, theirs in pairs),
                    " AND ".join(f"{theirs} = {own}" for own, theirs in pairs),
                )


def _column(source: FromItem, name: str) -> str:
    return f"{identifier(source.alias)}.{identifier(name)}"


def _offer_joins(offers: _Offers, context: CursorContext, catalog: SchemaNames) -> None:
    """Offer what foreign keys suggest, before everything else: tables after JOIN, and conditions after its ON."""
    sources = context.joined(catalog.columns_of)
    if context.before[-1] == "JOIN":
        offers.names(_joinable(sources, catalog), -2, "related table")
    elif _is_on_of_join(context.before):
        for spellings in _join_conditions(sources, catalog):
            offers.first_that_fits(spellings, -2, "foreign key")


def _is_on_of_join(before: list[str]) -> bool:
    """Whether the ON at the end of `before` belongs to a JOIN, and not to ON CONFLICT, an index or a trigger."""
    return next((word for word in reversed(before[:-1]) if word in ("JOIN", "ON", "WHERE")), "") == "JOIN"


def _kind_of_object(before: list[str]) -> str:
    """The kind of object that must be named next, where nothing else can follow; otherwise ""."""
    if before[-1] in ("REINDEX", "INDEXED") or before[:2] == ["DROP", "INDEX"] or before[1:] in _OF_INDEXES:
        return "index"
    if before[:2] == ["DROP", "TRIGGER"]:
        return "trigger"
    if before[0] == "PRAGMA" and before[-1] == "(":
        return "table"
    return ""


def _offer_relations(offers: _Offers, context: CursorContext, catalog: SchemaNames) -> None:
    before = context.before
    query_names = [name for name, word in pairwise(before) if word == "AS" and name != ")"]
    if "WITH" in before:
        offers.names([name.lower() for name in query_names], 0, "query")
    offers.sorted_names(catalog.relations, 0, "table")
    if "FROM" in before or "JOIN" in before:
        offers.words(TABLE_FUNCTIONS, 300, "function", "(")
    offers.words(KEYWORDS, 500)


def _offer_columns(offers: _Offers, sources: list[FromItem]) -> None:
    for source in sources:
        offers.names(source.columns, 0, "column")


def _offer_expression(offers: _Offers, context: CursorContext, catalog: SchemaNames) -> None:
    sources = context.sources(catalog.columns_of)
    offers.words(followers(context.before), -1)
    _offer_columns(offers, sources)
    if context.before[-1] == "SELECT" or context.before[-2:] == ["COUNT", "("]:
        offers.words(("*",), 5)
    offers.names([source.alias for source in sources if source.alias], 10, "table")
    keyword_rank = 20 if offers.typed else 40  # before or after the functions
    offers.words(KEYWORDS, keyword_rank)
    offers.words(FUNCTIONS, 30, "function", "(")
    if not sources and offers.typed:
        offers.sorted_names(catalog.columns, 15, "column", inside=False)
