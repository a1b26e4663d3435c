"""Statements with parameters in all places where they can stand, by chance."""

from __future__ import annotations

import struct
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable
    from random import Random

    from dqshell.wire.values import Value

SCHEMA = """
CREATE TABLE t (id INTEGER PRIMARY KEY, i INTEGER, t TEXT, r REAL NOT NULL, n NUMERIC, b BLOB, x);
CREATE TABLE u (i INTEGER, t TEXT COLLATE nocase, x UNIQUE);
CREATE INDEX partial ON t (n) WHERE i = 1;
CREATE UNIQUE INDEX telling ON t (t) WHERE b = 1;
CREATE INDEX computed ON t (i + 1);
INSERT INTO t VALUES (1, 1, '1', 1.0, 1, x'31', '1'), (2, NULL, 'a', 2.5, '1e3', x'', NULL), (3, -1, '', 0, '', 'b', 7),
    (4, -9223372036854775808, 'A', -0.0, '5', 1, '{');
INSERT INTO u VALUES (1, 'A', 1), (5, '5', '5'), (NULL, '', NULL), (2, 'a', 2.5);
"""
_COLUMNS = ("i", "t", "r", "n", "b", "x")
_SHARED = ("i", "t", "x")  # by both tables
_INFIX = ("+ - * / % || = == <> < >= & | << IS -> ->>".split(), ["AND", "OR", "IS NOT", "LIKE", "GLOB", "NOT LIKE"])
_FUNCTIONS = (
    "abs",
    "typeof",
    "length",
    "coalesce",
    "max",
    "ifnull",
    "iif",
    "json_extract",
    "quote",
    "nullif",
    "likelihood",
)
_TYPES = ("TEXT", "INTEGER", "REAL", "NUMERIC", "BLOB")


