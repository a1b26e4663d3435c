"""A blank cell among numbers is a missing number, unless the file tells an empty text from NULL."""

from __future__ import annotations

import os

import pytest

from tests.cli.program import within


@pytest.fixture
def run(cluster, database, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def run(command, *words):
        done = within(command, "-s", cluster.addresses[0], database, *words)
        assert done.code == 0, done
        return done.stdout.split()

    return run


@pytest.mark.parametrize(
    ("file", "content", "values"),
    [
        ("a.tsv", "id\tn\n1\t9.5\n2\t\n3\t100.25\n", ["9.5", "NULL", "100.25"]),
        ("a.tsv", "n\tid\r\n9\t1\r\n\t2\r\n", ["9", "NULL"]),
        ("a.txt", "id\tn\n1\t9\n2\t\n", ["9", "NULL"]),
        ("a.csv", "id;n\n1;9\n2;\n", ["9", "NULL"]),
        ("a.csv", '"id","n"\n"1","9"\n"2",""\n', ["9", "NULL"]),
        ("a.csv", '"id"|"n"\n1|9\n2|""\n', ["9", "NULL"]),
        ("a.jsonl", '{"n":9}\n{"id":2}\n', ["9", "NULL"]),
        # Here, it is an empty text.
        ("a.tsv", "id\tn\n1\tx\n2\t\n", ["'x'", "''"]),
        ("a.tsv", "id\tn\n1\t\n2\t\n", ["''", "''"]),
        ("a.tsv", "id\tn\n1\t9\n2\t\n3\t\\N\n", ["'9'", "''", "NULL"]),
        ("a.csv", 'id,n\n1,9\n2,""\n', ["'9'", "''"]),
    ],
)
def test_a_blank_cell_is_read_as_the_file_means_it(run, tmp_path, file, content, values):
    (tmp_path / file).write_bytes(content.encode())
    run("import", file, "--table", "t")
    assert run("sql", "SELECT quote(n) FROM t") == values


@pytest.mark.slow
@pytest.mark.parametrize("file", ["a.tsv", "a.tsv.gz", "a.csv"])
def test_an_empty_text_among_digits_survives_our_own_export(run, tmp_path, file):
    try:
        os.setxattr(tmp_path, "user.test", b"")
    except OSError:
        pytest.skip("this file system has no extended attributes")
    run("sql", "CREATE TABLE t(id, n TEXT); INSERT INTO t VALUES (1, '9'), (2, '')")
    run("export", "t", "-H", "-o", file)
    run("import", file, "--table", "u")
    assert run("sql", "SELECT quote(n) FROM u") == ["'9'", "''"]
