"""Tables on real nodes, and files as other programs write them, for the tests of docs/reference/import.md.

The examples are seeded. For more of them: ./dev campaign import
"""

import csv
import io
import json
import os
import re
import shlex
import zipfile
from itertools import count, zip_longest
from pathlib import Path
from random import Random

import pytest
from openpyxl import Workbook

from dqshell.driver import Session
from tests.cli.program import within

SEEDS = range(int(os.environ.get("DQSHELL_TEST_SEEDS", "1")))
WORDS = ["Anna", "Bob, Jr.", "5,50", "-3", "007", "a;b", "x|y", "Köln", "日本", "1.1.2024", "it's"]
AWKWARD = [*WORDS, 'say "hi" now', '"quoted"', "two\nlines", "a\ttab", " x "]
# More than the part of a file that is read first.
FILLER = [["0", "x" * 1000]] * 300


class Table:
    """A table that need not exist yet. It is equal to the rows that it has, with their types, so 1 is not 1.0."""

    def __init__(self, session, words, name):
        self._session, self._words, self.name = session, words, name

    def sql(self, text, *values):
        return self._session.run(text.replace("{t}", self.name), values).fetchall()

    def __eq__(self, rows):
        stored = self.sql("SELECT * FROM {t} ORDER BY rowid")
        for found, expected in zip_longest(_shown(stored), _shown(rows)):
            assert found == expected, f"the table has {found} instead of {expected}"
        return True

    __hash__ = None

    @property
    def columns(self):
        return dict(self.sql("SELECT name, type FROM pragma_table_info(?)", self.name))

    @property
    def is_database_empty(self):
        return self.sql("SELECT name FROM sqlite_schema") == []

    def dqshell(self, command, *words, **more):
        return within(command, *self._words, *words, **more)

    def export(self, file, *options):
        done = self.dqshell("export", self.name, "-o", file, *options)
        assert done.code == 0, done
        return Path(file)

    def run(self, data, *options, file="t.csv"):
        """Import `data` from a file with this name, or from a pipe if that is "-". A Path is imported as it is."""
        if isinstance(data, Path):
            return self.dqshell("import", data.name, "--table", self.name, *options)
        if file != "-":
            Path(file).unlink(missing_ok=True)  # with the marks of an export
            Path(file).write_bytes(data.encode() if isinstance(data, str) else data)
        return self.dqshell("import", file, "--table", self.name, *options, stdin=data)

    def load(self, data, *options, file="t.csv"):
        done = self.run(data, *options, file=file)
        assert done.code == 0, (done, file, data if isinstance(data, Path) else data[:600])
        return self

    def rejected(self, data, *options, file="t.csv"):
        """The lines of the bad records, of which there must be some. The other records are imported."""
        done = self.run(data, *options, "--reject", "bad", file=file)
        assert done.code == 1, (done, data[:600])
        return sorted(json.loads(line)["line"] for line in Path("bad").read_text().splitlines())

    def refusal(self, data, *options, file="t.csv"):
        """The options that the refusal of this file names. It must change nothing."""
        Path("bad").write_text("of an earlier run")
        before = self._state()
        done = self.run(data, *options, "-q", "--reject", "bad", file=file)
        assert (done.code, self._state()) == (2, before), (done, data[:600])
        return named_options(done)

    def _state(self):
        rows = self.columns and self.sql("SELECT * FROM {t}")
        return self.sql("SELECT sql FROM sqlite_schema"), rows, Path("bad").read_text()


def _shown(rows):
    return [tuple(map(repr, row)) for row in rows]


def named_options(done):
    """Each option that a message has in backquotes or in a line of its own, as the words that a shell makes of it."""
    return [shlex.split("".join(found)) for found in re.findall(r"(?m)`(-.*?)`|^  (-.*)", done.stderr)]


@pytest.fixture
def table(cluster, database, tmp_path, monkeypatch):
    """Makes a Table with a new name. Without a definition, it does not exist."""
    monkeypatch.chdir(tmp_path)
    numbers = count()

    def table(definition="", rows=()):
        made = Table(session, ("-s", cluster.addresses[0], database), f"t{next(numbers)}")
        if definition:
            made.sql(f"CREATE TABLE {{t}} {definition}")
        if rows:
            marks = ", ".join([f"({', '.join('?' * len(rows[0]))})"] * len(rows))
            made.sql(f"INSERT INTO {{t}} VALUES {marks}", *(value for row in rows for value in row))
        return made

    with Session(cluster.addresses, database, create=True) as session:
        yield table


@pytest.fixture(params=SEEDS)
def chance(request):
    return Random(request.node.name)


def people(chance, words=WORDS):
    """Some rows for the columns id, name and note."""
    return [[id, chance.choice(["Anna", "Bob"]), chance.choice(words)] for id in range(1, chance.randint(3, 20))] + [
        [99, chance.choice(words), "last"]
    ]


def as_csv(rows, delimiter=",", **options):
    file = io.StringIO(newline="")
    csv.writer(file, delimiter=delimiter, **options).writerows(rows)
    return file.getvalue()


def as_lines(rows, delimiter="\t"):
    """As a script writes them, without quotes and escapes."""
    return "".join(delimiter.join(map(str, row)) + "\n" for row in rows)


def as_copy(rows):
    """As PostgreSQL's COPY writes them."""
    escapes = str.maketrans({"\\": r"\\", "\t": r"\t", "\n": r"\n", "\r": r"\r"})
    return as_lines([[r"\N" if value is None else str(value).translate(escapes) for value in row] for row in rows])


def as_json(rows):
    return json.dumps([dict(zip(rows[0], row, strict=True)) for row in rows[1:]], indent=1, ensure_ascii=False)


def as_jsonl(rows):
    return "".join(json.dumps(dict(zip(rows[0], row, strict=True))) + "\n" for row in rows[1:])


def as_xlsx(rows):
    book, file = Workbook(), io.BytesIO()
    for row in rows:
        book.active.append(row)
    book.save(file)
    return file.getvalue()


def save(rows, format):
    """Write rows with a header to a file, and return its path."""
    writers = {"csv": as_csv, "tsv": as_copy, "json": as_json, "jsonl": as_jsonl, "xlsx": as_xlsx}
    path = Path(f"t.{format}")
    data = writers[format](rows)
    path.unlink(missing_ok=True)
    path.write_bytes(data.encode() if isinstance(data, str) else data)
    return path


def zipped(**members):
    file = io.BytesIO()
    with zipfile.ZipFile(file, "w") as archive:
        for name, text in members.items():
            archive.writestr(name, text)
    return file.getvalue()


def changed_zip(data, replacements):
    """A zip archive, such as a workbook, in all of whose files these bytes are replaced."""
    with zipfile.ZipFile(io.BytesIO(data)) as archive:
        parts = {name: archive.read(name) for name in archive.namelist()}
    for old, new in replacements.items():
        parts = {name: part.replace(old, new) for name, part in parts.items()}
    return zipped(**parts)
