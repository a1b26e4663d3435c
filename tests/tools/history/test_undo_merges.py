"""A partial undo sets back the columns that a mistake has changed, and keeps later changes of the others."""

import sqlite3
from contextlib import closing
from random import Random

import pytest

from dqshell.applications import by_name
from tests.cli.program import within
from tests.facts import Facts
from tests.tools.history.undoing import History, run, typed, undo_of, undone

MISTAKE, SALE = "UPDATE p SET price = 0", "UPDATE p SET stock = stock - 1"
NUMBERS = "CREATE TABLE p(id INTEGER PRIMARY KEY, price, stock)", "INSERT INTO p VALUES (1, 10, 5), (2, 20, 6)"


def products(id="INTEGER PRIMARY KEY", more=""):
    rows = "INSERT INTO p(id, name, price, stock) VALUES (1, 'tea', 10, 5), (2, 'jam', 20, 6), (3, 'oil', 30, 7)"
    return f"CREATE TABLE p(id {id}, name, price, stock{more})", rows


@pytest.fixture(params=["in the log", "after its end"])
def after_undo(request, tmp_path):
    """Make the mistake and one later transaction, and undo the first. Gives these columns, and the printed lines."""

    def play(schema, *later, columns="price, stock", mistake=MISTAKE):
        history = History(tmp_path, schema, mistake)
        lines = history.script(2, partial=True)
        history.commit(*later)
        if request.param == "in the log":
            lines = history.script(2, partial=True)
        said, _ = run(history.connection, lines)
        return history.connection.execute(f"SELECT {columns} FROM p ORDER BY id").fetchall(), said

    return play


@pytest.mark.parametrize("id", ["INTEGER PRIMARY KEY", "INTEGER PRIMARY KEY AUTOINCREMENT", "TEXT PRIMARY KEY", ""])
def test_the_prices_come_back_and_the_sales_stay(after_undo, id):
    assert after_undo(products(id), SALE) == ([(10, 4), (20, 5), (30, 6)], [])


def test_a_price_that_was_set_since_stays(after_undo):
    later = "UPDATE p SET price = 11 WHERE id = 1", "UPDATE p SET price = 0.0 WHERE id = 2"
    assert after_undo(products(), SALE, *later) == ([(11, 4), (0, 5), (30, 6)], [Facts("p 1"), Facts("p 2")])


def test_a_row_with_another_text_may_be_another(after_undo):
    rows, said = after_undo(products(), "UPDATE p SET name = 'chai' WHERE id = 1")
    assert (rows, said) == ([(0, 5), (20, 6), (30, 7)], [Facts("p 1", "another")])


def test_rows_with_only_numbers_may_be_others(after_undo):
    assert after_undo(NUMBERS, SALE) == ([(0, 4), (0, 5)], [Facts("p 1", "another"), Facts("p 2", "another")])


@pytest.mark.parametrize("id", ["INTEGER PRIMARY KEY", ""])
@pytest.mark.parametrize("teams", [(1, 1, 1, 1), "aaaa", "aabb", "abcd"])
@pytest.mark.parametrize("saved", [(1, 2, 3), (1, 0, 2, 3)], ids=["one has left", "another order"])
def test_rows_that_are_saved_by_deleting_and_inserting_get_no_values_of_others(after_undo, id, teams, saved):
    def insert(users):
        return [f"INSERT INTO p(user, team) VALUES ({user}, {teams[user]!r})" for user in users]

    table = f"CREATE TABLE p(id {id}, user, team, admin DEFAULT 0)"
    schema = table, *insert(range(4)), "UPDATE p SET admin = 1 WHERE user = 0"
    mistake = "UPDATE p SET admin = 0"
    rows, said = after_undo(schema, "DELETE FROM p", *insert(saved), columns="user, admin", mistake=mistake)
    assert (rows, said) == ([(user, 0) for user in saved], [Facts("p 1", "another")])


