"""Hostile values of every type, sent through every way in and out. Each comes back as it was, with its type."""

import json
import random
import struct
from collections.abc import Sequence
from math import inf, isfinite
from pathlib import Path

import pytest

from dqshell.commands.sql.interpreter import Interpreter
from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox
from dqshell.tools.import_export.commands.export_command import settings_for
from dqshell.tools.import_export.exporting import TableExport, export_to_file
from dqshell.tools.import_export.importing.file_import import Import
from dqshell.tools.import_export.importing.import_plan import ImportPlan, form_of
from dqshell.tools.import_export.importing.import_source import ImportSource
from dqshell.wire.values import Value
from tests.cli.program import within
from tests.memory import Shell, console, said

type Row = tuple[Value, ...]

pytestmark = pytest.mark.slow

TABLES = {
    "mixed": "s TEXT, b BLOB, i INTEGER, r REAL, id INTEGER NOT NULL",
    "single": "s TEXT",  # a NULL is an empty line in csv
    "bare": "s TEXT, i INTEGER",
    # Files that look like something else.
    "separated": "s TEXT",
    "separated_later": "s TEXT",
    "quoted": "s TEXT",
    "marked": "s TEXT",
    "json": "s TEXT, i INTEGER",
}

INTEGERS = (0, -1, 2**63 - 1, -(2**63), 2**53 + 1, 10**15, 10**15 - 1, 1234567890123456789)
REALS = (0.1 + 0.2, 1 / 3, 3.0, 1e15, 1e16, 123456789012345680.0, 1e300, -2.5e-7, 5e-324, 1.7976931348623157e308)
REALS += (inf, -inf, 2.2250738585072014e-308, 4.35, 0.1, 9007199254740993.0, 1e22, 1e23)
# SQLite 3.40 or 3.46 reads these digits as a neighbour.
REALS += (33.324268, 7.800983, 0.937327172721863, 7.302197548185505e68, -1.4469645353928485e-296, 7.57247068982417e-306)
TEXTS = (
    *("", " ", "NULL", "null", "\\N", "\\", "\\\\", "\\n", "a\\", "\\x41", "\\x", "x'41'", "'", '"', '""', "''", "`"),
    *("=1+1", "+1", "-1", "@x", "007", "1e5", "1.50", "123e4567", "+4930123456", "12345678901234567890", "true", "Inf"),
    *(
        "a,b",
        "a;b",
        "a|b",
        "a\tb",
        "a b ",
        " a",
        "\t",
        "\n",
        "\r",
        "\r\n",
        "a\nb",
        "a\rb",
        "a\r\nb\r\n",
        'say "hi", "x"',
    ),
    *(
        "\ufeff",
        "\ufeffid",
        "é",
        "日本語",
        "👩\u200d👩\u200d👧",
        "e\u0301",
        "\u2028",
        "\x85",
        "\x01",
        "\x1a",
        "\x1b[31m",
        "\x7f",
    ),
    *("_x0041_", "<b>&amp;</b>", "]]>", "--", "; DROP TABLE mixed; --", "/*", "%s {0}", "2024-01-31", "26:03:00", "#"),
    *("[1]", "{", '{"a": 1}', "sep=;", "_x0041\x01", "x" * 9000),
)
BLOBS = (
    b"",
    b"\0",
    b"ab\0cd",
    b"text",
    b"\\x41",
    b"\xff\xfe",
    b"\n\r\t,\"'",
    bytes(range(256)),
    b"\x1f\x8b",
    b"\xef\xbb\xbf",
)


def values(chance: random.Random) -> dict[str, list[Row]]:
    """The rows of each table."""
    reals = [number for (number,) in struct.iter_unpack("d", chance.randbytes(8 * 200)) if isfinite(number)]
    pieces = "".join(text for text in TEXTS if len(text) < 9)
    texts = ["".join(chance.choices(pieces, k=chance.randrange(1, 9))) for _ in range(100)]
    blobs = [chance.randbytes(chance.randrange(1, 20)) for _ in range(20)]
    columns: list[list[Value]] = [[*TEXTS, *texts], [*BLOBS, *blobs], [*INTEGERS], [*REALS, *reals]]
    count = max(map(len, columns)) + 20
    for column in columns:
        column += [None] * 5
        column += chance.choices(column, k=count - len(column))
        chance.shuffle(column)
    mixed = [*zip(*columns, range(count), strict=True), (None, None, None, None, -1)]
    return {
        "mixed": mixed,
        "single": [(text,) for text in (None, "", *TEXTS, "x", "", None)],
        "bare": [],
        "separated": [("a|b",), ("c|d",)],
        "separated_later": [("x",), ("y",), *[(f"{number}|b",) for number in range(3000)]],
        "quoted": [('"a"',), ('"b"',)],
        "marked": [("\ufeffid",), ("x",)],
        "json": [("[{", 1)],
    }


