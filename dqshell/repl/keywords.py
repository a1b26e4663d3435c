"""List the words of SQLite's dialect, as of version 3.46, and find the keywords that can follow at the cursor.

Completion offers the likely next keywords first. `followers` guesses them from tables and patterns, without a grammar:
after `... ORDER` it returns BY, and after `DELETE FROM users` it begins with WHERE. lexer.py highlights the same words.
"""

import re
from collections.abc import Sequence

from ..render.literals import KEYWORDS as RESERVED

# The most frequent words come first. Completion keeps this order among equals.
KEYWORDS = (*RESERVED, "ROWID", "STRICT", "TRUE", "FALSE")

FUNCTIONS = """
    count sum max min avg coalesce length lower upper substr round date datetime strftime
    abs acos acosh asin asinh atan atan2 atanh bm25 ceil ceiling changes char concat concat_ws cos cosh
    cume_dist degrees dense_rank exp first_value floor format glob group_concat hex highlight ifnull
    iif instr json json_array json_array_length json_each json_error_position json_extract json_group_array
    json_group_object json_insert json_object json_patch json_pretty json_quote json_remove json_replace json_set
    json_tree json_type json_valid jsonb julianday lag last_insert_rowid last_value lead like likelihood likely
    ln log log10 log2 ltrim mod nth_value ntile nullif octet_length percent_rank pi pow power printf quote
    radians random randomblob rank replace row_number rtrim sign sin sinh snippet soundex sqlite_version sqrt
    string_agg substring tan tanh time timediff total total_changes trim trunc typeof unhex unicode
    unixepoch zeroblob
""".split()

PRAGMAS = """
    table_info foreign_keys foreign_key_check index_list integrity_check user_version
    analysis_limit application_id auto_vacuum automatic_index busy_timeout cache_size cache_spill case_sensitive_like
    collation_list compile_options data_version database_list defer_foreign_keys encoding
    foreign_key_list freelist_count function_list ignore_check_constraints index_info
    index_xinfo journal_mode legacy_alter_table max_page_count mmap_size module_list page_count
    page_size pragma_list query_only quick_check read_uncommitted recursive_triggers reverse_unordered_selects
    schema_version secure_delete synchronous table_list table_xinfo temp_store trusted_schema
    wal_autocheckpoint
""".split()

# Functions for a FROM clause.
TABLE_FUNCTIONS = ("json_each", "json_tree", "pragma_table_info", "pragma_index_list")

COLLATIONS = ("BINARY", "NOCASE", "RTRIM")

TYPES = ("INTEGER", "TEXT", "REAL", "BLOB", "NUMERIC", "BOOLEAN", "DATETIME")

# The first words of statements.
VERBS = """
    SELECT INSERT UPDATE DELETE CREATE DROP ALTER BEGIN COMMIT ROLLBACK WITH EXPLAIN PRAGMA REPLACE VALUES ANALYZE
    SAVEPOINT RELEASE END VACUUM REINDEX
""".split()