@pytest.mark.parametrize("id", ["INTEGER PRIMARY KEY", ""])
@pytest.mark.parametrize(
    ("deleted", "new", "prices"),
    [
        ("3", "(3, 'gift', 0, 7)", [10, 20, 0]),
        ("2, 3", "(2, 'gift', 0, 6), (3, 'bag', 0, 7)", [10, 0, 0]),
        ("3", "(3, 'gift', 0, 7), (4, 'bag', 0, 7)", [10, 20, 0, 0]),
        ("1", "(1, 'gift', 0, 9)", [0, 20, 30]),
    ],
)
def test_another_row_with_the_same_id_gets_no_old_price(after_undo, id, deleted, new, prices):
    rows, _ = after_undo(products(id), f"DELETE FROM p WHERE id IN ({deleted})", f"INSERT INTO p VALUES {new}")
    assert [price for price, _ in rows] == prices


def test_a_text_that_other_rows_have_too_names_no_row(after_undo):
    schema = *products(), "UPDATE p SET name = 'food'"
    rows, _ = after_undo(schema, SALE, "DELETE FROM p WHERE id = 3", "INSERT INTO p VALUES (NULL, 'food', 0, 1)")
    assert rows == [(0, 4), (0, 5), (0, 1)]


def test_a_row_that_vacuum_has_moved_gets_no_old_price(after_undo):
    schema = *products(id=""), "UPDATE p SET name = 'food'"
    rows, _ = after_undo(schema, "DELETE FROM p WHERE id = 1", "COMMIT", "VACUUM", "BEGIN")
    assert rows == [(0, 6), (0, 7)]


@pytest.mark.parametrize("constraint", ["CHECK (stock < 9 OR price = 0)", "UNIQUE (price, stock)"])
def test_a_row_stays_if_old_and_new_values_may_not_fit_together(after_undo, constraint):
    rows, said = after_undo(products(more=f", {constraint}"), "UPDATE p SET stock = 9 WHERE id = 1")
    assert (rows, said) == ([(0, 9), (20, 6), (30, 7)], [Facts("p 1")])


AUDIT = "CREATE TABLE audit(id)", "CREATE TRIGGER a AFTER UPDATE ON p BEGIN INSERT INTO audit VALUES (new.id); END"
DANGLING = (
    "CREATE TABLE audit(id REFERENCES p)",
    "CREATE TRIGGER a AFTER UPDATE OF price ON p WHEN new.stock = 9 BEGIN INSERT INTO audit VALUES (99); END",
)
FREEZE = "CREATE TRIGGER f BEFORE UPDATE OF price ON p WHEN old.stock = 9 BEGIN SELECT raise({}, 'frozen'); END"


@pytest.mark.parametrize(
    "schema",
    [
        *[(*products(), FREEZE.format(action)) for action in ("ABORT", "FAIL", "ROLLBACK")],
        (*products(more=", CHECK (stock < 9 OR price = 0)"), *AUDIT),
        products(more=", CHECK (stock < 9 OR price = 0 OR json(name))"),
        (*products(), *DANGLING),
        (*products(), "CREATE UNIQUE INDEX i ON p(price) WHERE stock > 7", *AUDIT),
    ],
)
def test_a_row_that_rejects_its_old_value_does_not_keep_the_others_from_theirs(tmp_path, schema):
    later = "UPDATE p SET stock = 9 WHERE id = 2", "INSERT INTO p VALUES (4, 'egg', 20, 8)"
    history = History(tmp_path, schema, MISTAKE, later)
    said, _ = run(history.connection, history.script(2, partial=True))
    assert history.connection.execute("SELECT price FROM p ORDER BY id").fetchall() == [(10,), (0,), (30,), (20,)]
    assert Facts("p 2") in said


@pytest.mark.parametrize("value", ["datetime('now')", "old.stamp + 1"])
def test_a_column_that_a_trigger_sets_is_no_obstacle_and_does_not_go_back(after_undo, value):
    stamping = f"UPDATE p SET stamp = {value} WHERE id = new.id"
    trigger = f"CREATE TRIGGER t AFTER UPDATE OF price, stock ON p BEGIN {stamping}; END"
    rows, said = after_undo((*products(more=", stamp DEFAULT 0"), trigger), SALE, columns="price, stock, stamp > 2")
    assert (rows, said[0]) == ([(10, 4, 1), (20, 5, 1), (30, 6, 1)], Facts("stamp"))


