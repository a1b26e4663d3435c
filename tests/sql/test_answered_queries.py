"""Queries whose answers have arrived already are shown together, and nothing but the time differs."""

import random

import pytest

from tests.cli.program import within

SET_UP = """
CREATE TABLE t (id INTEGER PRIMARY KEY, a, born DATETIME);
WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < 900)
INSERT INTO t SELECT x, CASE x % 4 WHEN 0 THEN 'a,' || x WHEN 1 THEN x / 8.0 WHEN 2 THEN x'4142' END, x FROM c;
"""
RARE = ["SELECT id, a FROM t", "SELECT born FROM t WHERE id = {}", "SELECT 1 WHERE 0", "SELECT 'x' AS other, {}"]


@pytest.mark.sampled(3)
@pytest.mark.parametrize("mode", ["list", "quote", "list -H", "csv -H", "tsv -H", "insert -H", "json -H", "table -H"])
def test_the_output_is_that_of_one_query_after_another(mode, cluster, database):
    options = ["-f", *mode.split()]
    chance = random.Random(42)
    texts = [chance.choice(RARE) if chance.random() < 0.05 else "SELECT id, a FROM t WHERE id = {}" for _ in range(600)]
    script = "".join(f"{text.format(number)};\n" for number, text in enumerate(texts)) + "SELECT nothing FROM t;\n"
    words = ["-s", ",".join(cluster.addresses), database]
    assert within(*words, SET_UP).code == 0
    ahead = within(*words, *options, stdin=f"{script}SELECT 'not run';\n".encode())
    one_by_one = within(*words, *options, "--keep-going", stdin=script.encode())
    assert ahead.stdout.count("\n") > 1000
    assert (ahead.code, ahead.stdout) == (1, one_by_one.stdout)
    assert "line 601: " in ahead.stderr