# The keywords that can follow each of these words, in any clause.
_AFTER_WORD = {
    "ALL": ("SELECT",),
    "ALTER": ("TABLE",),
    "BEGIN": ("IMMEDIATE", "EXCLUSIVE", "DEFERRED"),
    "CASE": ("WHEN",),
    "CREATE": ("TABLE", "INDEX", "VIEW", "TRIGGER", "UNIQUE INDEX", "TEMP TABLE", "VIRTUAL TABLE"),
    "CONFLICT": ("DO NOTHING", "DO UPDATE SET"),
    "CROSS": ("JOIN",),
    "DEFAULT": ("NULL", "CURRENT_TIMESTAMP", "VALUES"),
    "DELETE": ("FROM",),
    "DISTINCT": (),
    "DROP": ("TABLE", "INDEX", "VIEW", "TRIGGER"),
    "DO": ("NOTHING", "UPDATE SET"),
    "EXCEPT": ("SELECT",),
    "EXPLAIN": ("QUERY PLAN", "SELECT"),
    "FOREIGN": ("KEY",),
    "GROUP": ("BY",),
    "IF": ("EXISTS", "NOT EXISTS"),
    "INNER": ("JOIN",),
    "INSERT": ("INTO", "OR REPLACE INTO", "OR IGNORE INTO"),
    "INTERSECT": ("SELECT",),
    "IS": ("NULL", "NOT NULL"),
    "LEFT": ("JOIN", "OUTER JOIN"),
    "NATURAL": ("JOIN", "LEFT JOIN"),
    "NOT": ("NULL", "IN", "LIKE", "BETWEEN", "EXISTS"),
    "NULLS": ("FIRST", "LAST"),
    "ORDER": ("BY",),
    "OVER": ("(",),
    "PARTITION": ("BY",),
    "PLAN": ("SELECT",),
    "PRIMARY": ("KEY",),
    "QUERY": ("PLAN",),
    "REPLACE": ("INTO",),
    "ROLLBACK": ("TO",),
    "SHOW": ("TABLES", "DATABASES", "CREATE TABLE", "COLUMNS FROM", "INDEX FROM"),
    "UNION": ("SELECT", "ALL SELECT"),
    "VALUES": ("(",),
}
_TAIL = ("GROUP BY", "ORDER BY", "LIMIT")
_COMPARISONS = ("=", "IN", "LIKE", "IS", "BETWEEN", "NOT")
# The keywords that can follow a name, a value or a closing parenthesis, by the clause that it is in.
_IN_CLAUSE = {
    "SELECT": ("FROM", "AS"),
    "FROM": ("WHERE", "JOIN", "LEFT JOIN", *_TAIL, "AS"),
    "JOIN": ("ON", "USING", "AS", "WHERE", "JOIN", *_TAIL),
    "USING": ("WHERE", "JOIN", "LEFT JOIN", *_TAIL),
    "ON": ("AND", "OR", "WHERE", "JOIN", "LEFT JOIN", *_TAIL),
    "WHERE": ("AND", "OR", *_TAIL),
    "HAVING": ("AND", "OR", "ORDER BY", "LIMIT"),
    "GROUP": ("HAVING", "ORDER BY", "LIMIT"),
    "ORDER": ("ASC", "DESC", "LIMIT", "NULLS LAST", "COLLATE"),
    "LIMIT": ("OFFSET",),
    "SET": ("WHERE", "RETURNING"),
    "INTO": ("VALUES", "SELECT", "DEFAULT VALUES"),
    "VALUES": ("ON CONFLICT", "RETURNING"),
    "UPDATE": ("SET",),
    "CASE": ("WHEN",),
    "WHEN": ("THEN",),
    "THEN": ("ELSE", "END", "WHEN"),
    "ELSE": ("END",),
}
_BEGIN_TESTS = frozenset(("WHERE", "HAVING", "ON", "AND", "OR", "NOT", "WHEN"))  # a condition begins after these
_CONSTRAINTS = ("PRIMARY KEY", "NOT NULL", "DEFAULT", "UNIQUE", "REFERENCES", "CHECK")
_OPERATORS = frozenset("= < > <= >= <> != == || + - * / % , ( .".split())
# The keywords that cannot be the end of an operand.
_WORDS = frozenset(KEYWORDS) - {"END", "NULL", "TRUE", "FALSE", "ROWID", "KEY", "ASC", "DESC"}

# Patterns for the outline of a CREATE or ALTER statement (see `_in_definition`), each with what can follow.
_TABLE = r"CREATE (?:\w+ )?TABLE (?:IF NOT EXISTS )?\S+"
_COLUMN = rf"(?:{_TABLE} \(|ALTER TABLE \S+ ADD(?: COLUMN)?)(?: [^(]*,)? "
_DEFINITIONS = (
    (r"CREATE UNIQUE", ("INDEX",)),
    (r"CREATE TEMP(?:ORARY)?", ("TABLE", "VIEW", "TRIGGER")),
    (r"CREATE (?:\w+ )?(?:TABLE|INDEX|VIEW|TRIGGER)", ("IF NOT EXISTS",)),
    (r"CREATE .*\bAS", ("SELECT", "WITH")),
    (_TABLE, ("(", "AS")),
    (rf"{_TABLE} #", ("STRICT", "WITHOUT ROWID")),
    (r"CREATE .*\bVIEW (?:IF NOT EXISTS )?\S+", ("AS",)),
    (r"CREATE .*\bINDEX (?:IF NOT EXISTS )?\S+", ("ON",)),
    (r"CREATE .*\bINDEX .* ON \S+", ("(",)),
    (r"CREATE .*\bINDEX .* ON \S+ #", ("WHERE",)),
    (r"CREATE .*\bTRIGGER (?:IF NOT EXISTS )?\S+", ("AFTER", "BEFORE", "INSTEAD OF")),
    (r"CREATE .*\bTRIGGER \S+ (?:AFTER|BEFORE|INSTEAD OF)", ("INSERT ON", "UPDATE ON", "DELETE ON")),
    (r"CREATE .*\bTRIGGER \S+ (?:\w+ ){1,2}(?:INSERT|UPDATE|DELETE)", ("ON",)),
    (r"ALTER TABLE \S+", ("ADD COLUMN", "DROP COLUMN", "RENAME TO", "RENAME COLUMN")),
    (r"ALTER TABLE \S+ (?:ADD|DROP)", ("COLUMN",)),
    (r"ALTER TABLE \S+ RENAME", ("TO", "COLUMN")),
    (r"ALTER TABLE \S+ RENAME COLUMN \S+", ("TO",)),
    (r"ALTER TABLE \S+ (?:(?:DROP|RENAME) .*|ADD COLUMN)|.* (?:REFERENCES|CHECK)", ()),  # a name or an expression
    (rf"{_COLUMN}[^ (]+", TYPES),
    (rf"{_COLUMN}[^(]*[^(,]", _CONSTRAINTS),
)


