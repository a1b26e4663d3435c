"""A search that passes over rows shows exactly what one shows that decodes all cells of all written pages.

For more seeds: ./dev campaign sieve
"""

import os
import sqlite3
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

import pytest

from dqshell.node_data.places.data_places import find_data
from dqshell.node_data.replay.page_schema import TableDecoder
from dqshell.tools.history.changes import UNREADABLE
from dqshell.tools.history.history import HistoryEntry
from dqshell.tools.history.selection import HiddenEntries, Selection
from tests.campaigns.table import parser_with_size
from tests.cli.program import within
from tests.data_directory.build import SIZE, Home, compress, snapshot_data
from tests.tools.history.recorded import SCHEMA, Recorded, on_an_extra_table, random_transaction
from tests.tools.history.test_history import check

BEGIN = 1_750_000_000  # the time of entry 0; one follows each minute
ENTRIES = 100
SNAPSHOT = 50
NUMBERS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 600)"
TABLES = (
    "CREATE TABLE dense(id INTEGER PRIMARY KEY, v, real REAL, at)",
    "CREATE TABLE keyed(k PRIMARY KEY, v, real REAL, at)",
    "CREATE TABLE clustered(v, real REAL, at, k PRIMARY KEY) WITHOUT ROWID",
    "CREATE TABLE long(id INTEGER PRIMARY KEY, v, real REAL, at)",
    "CREATE TABLE made(v, loud AS (v || 'MADE'))",
    f"{NUMBERS} INSERT INTO dense(id, v) SELECT 3 * i, 'common' FROM n",
    f"{NUMBERS} INSERT INTO keyed(k, v) SELECT iif(i % 2, i, 'k' || i), 'common' FROM n",
    "INSERT INTO clustered SELECT v, real, at, k FROM keyed",
)
# Values as SQL, each with texts that find it.
VALUES = {
    "'a Needle'": ["nEEDLE", "a n"],
    "CAST(x'ff00c3' || 'NEEDLE' || x'80' AS BLOB)": ["needle", "\ufffd", "e\ufffd"],
    "CAST(x'e282' || 'bad' AS TEXT)": ["\udc82b", "bad"],
    "'Straße'": ["STRASSE", "ß"],
    "'MASS'": ["maß"],
    "'\u212aelvin ﬁne'": ["kelvin", "FINE"],
    "'ÄRGER ΟΔΟΣ 漢字'": ["ärger", "οδος", "漢"],
    "'grün'": ["GRÜN"],
    "-4711": ["4711", "-47", "11.0"],
    "2.5e-7": ["2.5E-07", "e-"],
    "1": ["1.0"],
    "-9e999": ["-INF", "nf"],
    "9007199254740993": ["740993", "740992.0"],
    "NULL": ["null", "none"],
}
OTHER_TEXTS = ["", "common", "made", "default", "dense", "create table", "177", "2025-06", "voter", "é", "nowhere"]


def statement(chance: Random, entry: int) -> str:
    """A change of rows in TABLES. Most write a time, which is sometimes wrong."""
    table, value, row = (
        chance.choice(["dense", "dense", "keyed", "clustered"]),
        chance.choice([*VALUES]),
        chance.randrange(600),
    )
    key = "id" if table == "dense" else "k"
    time = BEGIN + 60 * entry - chance.choice([*range(40), 10**6])
    at = chance.choice([time, time * 1000, time + 0.5, f"datetime({time}, 'unixepoch')", "at", "at"])
    # Of such a record, the leaf has the first 489 bytes. So a value that follows this filler lies on two pages.
    filler = f"printf('%{chance.choice([479, 479 + SIZE - 4]) - chance.randrange(3)}s', '')"
    long = f"substr({filler} || {value} || printf('%9000s', ''), 1, 8400)"
    return chance.choice(
        [
            f"UPDATE {table} SET v = {value}, at = {at} WHERE {key} = {row // 6 * 6 + 3}",
            f"UPDATE {table} SET real = {value} WHERE {key} = {row // 6 * 6 + 3}",
            f"UPDATE {table} SET at = {at} WHERE {key} % 97 = {row % 97}",
            f"UPDATE {table} SET v = 'COMMON' WHERE {key} % 197 = {row % 197}",  # each row keeps its place
            f"UPDATE {table} SET v = 'gone' WHERE v NOT LIKE 'common'",
            f"UPDATE {table} SET v = printf('%300s', v) WHERE {key} BETWEEN {row} AND {row + 30}",  # others move
            f"DELETE FROM {table} WHERE {key} BETWEEN {row} AND {row + chance.choice([3, 500])}",
            f"INSERT OR REPLACE INTO {table}({key}, v) VALUES ({chance.choice([row, -row, time])}, {value})",
            f"INSERT OR REPLACE INTO long(id, v) VALUES ({row % 4}, {long})",
            f"UPDATE long SET v = {long} WHERE id = {row % 4}",  # may write only an overflow page
            "DELETE FROM long",
            f"INSERT INTO made VALUES ({value})",
        ]
    )


