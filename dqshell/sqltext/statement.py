"""Tell from the text of a statement what it does, and which parameters it has.

A statement counts as a read only if that is certain. In doubt, it may write.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from functools import lru_cache
from itertools import pairwise

from ..errors import ProgrammingError
from ..wire.values import Encoded, Params, Value
from ..wording import counted
from .patterns import COMMENT, NO_CODE, QUOTED_NAME, STRING

# One token of SQL, as in SQLite's src/tokenize.c. Any character beyond ASCII may be part of a name. The pattern lists
# the characters that a name cannot contain: that compiles in 1 ms, and the opposite in 8 ms. It is compiled on first
# use.
_TOKEN = rf"""(?xsa)
        (?P<skip>[ \t\n\f\r][ \t-\r]*|\ufeff|{COMMENT})
      | (?P<word>[^\x00-@\[-^`{{-\x7f][^\x00-\#%-/:-@\[-^`{{-\x7f]*)
      | {STRING} | {QUOTED_NAME}
      | \.?\d[\w.]* | [?:@\#$][^\x00-\#%-/:-@\[-^`{{-\x7f]*
      | ."""
# A plain first word. It is all that most statements need, so they are not tokenized.
_FIRST_WORD = re.compile(r"[ \t\n\f\r]*([A-Za-z]+)(?=[ \t\n\f\r(]|\Z)").match
# Semicolons, and everything that can contain one without ending the statement.
_SEMICOLON = f"{NO_CODE}|;"

# PRAGMAs that only read, with or without an argument.
_READING_PRAGMAS = frozenset(
    "collation_list compile_options database_list foreign_key_check foreign_key_list freelist_count function_list "
    "index_info index_list index_xinfo integrity_check module_list page_count pragma_list quick_check table_info "
    "table_list table_xinfo data_version".split()
)
# PRAGMAs that do something even without an argument.
_ACTING_PRAGMAS = frozenset("delete_database incremental_vacuum optimize shrink_memory wal_checkpoint".split())
# PRAGMAs that return columns even when they set something (SQLite, src/pragma.h, PragFlg_Result0 and NoColumns).
_ANSWERING_PRAGMAS = _READING_PRAGMAS | frozenset(
    "analysis_limit busy_timeout hard_heap_limit journal_mode journal_size_limit locking_mode max_page_count "
    "mmap_size optimize secure_delete soft_heap_limit threads wal_autocheckpoint wal_checkpoint".split()
)
# PRAGMAs that change a setting of the connection, and no file.
_LOCAL_PRAGMAS = frozenset(
    "analysis_limit automatic_index busy_timeout cache_size cache_spill case_sensitive_like cell_size_check "
    "checkpoint_fullfsync count_changes defer_foreign_keys empty_result_callbacks foreign_keys full_column_names "
    "fullfsync ignore_check_constraints journal_size_limit legacy_alter_table locking_mode max_page_count "
    "mmap_size query_only read_uncommitted recursive_triggers reverse_unordered_selects secure_delete "
    "short_column_names synchronous temp_store threads trusted_schema wal_autocheckpoint writable_schema".split()
)
# PRAGMAs that write to the database, as part of a transaction.
WRITING_PRAGMAS = frozenset(("application_id", "user_version"))
# PRAGMAs that can only be set, and never return columns.
_SILENT_PRAGMAS = frozenset(("case_sensitive_like",))

BEGIN, COMMIT, ROLLBACK = "BEGIN", "COMMIT", "ROLLBACK"
SAVEPOINT, RELEASE, ROLLBACK_TO = "SAVEPOINT", "RELEASE", "ROLLBACK TO"
_CONTROLS = {BEGIN: BEGIN, COMMIT: COMMIT, "END": COMMIT, ROLLBACK: ROLLBACK, SAVEPOINT: SAVEPOINT, RELEASE: RELEASE}
_BEFORE_A_NAME = frozenset("EXISTS IF INDEX NOT TABLE TRIGGER UNIQUE VIEW VIRTUAL".split())
_READS = frozenset(("SELECT", "VALUES"))
_CHANGES = frozenset(("INSERT", "REPLACE", "UPDATE", "DELETE"))


class Statement:
    """One SQL statement, and what its text tells for certain. Raises ProgrammingError if there are several.

    sql               the text, without its semicolon and anything after it
    verb              the first keyword in capitals; after WITH, that of the main statement; "" if empty
    control           BEGIN, COMMIT (also for END), ROLLBACK, SAVEPOINT, RELEASE, ROLLBACK_TO, or ""
    savepoint         the name of the savepoint, folded
    reads             certainly changes nothing
    yields_rows       has columns, so it is sent as a query
    changes_rows      is an INSERT, REPLACE, UPDATE or DELETE
    returning         has a RETURNING clause
    pragma            (name, argument or None), folded; also for EXPLAIN PRAGMA
    is_local          creates or sets something that belongs to this connection only
    makes_temporary   creates a temporary object or attaches a database
    lasts             may change something that outlives the connection
    deletes_database  is PRAGMA delete_database, also after EXPLAIN
    """

    def __init__(self, sql: str) -> None:
        self.sql = sql = _the_only_one(sql)
        self.control = self.savepoint = ""
        self.pragma: tuple[str, str | None] | None = None
        self.reads = self.yields_rows = self.changes_rows = self.returning = False
        self.is_local = self.deletes_database = False
        first = _FIRST_WORD(sql)
        words = tokens(sql, first.end() if first else 0)
        self.verb = first[1].upper() if first else next(words, "")
        if self.verb == "WITH":
            self.verb = _verb_after_with(words)
        if self.verb in _READS:
            self.yields_rows = True
            self.reads = not _optimizes(sql)
        elif self.verb in _CHANGES:
            self.changes_rows = True
            self.returning = self.yields_rows = _has_returning(sql)
        elif self.verb in _CONTROLS:
            self._control(words)
        elif self.verb == "EXPLAIN":
            self._explain(words)
        elif self.verb == "PRAGMA":
            self._pragma(words)
        elif self.verb == "CREATE":
            self.is_local = _is_temporary(words)
        elif self.verb == "ATTACH":
            self.is_local = True
        elif not self.verb:
            self.reads = True
        self.makes_temporary = self.is_local and self.pragma is None
        self.lasts = not (self.reads or self.is_local)

    def _explain(self, words: Iterator[str]) -> None:
        self.reads = True
        if _explained(words) == "PRAGMA":
            self._pragma(words)  # some act even when they are only compiled
        self.yields_rows = True

    def _pragma(self, words: Iterator[str]) -> None:
        name = _folded(next(words, ""))
        token = next(words, "")
        if token == ".":
            name = _folded(next(words, ""))
            token = next(words, "")
        argument = None
        if token in ("=", "("):
            argument = _folded(next(words, ""))
            if argument in ("-", "+"):
                argument += next(words, "")
        self.pragma = (name, argument)
        acts = name in _ACTING_PRAGMAS or (argument is not None and name not in _READING_PRAGMAS)
        self.reads = not acts
        self.yields_rows = name in _ANSWERING_PRAGMAS or not (acts or name in _SILENT_PRAGMAS)
        self.is_local = acts and name in _LOCAL_PRAGMAS
        self.deletes_database = self.pragma == ("delete_database", None)

    def _control(self, words: Iterator[str]) -> None:
        self.control = _CONTROLS[self.verb]
        rest = list(words)
        if self.control == ROLLBACK and "TO" in rest:
            self.control = ROLLBACK_TO
        if self.control in (SAVEPOINT, RELEASE, ROLLBACK_TO) and rest:
            self.savepoint = _folded(rest[-1])


def _the_only_one(sql: str) -> str:
    """The statement in `sql`, up to its semicolon. Servers run only the first of several, and drop or half-apply the
    rest."""
    before, _, behind = sql.partition(";")
    if not behind.strip("; \t\n\r\f"):
        return before
    end = next(_ends(sql), len(sql))
    if next(tokens(sql, end), ""):
        raise ProgrammingError("more than one statement where one was expected; nothing was run", statement=sql)
    return sql[:end]


def statements(script: str) -> Iterator[Statement]:
    """The statements of a script. The last one needs no semicolon."""
    begin = 0
    for end in _ends(script):
        yield Statement(script[begin:end])
        begin = end + 1
    if next(tokens(script, begin), ""):
        yield Statement(script[begin:])


def _ends(sql: str) -> Iterator[int]:
    """The places of the semicolons that end a statement."""
    begin = 0
    is_trigger = False
    for token in re.finditer(_SEMICOLON, sql):
        end = token.start()
        if sql[end] != ";":
            continue
        words = tokens(sql[begin:end])
        first = next(words, "")
        if first:
            if not is_trigger:
                is_trigger = _creates_trigger(first, words)
            elif first == "END" and not next(words, ""):
                is_trigger = False
            if not is_trigger:
                yield end
        begin = end + 1


def _is_temporary(words: Iterator[str]) -> bool:
    """Whether CREATE makes a temporary object. `words` are those after CREATE."""
    if next(words, "") in ("TEMP", "TEMPORARY"):
        return True
    schema = next((word for word in words if word not in _BEFORE_A_NAME), "")
    return _folded(schema) == "temp" and next(words, "") == "."


def _explained(words: Iterator[str]) -> str:
    """The first keyword after EXPLAIN [QUERY PLAN]."""
    word = next(words, "")
    if word == "QUERY":
        next(words, "")
        word = next(words, "")
    return word


def _creates_trigger(first: str, words: Iterator[str]) -> bool:
    if first == "EXPLAIN":
        first = _explained(words)
    what = next(words, "")
    if what in ("TEMP", "TEMPORARY"):
        what = next(words, "")
    return first == "CREATE" and what == "TRIGGER"


def tokens(sql: str, at: int = 0) -> Iterator[str]:
    """The tokens of a statement from `at` on, words in capitals, without blanks, comments and semicolons."""
    for token in re.compile(_TOKEN).finditer(sql, at):
        text = token.group()
        if token.lastgroup == "word":
            yield text.upper() if text.isascii() else text
        elif token.lastgroup != "skip" and text != ";":
            yield text


def spans(sql: str, begin: int = 0) -> Iterator[tuple[int, str, bool]]:
    """All tokens except blanks, unchanged: the start of each, its text, and whether it is a comment.

    `begin`: where the first one may start. A token depends only on its own text and the next character.
    """
    for token in re.compile(_TOKEN).finditer(sql, begin):
        text = token.group()
        is_skipped = token.lastgroup == "skip"
        if not is_skipped or text[0] in "-/":
            yield token.start(), text, is_skipped


def is_setting(sql: str) -> bool:
    """Whether the statement only changes a setting of the connection."""
    return "pragma" in sql[:1000].lower() and Statement(sql).is_local


def has_open_comment(sql: str) -> bool:
    """Whether the statement ends inside a comment, which would swallow any SQL that we add."""
    if "/*" not in sql:
        return False
    *_, (_, last, is_comment) = spans(sql)
    return is_comment and last.startswith("/*") and (len(last) < 4 or not last.endswith("*/"))


def terminated(sql: str) -> str:
    """The statement with a semicolon, so that more SQL can follow, even if it ends with a comment."""
    closer = "*/" if has_open_comment(sql) else ""
    return f"{sql}{closer}\n; "


def quoted(name: str) -> str:
    """Quote any name for SQL."""
    return '"' + name.replace('"', '""') + '"'


def unquoted(token: str) -> str:
    """Remove the quotes of a name."""
    quote = token[:1]
    if quote == "[":
        return token[1:-1]
    return token[1:-1].replace(quote * 2, quote) if quote and quote in "'\"`" else token


def fold(name: str) -> str:
    """Fold a name as SQLite does: only ASCII letters are case-insensitive."""
    return name.encode("utf-8", "surrogatepass").lower().decode("utf-8", "surrogatepass")


def _folded(token: str) -> str:
    return fold(unquoted(token))


def outside_parentheses(words: Iterator[str]) -> Iterator[str]:
    """These words without those in parentheses, which stay."""
    depth = 0
    for word in words:
        depth -= word == ")"
        if depth == 0:
            yield word
        depth += word == "("


def _verb_after_with(words: Iterator[str]) -> str:
    """The first keyword after the common table expressions."""
    pairs = pairwise(outside_parentheses(words))
    return next((word for before, word in pairs if before == ")" and word not in ("AS", ",")), "WITH")


def _optimizes(sql: str) -> bool:
    """Whether the query may use optimize() of FTS4 or the table pragma_optimize, which write."""
    if "optimize" not in sql.lower():
        return False
    words = ["", *map(_folded, tokens(sql))]
    return "pragma_optimize" in words or ("optimize", "(") in pairwise(words)


def _has_returning(sql: str) -> bool:
    return "returning" in sql.lower() and "RETURNING" in outside_parentheses(tokens(sql))


# Parameters. Servers do not check the number of values: missing ones become NULL, and some servers ignore extra ones.
# So we compare the numbers before anything is sent.

_MARKS = ("?", ":", "@", "$", "#", '"', "`", "[", "--", "/*")
_MOST = 32766  # SQLite's limit, which Debian raises to 250,000
_CACHED = 1 << 12  # characters of SQL; longer texts are rarely run twice
_NAME = r"[^\x00-\#%-/:-@\[-^`{-\x7f]"  # a character of a name, as in _TOKEN
# A parameter, or anything that could contain one. As in Tcl, a name may contain :: and end with (...) (src/tokenize.c).
# The last two are errors that the server reports. They are skipped as a whole: scanning them again takes too long.
_SIGNED = rf"(?:[:@]|\#(?![0-9])|(?<!{_NAME})\$) (?:::)*{_NAME}(?:{_NAME}|::)*"
_PARAMETER = rf"""(?xs)
        {NO_CODE}
      | (\?[0-9]* | {_SIGNED}(?:\([^\s)]*\)|(?!\(|::|{_NAME})))
      | {_SIGNED}\([^\s)]* | ::+"""


def names(sql: str) -> Sequence[str]:
    """The parameters of a statement in the order of their numbers, with their signs: "?" for one without a name, "" for
    a number that is not used."""
    if not _may_have_some(sql):
        return ()
    return _few_names(sql) if len(sql) < _CACHED else _names(sql)


def _may_have_some(sql: str) -> bool:
    """A quick test, because most statements have no parameters."""
    if not ("?" in sql or ":" in sql or "@" in sql or "$" in sql or "#" in sql):
        return False
    code = "".join(sql.split("'")[::2])  # without text literals, if nothing else can contain a quote
    return any(mark in code for mark in _MARKS)


def parameters(sql: str) -> Iterator[tuple[re.Match[str], int]]:
    """Each place of a parameter, with its number."""
    known: dict[str, int] = {}
    highest = 0
    for match in re.compile(_PARAMETER).finditer(sql):
        name = match[1]
        if name is None:
            continue
        if name == "?":
            number = highest + 1
        elif name[0] != "?":
            number = known.setdefault(name, highest + 1)
        elif not 0 < (number := int(name[1:])) <= _MOST:
            continue  # an error that the server reports
        highest = max(highest, number)
        yield match, number


def _names(sql: str) -> Sequence[str]:
    found: list[str] = []
    for match, number in parameters(sql):
        found += [""] * (number - len(found))
        if found[number - 1] in ("", "?"):
            found[number - 1] = match[1]
    return found


_few_names = lru_cache(maxsize=64)(_names)


def bound(sql: str, params: Params | Mapping[str, Value]) -> Params:
    """The value for each parameter, from a sequence, or by name from a mapping.

    Raises ProgrammingError if there are too few or too many.
    """
    wanted = names(sql)
    if not isinstance(params, (list, tuple, Encoded)):
        if isinstance(params, Mapping):
            return [_named(name, params) for name in wanted]
        if not (hasattr(params, "__getitem__") and hasattr(params, "__len__")):
            raise ProgrammingError(f"parameters are a sequence or a mapping, not a {type(params).__name__}")
    if len(params) != len(wanted):
        raise ProgrammingError(
            f"the statement has {counted(len(wanted), 'parameter')}, and {counted(len(params), 'value')} "
            f"{'was' if len(params) == 1 else 'were'} given"
        )
    return params


def _named(name: str, values: Mapping[str, Value]) -> Value:
    if name in ("", "?"):
        raise ProgrammingError("a parameter has no name, so the values must be a sequence")
    try:
        return values[name[1:]]
    except KeyError:
        raise ProgrammingError(f"the parameter {name} has no value") from None