def followers(before: Sequence[str]) -> Sequence[str]:
    """The keywords that can follow, the most likely first. `before` has the earlier words and signs, in capitals.

    There must be at least one, because only the VERBS can begin a statement.
    """
    # Each rule returns None if it does not apply, and () if it knows that no keyword can follow.
    for rule in _in_definition, _after_keyword, _after_sign:
        keywords = rule(before)
        if keywords is not None:
            return keywords
    return _after_operand(before)


def _in_definition(before: Sequence[str]) -> Sequence[str] | None:
    """What follows in a CREATE or ALTER statement, by the first of _DEFINITIONS that matches its outline.

    In the outline, `x` replaces each quoted name or string, and `#` each closed pair of parentheses with its content.
    """
    if before[0] not in ("CREATE", "ALTER"):
        return None
    text = " ".join(["x" if word[0] in "\"'`[" else word for word in before])
    replaced = 1
    while replaced:  # from the innermost parentheses outwards
        text, replaced = re.subn(r"\([^()]*\)", "#", text)
    for pattern, keywords in _DEFINITIONS:
        if re.fullmatch(pattern, text):
            if keywords is _CONSTRAINTS and before[-1] in _AFTER_WORD:  # inside a constraint, as after PRIMARY
                return _AFTER_WORD[before[-1]]
            return keywords
    return None


def _after_keyword(before: Sequence[str]) -> Sequence[str] | None:
    last = before[-1]
    if last in _AFTER_WORD:
        return _AFTER_WORD[last]
    if last == "AS":
        return TYPES if "CAST" in before else ()  # otherwise the user chooses a name
    if before[0] == "INSERT" and last == "OR":
        return ("REPLACE INTO", "IGNORE INTO")
    if before[0] == "INSERT" and last == "ON":
        return ("CONFLICT",)
    if before[-3:-1] == ["CAST", "("]:
        return ("AS",)
    return None


def _after_sign(before: Sequence[str]) -> Sequence[str] | None:
    """What follows an operator, an opening parenthesis or one of the _WORDS; None after anything else."""
    last = before[-1]
    previous = before[-2] if len(before) > 1 else ""
    if last == "(" and previous == "OVER":
        return ("PARTITION BY", "ORDER BY")
    if last == "(":  # after a name, it begins arguments or columns
        may_be_subquery = previous != "VALUES" and (previous in _WORDS or previous in _OPERATORS)
        return ("SELECT",) if may_be_subquery else ()
    if last == "*" and previous in ("SELECT", ",", "DISTINCT", "."):  # this * means all columns
        return ("FROM",)
    if last in _OPERATORS or last in _WORDS:  # an operand must follow
        return ()
    return None


def _after_operand(before: Sequence[str]) -> Sequence[str]:
    """What follows a name, a value or a closing parenthesis."""
    clause = _enclosing_clause(before)
    is_qualified = before[-2:-1] == ["."]
    up_to_operand = before[:-3] if is_qualified else before[:-1]
    if clause in _BEGIN_TESTS and up_to_operand and up_to_operand[-1] in _BEGIN_TESTS:
        return (*_COMPARISONS, *_IN_CLAUSE[clause])  # the operand is the left side of a condition
    return _IN_CLAUSE.get(clause, ())


def _enclosing_clause(before: Sequence[str]) -> str:
    """The keyword of the clause around the cursor, or "". Closed parentheses and CASE ... END are skipped."""
    depth = 0
    for word in reversed(before):
        if word in (")", "END"):
            depth += 1
        elif word == "(" or (word == "CASE" and depth):
            depth -= 1
            if depth < 0:
                return ""
        elif depth == 0 and word in _IN_CLAUSE:
            return word
    return ""