def transaction(chance: Random, entry: int, tables: list[str]) -> list[str]:
    extra = [name for name in tables if name.startswith("extra")]
    draw = chance.random()
    if draw < 0.02:
        return [f"ALTER TABLE {chance.choice(['dense', 'keyed'])} ADD COLUMN c{entry} DEFAULT 'Default'"]
    if draw < 0.06 and extra:
        return on_an_extra_table(chance, extra)
    if draw < 0.2:
        return random_transaction(chance, entry)
    return [statement(chance, entry) for _ in range(chance.choice([1, 1, 1, 2]))]


def build(path: Path, chance: Random) -> list[dict]:
    """Write a `whole` directory, its `archive`, and one whose `older` entries are gone. Returns the rows after each."""
    database = Recorded(path / "library")
    commands, states = [database.run(*SCHEMA, *TABLES) or b""], [database.rows()]
    database.connection.execute(f"PRAGMA secure_delete={chance.randrange(2)}")
    content = b""
    while len(commands) < ENTRIES:
        try:
            command = database.run(*transaction(chance, len(commands) + 1, list(states[-1])))
        except sqlite3.Error:
            database.connection.execute("ROLLBACK")
            continue
        if command:
            commands.append(command)
            states.append(database.rows())
            if len(commands) == SNAPSHOT:
                content = database.content()
    for name, begin in ("whole", 0), ("older", 20):
        (path / name).mkdir()
        home = Home(path / name)
        os.utime(home.path / "metadata1", (BEGIN, BEGIN))
        home.snapshot(SNAPSHOT).write_bytes(compress(snapshot_data(library=(content, b""))))
        for done in range(begin, ENTRIES, 20):
            time = BEGIN + 60 * (done + 20)
            os.utime(home.write(done + 1, commands[done : done + 20]), (time, time))
    assert within("archive", str(path / "whole"), str(path / "archive")).code == 0
    return states


def found(path: Path, selection: Selection) -> tuple[list[HistoryEntry], HiddenEntries]:
    with find_data([str(path)]) as places, selection.open(places) as (_, steps, hidden):
        return list(steps), hidden


