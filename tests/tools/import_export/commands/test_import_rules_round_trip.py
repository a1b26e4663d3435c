"""An export that is imported into a table of the same form gives the same values and types. The tables are random."""

from math import inf
from pathlib import Path

import pytest

from tests.tools.import_export.commands.import_tables import AWKWARD, chance, named_options, table

__all__ = ["chance", "table"]

KINDS = ["", "TEXT", "VARCHAR(9)", "BLOB", "INTEGER", "REAL", "NUMERIC", "BYTEA", "UUID"]
NUMBERS = [0, 7, -3, 2**63 - 1, -(2**63), 10**15, 2.5, 3.0, 0.1 + 0.2, 1e-7, 1e300, inf, -inf]
BLOBS = [b"", b"A", b"[]", b"\0\xff"]
LOOKALIKES = ["7", "-3", "2.5", "3.0", "1.30", "12e4", "+7", ".5", "1e999", str(10**15), r"\x", r"\x41", r"\x4F"]
TEXTS = [*AWKWARD, r"\x4", r"\x41 42", r"\N", r"a,\N,b", "a\\", r"a\"b", r"\134x41", r"\u005cx41", "_x005C_x41", "NULL"]
TEXTS += ["=1+1", "'=1+1", "''@daily", "-Xmx2g", "'", "1'000", "1,5", "1,234", "# note", "(2 rows)", "{}", "Inf", ""]


def random_table(table, chance, values_for, first=()):
    """A table and its rows, and an empty one of the same form. Some columns have only a few of the values."""
    kinds = [*first, *chance.sample(KINDS, chance.choice([1, 2, len(KINDS), len(KINDS)]))]
    pools = [values_for(kind) for kind in kinds]
    pools = [chance.choice([pool, pool, chance.sample(pool, 2)]) for pool in pools]
    rows = [list(map(chance.choice, pools)) for _ in range(chance.choice([1, 5, 25]))]
    definition = f"({', '.join(f'c{place} {kind}' for place, kind in enumerate(kinds))})"
    original = table(definition, rows)
    return original, original.sql("SELECT * FROM {t}"), table(definition)


@pytest.mark.parametrize("format", ["csv", "tsv", "json", "jsonl", "xlsx", "csv.gz"])
def test_an_unedited_export_comes_back_exactly(table, chance, format):
    for _ in range(5):
        original, rows, again = random_table(table, chance, lambda _: [None, *NUMBERS, *BLOBS, *LOOKALIKES, *TEXTS])
        options = chance.choice([[], ["-H"]])
        file = original.export(f"t.{format}", *options)
        assert again.load(file, *options) == rows, file.read_bytes()


def fitting_values(kind):
    """Without its marks, an export may have only numbers for a column whose type names a number."""
    if kind == "CHAR(5)":  # its quotes show that the numbers in a column without a type are numbers
        return ["01067", "80331"]
    if kind in ("INTEGER", "REAL", "NUMERIC"):
        return [None, *NUMBERS]
    left_out = {r"a,\N,b", "" if kind in ("BYTEA", "UUID") else None}  # which suggests escapes, and which means NULL
    return [None, *NUMBERS, *BLOBS, *LOOKALIKES, *(text for text in TEXTS if text not in left_out)]


@pytest.mark.parametrize("format", ["csv", "jsonl"])
def test_a_pipe_or_a_copy_comes_back_exactly_or_is_refused_with_the_way_on(table, chance, format):
    for _ in range(8):
        original, rows, again = random_table(table, chance, fitting_values, ["CHAR(5)"])
        file = chance.choice(["-", f"copy.{format}"])
        data = original.dqshell("export", original.name, "-H", "-f", format).bytes
        if file != "-":
            data = original.export(f"t.{format}", "-H").read_bytes()
        done = again.run(data, "-H", "-q", file=file)
        if done.code:
            assert (done.code, again) == (2, []), (done, data)
            again.load(data, "-H", *named_options(done)[0], file=file)
        assert again == rows, data


def test_an_update_tells_keys_apart_that_look_alike(table):
    rows = [[7], ["7"], [b"A"], [r"\x41"]]
    file = table("(key UNIQUE)", rows).export("t.csv", "-H")
    assert table("(key UNIQUE)").load(file, "-H", "--on-conflict", "update") == rows


def test_other_programs_read_a_marked_text_as_any_other(table):
    t = table("(a TEXT, b, c)", [["7", "7", "7"], [r"\x41", 7, None], [b"A", None, None]])
    assert t.export("t.csv").read_text().split() == ['"7","7","7"', r'"\x41",7,', r"\x41,,"]
    assert t.export("t.tsv").read_text().split() == ["7", r"\067", "7", r"\134x41", "7", r"\N", r"\\x41", r"\N", r"\N"]
    assert t.dqshell("sql", "-f", "csv", f"SELECT a FROM {t.name} LIMIT 2").stdout.split() == ["7", r"\x41"]


def test_the_copy_of_psql_takes_an_export_and_does_not_guess_at_a_copy(table):
    rows = [[b"A", "7"], [r"\x41", 7]]
    file = table("(a TEXT, b)", rows).export("t.csv")
    Path("copy.csv").write_bytes(file.read_bytes())
    for name, code, stored in ("t.csv", 0, rows), ("copy.csv", 1, []):
        t = table("(a TEXT, b)")
        assert (t.dqshell("sql", rf"\copy {t.name} from {name} csv").code, t) == (code, stored)