def test_a_unique_value_names_its_row_even_if_the_mistake_has_set_it(after_undo):
    schema, mistake = products(more=", UNIQUE (name)"), "UPDATE p SET name = upper(name)"
    assert after_undo(schema, SALE, columns="name, stock", mistake=mistake) == (
        [("tea", 4), ("jam", 5), ("oil", 6)],
        [],
    )


def test_the_advice_leads_to_the_undo_of_only_the_row_that_was_checked(tmp_path):
    members = "CREATE TABLE m(id INTEGER PRIMARY KEY, u, team, admin)", "INSERT INTO m VALUES (1,11,1,1), (2,12,1,1)"
    later = "UPDATE m SET team = 2 WHERE id = 1", "REPLACE INTO m VALUES (2, 13, 1, 0)"
    history = History(tmp_path, members, "UPDATE m SET admin = 0", later)
    connection = history.connection
    with pytest.raises(sqlite3.IntegrityError, match="--partial") as failed:
        connection.executescript(within("history", "--directory", str(history.home), "--undo", "2").stdout)
    sql = typed(str(failed.value))
    with pytest.raises(sqlite3.IntegrityError, match='names the row and ends with "in doubt"') as failed:
        connection.executescript(sql)
    assert "grep" not in str(failed.value)
    lines = [line for line in sql.splitlines() if not ("'m 1'" in line and line.endswith("in doubt"))]
    said, _ = run(connection, lines)
    assert said == [Facts("m 2", "u 12, team 1, admin 1")]
    assert connection.execute("SELECT u, team, admin FROM m").fetchall() == [(11, 2, 1), (13, 1, 0)]


def test_a_doubt_about_a_wide_row_is_short_and_shows_what_differs(tmp_path):
    schema = products(more="".join(f", c{number} DEFAULT 'same'" for number in range(50)))
    [said] = undo_of(tmp_path, schema, MISTAKE, "UPDATE p SET c49 = 'other' WHERE id = 1", partial=True).said
    assert said == Facts("name 'tea'", "price 10", "c49 'same'", "48 more values")


def test_a_doubt_shows_no_secrets(tmp_path, monkeypatch):
    monkeypatch.setattr("dqshell.tools.history.undo.merges.application_of", lambda _: by_name("lxd"))
    schema = products(more=", password DEFAULT 'hunter2', token DEFAULT 'hunter3'")
    later = "UPDATE p SET name = 'chai' WHERE id = 1"
    [said] = undo_of(tmp_path, schema, "UPDATE p SET token = ''", later, partial=True).said
    assert ("name 'tea'" in said, "hunter" in said) == (True, False)


def test_a_sale_between_two_mistakes_stays(tmp_path):
    mistake = "UPDATE p SET price = price * 2 WHERE id = 1"
    end = undo_of(tmp_path, products(), mistake, SALE, mistake, back=[2, 4], partial=True)
    assert end == undone("+p(1, 'tea', 10, 4)", "-p(1, 'tea', 40, 4)")


@pytest.mark.parametrize("seed", range(8))
def test_random_work_ends_as_if_the_mistake_had_not_happened(tmp_path, seed):
    chance = Random(seed)
    schema = products(chance.choice(["INTEGER PRIMARY KEY", ""]))
    history = History(tmp_path, schema, MISTAKE)
    made_at = chance.randrange(8)
    with closing(sqlite3.connect(":memory:")) as referee:
        referee.executescript(";".join(schema))
        for step in range(8):
            if step == made_at:
                lines = history.script(2, partial=True)
            where = f"WHERE rowid = {chance.randint(1, 3)}"
            new = f"INSERT INTO p(name, price, stock) VALUES ('new {step}', 0, 5)"
            replaced = ["DELETE FROM p WHERE rowid = (SELECT max(rowid) FROM p)", new]
            work = chance.choice([[SALE], [new], replaced, [f"UPDATE p SET price = {step + 1} {where}"]])
            history.commit(*work)
            referee.executescript(";".join(work))
        run(history.connection, lines)
        assert list(history.connection.iterdump()) == list(referee.iterdump())