class Maker:
    """Makes one statement after the other, and values for its parameters; most of them are valid."""

    def __init__(self, random: Random) -> None:
        self._random = random
        self._left = 0  # how much more there may be of it
        self._count = 0
        self._is_tame = False
        self._has_columns = False

    def statement(self) -> tuple[str, list[Value]]:
        """`_is_tame`: nothing that makes parameters stay bound wherever they are."""
        self._left, self._count, self._is_tame = 25, 0, self._random.random() < 0.8
        self._has_columns = True
        sql = self._make(self._insert, self._insert, self._update, self._delete)
        return sql, [self.value() for _ in range(self._count)]

    def value(self) -> Value:
        odd: list[Value] = [0.0, -0.0, float("inf"), float("-inf"), float("nan"), 5e-324, 1e308, 1e-300, 123456.7, 1e15]
        odd += [True, -(1 << 63), (1 << 63) - 1, 1 << 31, "", "1", "5.0", "abc", "A", "'?", "x'", b"", b"1", b"\0\xff"]
        odd += ["\N{GREEK SMALL LETTER ALPHA}", "{}", '{"a":1}', "$.a", " 1 ", 0.5, 1.0]
        kinds: list[Callable[[], Value]] = [
            lambda: None,
            lambda: self._random.choice((0, 1, 1, 2, 3, 5, -1)),
            lambda: self._random.choice((0, 1)),
            lambda: self._random.choice(odd),
            lambda: self._random.getrandbits(64) - (1 << 63),
            lambda: struct.unpack("<d", self._random.getrandbits(64).to_bytes(8, "little"))[0],
        ]
        return self._random.choice(kinds)()

    def _any(self, *choices: str) -> str:
        return self._random.choice(choices)

    def _make(self, *kinds: Callable[[], str]) -> str:
        return self._random.choice(kinds)()

    def _often(self, text: Callable[[], str] | str, chance: float = 0.5) -> str:
        if self._random.random() >= chance:
            return ""
        return text if isinstance(text, str) else text()

    def _parameter(self) -> str:
        if self._count and self._random.random() < 0.15:
            return f"?{self._random.randint(1, self._count)}"
        self._count += 1
        return f"?{self._count}" if self._random.random() < 0.1 else "?"

    def _insert(self) -> str:
        verb = self._any("INSERT", "INSERT OR REPLACE", "INSERT OR IGNORE", "REPLACE")
        head = f"{self._often(self._with, 0.2)}{verb} INTO t(i, t, r, n) "
        if self._random.random() < 0.5:
            self._has_columns = False
            rows = ", ".join(f"({self._list(4)})" for _ in range(self._random.randint(1, 2)))
            head += f"VALUES {rows}"
            self._has_columns = True
        else:
            head += self._select(4, ends=True)
        if verb == "INSERT" and self._random.random() < 0.4:
            target = self._any("(id)", "(t) WHERE b = 1", "")
            if not self._is_tame:
                target = f"(t) WHERE b = {self._parameter()}"
            head += f" ON CONFLICT {target} DO UPDATE SET {self._changes()}{self._often(self._where)}"
        return head

    def _update(self) -> str:
        source = self._often(lambda: f" FROM {self._source('f')}", 0.3)
        hint = "" if self._is_tame else self._often(" INDEXED BY partial", 0.2)
        return (
            f"{self._often(self._with, 0.2)}UPDATE t{hint} SET {self._changes()}{source}{self._often(self._where, 0.8)}"
        )

    def _delete(self) -> str:
        return f"{self._often(self._with, 0.2)}DELETE FROM t{self._often(self._where, 0.9)}"

    def _with(self) -> str:
        self._has_columns = False
        inner = self._select(1, ends=False) if self._is_tame else f"VALUES ({self._expression()})"
        self._has_columns = True
        return f"WITH c{self._any('(c0)', '')} AS ({inner}) "

    def _changes(self) -> str:
        columns = self._random.sample(_COLUMNS, self._random.randint(1, 3))
        return ", ".join(f"{column} = {self._expression()}" for column in columns)

    def _where(self) -> str:
        return f" WHERE {self._expression()}"

    def _list(self, length: int) -> str:
        return ", ".join(self._expression() for _ in range(length))

    def _select(self, columns: int, ends: bool) -> str:
        """`ends`: nothing else of this statement can be taken for a part of it."""
        had_columns = self._has_columns
        source = self._often(lambda: f" FROM {self._source('s')}", 0.8)
        self._has_columns = had_columns or bool(source)
        shown = ", ".join(f"{self._expression()}{self._often(f' AS c{number}')}" for number in range(columns))
        text = f"SELECT {self._often('DISTINCT ', 0.2)}{shown}{source}{self._often(self._where)}"
        if self._random.random() < 0.2:
            text += f" GROUP BY {self._key()}{self._often(lambda: f' HAVING {self._expression()}')}"
        if ends and " WHERE" not in text:
            text += " WHERE true"  # or ON CONFLICT would be taken for a condition of a join
        if not (ends or self._is_tame or self._left <= 0) and self._random.random() < 0.3:
            text += f" {self._any('UNION ALL', 'UNION', 'EXCEPT')} {self._select(columns, False)}"
        else:
            text += self._often(lambda: f" ORDER BY {self._key()}{self._any(' DESC', '')}", 0.3)
            text += self._often(lambda: f" LIMIT {self._make(self._parameter, lambda: '2')}", 0.2)
        self._has_columns = had_columns
        return text

    def _key(self) -> str:
        return self._make(lambda: self._any("1", "i", "x", "1 + 1"), self._expression)

    def _source(self, name: str) -> str:
        self._left -= 1
        one = "u"
        if self._left > 0 and self._random.random() < 0.6:
            one = f"({self._select(1, False)})"
            if not self._is_tame:
                one = f"(VALUES ({self._expression()}), ({self._expression()}))"
        text = f"{one} AS {name}"
        if self._random.random() < 0.2:
            ends = (f"ON {self._expression()}", "USING (x)", f"ON {self._expression()}")
            text += f" {self._any('LEFT ', '')}JOIN u AS {name}2 {self._any(*ends)}"
        elif not self._is_tame and self._random.random() < 0.5:
            text += f" NATURAL JOIN ({self._select(1, False)})"
        return text

    def _expression(self) -> str:
        self._left -= 1
        if self._left <= 0 or self._random.random() < 0.4:
            known = self._any(*_SHARED, *_SHARED, *_SHARED, *_SHARED, *_COLUMNS, "c0" if self._is_tame else '"?"')
            constant = self._any("1", "NULL", "'a'", "2.5")
            if self._random.random() < 0.5:
                return self._parameter()
            return known if self._has_columns and self._random.random() < 0.7 else constant
        return self._make(
            lambda: f"{self._expression()} {self._any(*_INFIX[0])} {self._expression()}",
            lambda: f"{self._expression()} {self._any(*_INFIX[1])} {self._expression()}",
            lambda: f"({self._expression()})",
            lambda: f"{self._any('-', '+', '~', 'NOT ')}{self._expression()}",
            lambda: f"{self._expression()} {self._any('IS NULL', 'NOTNULL', 'ISNULL', 'COLLATE nocase')}",
            lambda: f"{self._expression()} BETWEEN {self._expression()} AND {self._expression()}",
            lambda: f"{self._expression()} {self._any('IN', 'NOT IN')} ({self._list(self._random.randint(1, 3))})",
            lambda: f"{self._expression()} IN ({self._select(1, False)})",
            lambda: f"{self._expression()} IN ({'SELECT x FROM u' if self._is_tame else 'VALUES (?1), (5)'})",
            lambda: f"({self._select(1, False)})",
            lambda: f"EXISTS ({self._select(1, False)})",
            lambda: f"CASE WHEN {self._expression()} THEN {self._expression()} ELSE {self._expression()} END",
            lambda: f"CASE {self._expression()} WHEN {self._expression()} THEN {self._expression()} END",
            lambda: f"CAST({self._expression()} AS {self._any(*_TYPES)})",
            lambda: f"{self._any(*_FUNCTIONS)}({self._list(self._random.randint(1, 3))})",
            lambda: (
                f"(SELECT {self._any('sum', 'count', 'max')}({self._expression()}) FROM u{self._often(self._where)})"
            ),
            lambda: f"({self._expression()}, {self._expression()}) = ({self._expression()}, {self._expression()})",
        )