@contextmanager
def plain_way(steps: list[HistoryEntry] | None = None) -> Iterator[None]:
    """Decode every cell, or take these `steps`, which were found so."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("dqshell.tools.history.sieve.Sieve.sift", lambda *_: None)
        for module in "changes", "following", "trees":
            patch.setattr(f"dqshell.tools.history.{module}.differing_offsets", lambda *_: None)
        if steps is not None:
            patch.setattr("dqshell.tools.history.selection.history", lambda *_, **__: iter(steps))
        yield


def compare(path: Path, seed: int, most_texts: int) -> int:
    """Returns the number of changes that were compared."""
    chance = Random(seed)
    states = build(path, chance)
    texts = [text for texts in VALUES.values() for text in texts] + OTHER_TEXTS
    count = 0
    for place in "whole", "archive", "older":
        with plain_way():
            everything, _ = found(path / place, Selection())
        assert found(path / place, Selection())[0] == everything
        if place == "whole":
            for step in everything:
                check(step, states)  # SQLite is the referee of the plain way
        for text in chance.sample(texts, min(most_texts, len(texts))):
            with plain_way(everything):
                expected = found(path / place, Selection(grep=text))
            assert found(path / place, Selection(grep=text)) == expected, (place, text)
            count += sum(len(step.changes) for step in expected[0])
        selection = Selection(grep=chance.choice(texts), since=f"@{BEGIN + 1800}", last=chance.choice([None, 2]))
        for one in selection, replace(selection, table=chance.choice(["dense", "clustered", "long"])):
            with plain_way():
                expected = found(path / place, one)
            assert found(path / place, one) == expected, (place, one)
    return count


def use_small_limits(patch: pytest.MonkeyPatch) -> None:
    patch.setattr("dqshell.tools.history.history._PAGES_PER_ENTRY", 10**6)  # follow each table
    patch.setattr("dqshell.tools.history.history._LARGE_STEP_CHANGES", 4)
    patch.setattr("dqshell.node_data.replay.moment._MAX_DIRTY_PAGES", 20)


@pytest.mark.slow
@pytest.mark.parametrize("seed", [1])
def test_a_search_misses_no_row_and_keeps_the_times(tmp_path: Path, seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    use_small_limits(monkeypatch)
    assert compare(tmp_path, seed, most_texts=8) > 100


def home_with(path: Path, *transactions: str, encoding: str = "UTF-8") -> Path:
    """A directory with a table t(v, real), and an entry for each of these transactions from 2 on."""
    with sqlite3.connect(path / "library") as connection:
        connection.executescript(f"PRAGMA encoding='{encoding}'; CREATE TABLE t(v, real REAL)")
    connection.close()
    (path / "home").mkdir()
    home, database = Home(path / "home"), Recorded(path / "library")
    home.snapshot(1).write_bytes(snapshot_data(library=(database.content(), b"")))
    home.write(2, [database.run(*one.split(";")) or b"" for one in transactions])
    return home.path


def entries(home: Path, text: str) -> list[int]:
    return [step.event.index for step in found(home, Selection(grep=text))[0]]


@pytest.mark.parametrize("value", VALUES)
def test_each_kind_of_value_is_found_when_it_comes_and_when_it_goes(tmp_path: Path, value: str) -> None:
    insert = f"INSERT INTO t VALUES ({value}, {value})"
    home = home_with(tmp_path, insert, "UPDATE t SET v = '', real = ''", "UPDATE t SET v = '?'")
    for text in VALUES[value]:
        assert entries(home, text) == ([] if value == "NULL" else [2, 3]), text


def test_a_text_is_found_wherever_a_page_ends_in_it(tmp_path: Path) -> None:
    places = [*range(478, 488), *range(4570, 4580)]  # the leaf has 489 bytes of the record, and the next page 4,092
    values = [f"substr(printf('%{place}s%s%9000s', '', 'NéÉdle', ''), 1, 8400)" for place in places]
    home = home_with(tmp_path, *[f"INSERT INTO t(v) VALUES ({value})" for value in values], "DELETE FROM t")
    assert entries(home, "néédle") == list(range(2, len(places) + 3))


def test_a_change_on_an_overflow_page_is_found_beside_another_on_its_leaf(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    use_small_limits(monkeypatch)
    home = home_with(
        tmp_path,
        "INSERT INTO t(v) VALUES (printf('%9000s', 'thread')), ('a'), ('b'), ('c')",
        "UPDATE t SET v = printf('%9000s', 'needle') WHERE rowid = 1; UPDATE t SET v = 'd' WHERE rowid = 4",
        "UPDATE t SET v = 'e' WHERE rowid = 4",
    )
    assert within("archive", str(home), str(tmp_path / "archive")).code == 0
    followed, _ = found(tmp_path / "archive", Selection(table="t", grep="needle"))
    assert entries(home, "needle") == [step.event.index for step in followed] == [3]


def test_values_that_no_record_holds_are_found(tmp_path: Path) -> None:
    home = home_with(
        tmp_path,
        "INSERT INTO t(rowid) VALUES (4711); CREATE TABLE made(a, b AS (upper(a) || 'dle'))",
        "ALTER TABLE t ADD COLUMN added DEFAULT x'6e6565646c65'",
        "INSERT INTO made VALUES ('nee')",
        "DELETE FROM t",
    )
    assert (entries(home, "needle"), entries(home, "4711")) == ([4, 5], [2, 5])


def test_a_text_is_found_in_utf_16(tmp_path: Path) -> None:
    assert entries(home_with(tmp_path, "INSERT INTO t(v) VALUES ('Needle')", encoding="UTF-16le"), "needle") == [2]


def test_a_large_transaction_that_does_not_match_alters_no_time(tmp_path: Path) -> None:
    large = f"{NUMBERS} INSERT INTO t(v) SELECT i FROM n, (VALUES (1), (2))"
    home = home_with(tmp_path, "INSERT INTO t(v) VALUES ('Needle')", large, f"INSERT INTO t(v) VALUES ({BEGIN + 60})")
    for file in home.iterdir():
        time = BEGIN if file.name == "metadata1" else BEGIN + 3600
        os.utime(file, (time, time))
    assert found(home, Selection(grep="needle"))[0] == found(home, Selection())[0][:1]


def test_a_search_reports_the_rows_that_cannot_be_decoded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    home = home_with(tmp_path, "INSERT INTO t(v) VALUES ('a')")
    create = TableDecoder._create
    monkeypatch.setattr(TableDecoder, "_create", lambda self, sql: create(self, sql.replace("(v,", "(v NEWER(,")))
    [step], _ = found(home, Selection(grep="needle"))
    assert [change.change for change in step.changes] == [UNREADABLE]


def test_only_the_rows_of_a_matching_entry_are_decoded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    others = [f"INSERT INTO t VALUES (datetime({BEGIN + entry}, 'unixepoch'), {entry})" for entry in range(20)]
    home = home_with(tmp_path, "INSERT INTO t(v) VALUES ('Needle')", *others)
    decoded, decode = [], TableDecoder.decode

    def watched(table, cells, read):
        decoded.extend([table.name] * len(cells))
        return decode(table, cells, read)

    monkeypatch.setattr(TableDecoder, "decode", watched)
    assert (entries(home, "needle"), decoded.count("t")) == ([2], 1)


if __name__ == "__main__":
    with pytest.MonkeyPatch.context() as patch:
        use_small_limits(patch)
        for number in range(parser_with_size("sieve", __doc__).parse_args().size):
            with TemporaryDirectory() as directory:
                print(number, compare(Path(directory), number, most_texts=100), flush=True)