class Databases:
    """The original, and databases that get its values."""

    def __init__(self, cluster: Sandbox, name: str) -> None:
        self.servers = ",".join(cluster.addresses)
        self.original = name
        self._cluster = cluster
        self.rows = values(random.Random(7))
        with self.open(name) as session:
            for table, columns in TABLES.items():
                session.run(f"CREATE TABLE {table} ({columns})")
            session.run("BEGIN")
            for table, rows in self.rows.items():
                for row in rows:
                    session.run(f"INSERT INTO {table} VALUES ({','.join('?' * len(row))})", row)
            session.run("COMMIT")

    def open(self, name: str) -> Session:
        return Session(self._cluster.addresses, name, create=True)

    def check(self, name: str, tables: Sequence[str] = tuple(TABLES)) -> None:
        """Compare all values with what was put in."""
        with self.open(name) as session:
            for table in tables:
                found = session.run(f"SELECT * FROM {table} ORDER BY rowid").fetchall()
                for one, expected in zip(found, self.rows[table], strict=False):
                    assert list(map(repr, one)) == list(map(repr, expected)), table
                assert len(found) == len(self.rows[table]), table


@pytest.fixture(scope="module")
def databases(cluster: Sandbox) -> Databases:
    return Databases(cluster, "round-trips")


def test_parameters(databases: Databases) -> None:
    databases.check(databases.original)


def test_parameters_of_the_command_line(databases: Databases) -> None:
    options = [word for number, text in enumerate(TEXTS) for word in ("--param", f"p{number}:text={text}")]
    query = f"SELECT {', '.join(f':p{number}' for number in range(len(TEXTS)))}"
    done = within("-s", databases.servers, *options, "-f", "json", databases.original, query)
    assert done.code == 0, done
    assert tuple(json.loads(done.stdout)[0].values()) == TEXTS


@pytest.mark.sampled(6)
@pytest.mark.parametrize(
    "name", ["csv", "tsv", "json", "jsonl", "xlsx", "csv.gz", "csv.zst", "tsv.bz2", "json.xz", "jsonl.zip"]
)
@pytest.mark.parametrize("has_header", [False, True])
def test_files(name: str, has_header: bool, databases: Databases, database: str, tmp_path: Path) -> None:
    said_by = console()
    with databases.open(databases.original) as session, databases.open(database) as other:
        for table, columns in TABLES.items():
            path = str(tmp_path / f"{table}.{name}")
            settings = settings_for(path)
            settings.headers = has_header
            work = TableExport(session, console(), table, settings).run
            export_to_file(console(), work, settings, path, lambda: None)
            other.run(f"CREATE TABLE {table} ({columns})")
            form = form_of(path, "tsv" if "tsv" in name else "")  # this file lacks the marks that the command sets
            plan = ImportPlan(path, table, form=form, header=has_header and "json" not in name)
            with ImportSource.open(path) as source:
                code = Import(other, said_by, plan).run(source)
            assert code == 0, said(said_by.environment.stderr)
    databases.check(database)


INSERTS = "".join(f".mode insert {table}\nSELECT * FROM {table};\n" for table in TABLES)


@pytest.mark.slow
@pytest.mark.parametrize("script", [".dump\n", INSERTS])
def test_sql(script: str, databases: Databases, database: str) -> None:
    output = console()
    with databases.open(databases.original) as session:
        text = Shell(Interpreter(session, output)).run(script)
    with databases.open(database) as session:
        if script == INSERTS:
            for table, columns in TABLES.items():
                session.run(f"CREATE TABLE {table} ({columns})")
        shell = Shell(Interpreter(session, output))
        shell.run(text)
        assert shell.errors == ""
    databases.check(database)


@pytest.mark.slow
@pytest.mark.parametrize("dump", [".dump", ".dump --newlines"])
def test_many_reals_as_sql(dump: str, databases: Databases, database: str) -> None:
    """SQLite misreads the shortest digits of about one number in 3,000."""
    chance = random.Random(3)
    reals = [chance.randrange(10**9) / 10 ** chance.randrange(10) for _ in range(20_000)]
    reals += [chance.random() * 10.0 ** chance.randrange(-323, 308) for _ in range(20_000)]
    with databases.open(database) as session:
        session.run("CREATE TABLE t (r)")
        session.run("BEGIN")
        for at in range(0, len(reals), 250):
            session.run(f"INSERT INTO t VALUES {','.join(['(?)'] * 250)}", reals[at : at + 250])
        session.run("COMMIT")
        script = within("-s", databases.servers, database, dump, "DROP TABLE t").stdout
        assert within("-s", databases.servers, database, stdin=script).code == 0
        found = session.run("SELECT r FROM t ORDER BY rowid").fetchall()
    assert [real for real, (back,) in zip(reals, found, strict=True) if real != back] == []


def test_a_backup(databases: Databases, database: str, tmp_path: Path) -> None:
    path = str(tmp_path / "copy.db")
    assert within("-s", databases.servers, "backup", databases.original, path).code == 0
    assert within("-s", databases.servers, "restore", path, database).code == 0
    databases.check(database)
