"""The batches of an import grow with the indexes of its table, as far as that harms nobody."""

import pytest

from dqshell.system import clock
from tests.cli.conftest import on_sim
from tests.driver.simulated import NEWEST, V1_18_1
from tests.facts import Facts

__all__ = ["on_sim"]

ROWS = 45_000
KEYED = "CREATE TABLE u (n TEXT PRIMARY KEY)"
SHUFFLED = [number * 7919 % ROWS for number in range(ROWS)]
FIXED, GROWING = [10, 10, 10, 10, 5], [10, 10, 20, 5]


def load(on_sim, numbers, *options):
    return on_sim("import", "db", "-", "--table", "u", *options, stdin="".join(f"{number}\n" for number in numbers))


def thousands(sim) -> list[int]:
    """The thousands of rows in each batch."""
    batches = [0]
    for _, sql in sim.requests:
        if sql.startswith('INSERT INTO "u"'):
            batches[-1] += sql.count("?")
        elif "COMMIT" in sql:
            batches.append(0)
    return [round(rows / 1000) for rows in batches if rows]


@pytest.mark.parametrize(
    ("schema", "numbers", "options", "batches"),
    [
        (KEYED, SHUFFLED, (), GROWING),
        (KEYED, SHUFFLED, ("--batch", "10000"), FIXED),
        (f"{KEYED}; CREATE TRIGGER noted AFTER INSERT ON u BEGIN SELECT 1; END", SHUFFLED, (), FIXED),
        ("CREATE TABLE u (n TEXT PRIMARY KEY REFERENCES u)", SHUFFLED, (), FIXED),
        ("CREATE TABLE u (n)", SHUFFLED, (), FIXED),
        ("CREATE TABLE u (n INTEGER PRIMARY KEY)", range(ROWS), (), FIXED),
        ("CREATE TABLE u (n INTEGER PRIMARY KEY)", SHUFFLED, (), GROWING),
    ],
    ids=["key", "--batch", "trigger", "self-reference", "no index", "rising rowids", "random rowids"],
)
def test_which_batches_grow(sim, on_sim, schema, numbers, options, batches):
    sim.sqlite.executescript(schema)
    assert load(on_sim, numbers, *options).code == 0
    assert thousands(sim) == batches


def test_batches_do_not_grow_if_other_writers_would_wait_long(sim, on_sim, monkeypatch):
    sim.sqlite.execute(KEYED)
    monkeypatch.setattr(sim, "fault_for", lambda _: clock.sleep(0.11))  # a batch has 40 requests
    assert load(on_sim, SHUFFLED).code == 0
    assert thousands(sim) == FIXED


@pytest.mark.parametrize(("kind", "largest"), [(V1_18_1, 10), (NEWEST, 3)])
def test_batches_shrink_if_each_row_may_change_a_page_and_the_node_could_crash(sim, on_sim, kind, largest):
    sim.kind = kind
    sim.sqlite.executescript("""CREATE TABLE u (n UNIQUE); CREATE INDEX again ON u (n DESC);
        WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT 14000)
        INSERT INTO u SELECT printf('%900d!', n) FROM c""")
    assert load(on_sim, range(12_000)).code == 0
    assert max(thousands(sim)) == largest


def test_a_bad_row_in_a_large_batch_keeps_the_rows_before_it_at_little_cost(sim, on_sim):
    sim.sqlite.execute(KEYED)
    done = load(on_sim, [*SHUFFLED[:39_000], 0, *SHUFFLED[39_000:]])
    assert (done.code, done.stderr) == (1, Facts("--skip 39000")), done
    assert [int(n) for (n,) in sim.sqlite.execute("SELECT n FROM u ORDER BY rowid")] == SHUFFLED[:39_000]
    assert sim.count("COMMIT") < 50


def test_a_missing_dbstat_does_not_harm_the_users_transaction(sim, on_sim, tmp_path):
    sim.sqlite.executescript(f"{KEYED}; CREATE TABLE dbstat (other)")
    (tmp_path / "u.csv").write_text("".join(f"{number}\n" for number in range(2000)))
    done = on_sim("db", stdin=f"BEGIN;\n.import --csv {tmp_path / 'u.csv'} u\nCOMMIT;\n")
    assert (done.code, sim.sqlite.execute("SELECT count(*) FROM u").fetchall()) == (0, [(2000,)]), done
