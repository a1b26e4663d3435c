"""Random histories on random schemas. Plain Python and sqlite3's sqldiff are the referees."""

import json
import os
import re
import shutil
import sqlite3
import subprocess
from collections import Counter
from contextlib import closing
from random import Random

import pytest

from tests.cli.program import within
from tests.tools.diff.referee import counts_in, random_change, random_table, run, true_counts

SEEDS = range(int(os.environ.get("DQSHELL_TEST_SEEDS", "40")))


@pytest.mark.parametrize("seed", SEEDS)
def test_the_counts_and_the_listed_rows_are_those_of_plain_python(seed, tmp_path):
    chance, old, new = Random(seed), tmp_path / "old.db", tmp_path / "new.db"
    with closing(sqlite3.connect(new, isolation_level=None)) as file:
        file.execute("PRAGMA synchronous=OFF")
        for number in range(4):
            file.execute(random_table(chance, f"t{number}"))
        for _ in range(150):
            random_change(chance, file)
        shutil.copy(new, old)
        for _ in range(chance.choice((1, 5, 60))):
            random_change(chance, file)
    expected = true_counts(old, new)
    done = within("diff", str(old), str(new), "-f", "json")
    assert counts_in(done) == expected, done
    assert done.code == (6 if json.loads(done.stdout) else 0)
    for table, counts in expected.items():
        rows = json.loads(within("diff", str(old), str(new), "--table", table, "-f", "json").stdout)
        kinds = Counter(row["change"] for row in rows)
        assert (kinds["insert"], kinds["delete"], kinds["update"]) == counts


@pytest.mark.parametrize("seed", SEEDS[::4])
def test_the_counts_are_those_of_sqldiff(seed, tmp_path):
    """sqldiff follows SQLite's lenient `=`, so these values are equal for it only if they are for us."""
    chance, old, new = Random(seed), tmp_path / "old.db", tmp_path / "new.db"

    def changes(count):
        for _ in range(count):
            table, a, b = chance.choice(("plain", "pair", "named")), chance.randrange(30), chance.randrange(3)
            yield chance.choice(
                (
                    f"INSERT OR IGNORE INTO {table} VALUES ({a}, {b}, {chance.choice(('NULL', '1', 'zeroblob(2)'))});",
                    f"UPDATE {table} SET c = {b} WHERE a = {a};",
                    f"DELETE FROM {table} WHERE a = {a} AND b = {b};",
                )
            )

    tables = """CREATE TABLE plain (a INTEGER PRIMARY KEY, b, c); CREATE TABLE named (a TEXT PRIMARY KEY, b, c);
        CREATE TABLE pair (a, b, c, PRIMARY KEY (b, a)) WITHOUT ROWID;"""
    shutil.copy(run(old, f"BEGIN; {tables} {''.join(changes(300))} COMMIT"), new)
    run(new, f"BEGIN; {''.join(changes(100))} COMMIT")
    summary = subprocess.check_output(["sqldiff", "--primarykey", "--summary", old, new], text=True)
    lines = re.findall(r"(\w+): (\d+) changes, (\d+) inserts, (\d+) deletes", summary)
    expected = {table: (int(added), int(deleted), int(changed)) for table, changed, added, deleted in lines}
    assert len(expected) == 3
    found = counts_in(within("diff", str(old), str(new), "-f", "json"))
    assert found == {table: counts for table, counts in expected.items() if any(counts)}
