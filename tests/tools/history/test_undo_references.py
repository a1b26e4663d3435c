"""An undo gives no row another parent than it had, and takes no parent from a later row."""

import pytest

from tests.data_directory.build import command, first_page
from tests.tools.history.undoing import ELECTION, UNREADABLE, in_doubt, refused, undo_of, undone


def schema(user_key="", grant_key="", action="ON DELETE CASCADE"):
    return (
        f"CREATE TABLE users(id INTEGER PRIMARY KEY {user_key}, name UNIQUE, n)",
        f"CREATE TABLE grants(id INTEGER PRIMARY KEY {grant_key}, user REFERENCES users {action}, role)",
        "INSERT INTO users VALUES (1, 'ann', 0), (2, 'bob', 0)",
        "INSERT INTO grants VALUES (7, 2, 'admin')",
    )


USERS = schema()
REVOKE, DEMOTE = "DELETE FROM grants WHERE id = 7", "UPDATE grants SET role = 'guest' WHERE id = 7"
BOB, EVE = "DELETE FROM users WHERE id = 2", "INSERT INTO users VALUES (2, 'eve', 0)"
RENAME, COUNT = "UPDATE users SET name = 'rob' WHERE id = 2", "UPDATE users SET n = n + 1 WHERE id = 2"
GUEST, CY = "INSERT INTO grants VALUES (8, 2, 'guest')", "INSERT INTO users VALUES (3, 'cy', 0)"
ADMIN = "+grants(7, 2, 'admin')"
PROMOTED = ADMIN, "-grants(7, 2, 'guest')"


def grant(id, user):
    return f"INSERT INTO grants VALUES ({id}, {user}, 'guest')"


def by_name(action="DEFERRABLE INITIALLY DEFERRED"):
    """Notes refer to users by a value that can move from one row to another."""
    return USERS[0], f"CREATE TABLE notes(id INTEGER PRIMARY KEY, name REFERENCES users(name) {action})", USERS[2]


NOTE, ANN_IS_BOB = "INSERT INTO notes VALUES (5, 'bob')", "UPDATE users SET name = 'bob' WHERE id = 1"


# The parent of a row that is taken back.


@pytest.mark.parametrize(
    ("between", "end"),
    [
        ([COUNT], undone(ADMIN, "+users(2, 'bob', 1)")),
        ([RENAME], in_doubt("grants 7")),
        ([(BOB, EVE)], in_doubt("grants 7")),
        ([BOB, EVE], refused("grants 7")),
    ],
)
def test_a_parent_that_comes_back_too_must_have_been_the_same_in_between(tmp_path, between, end):
    assert undo_of(tmp_path, USERS, REVOKE, *between, BOB, back=[2, 3 + len(between)]) == end


def test_what_happened_to_a_key_before_a_row_referred_to_it_is_no_obstacle(tmp_path):
    end = undo_of(tmp_path, USERS, CY, (BOB, EVE, GUEST), "DELETE FROM grants", BOB, back=[2, 4, 5])
    assert end == undone("+grants(8, 2, 'guest')", "+users(2, 'eve', 0)", "-users(3, 'cy', 0)")


def test_what_had_the_key_after_a_parent_was_deleted_is_no_obstacle(tmp_path):
    assert undo_of(tmp_path, USERS, BOB, EVE, BOB) == undone(ADMIN, "+users(2, 'bob', 0)")


def test_a_row_whose_successor_has_the_same_foreign_key_still_needs_its_own_parent(tmp_path):
    assert undo_of(tmp_path, USERS, REVOKE, BOB, EVE, grant(7, 2), back=[2, 5]) == refused("users 2")


@pytest.mark.parametrize(("later", "since"), [([BOB], []), ([BOB, EVE], []), ([], [BOB]), ([], [COUNT])])
def test_a_partial_undo_leaves_out_only_the_row_that_has_lost_its_parent(tmp_path, later, since):
    end = undo_of(tmp_path, (*USERS, grant(6, 1)), "DELETE FROM grants", *later, since=since, partial=True)
    assert end._replace(said=end.said[-1:]) == undone("+grants(6, 1, 'guest')", naming=["grants 7"])


def test_a_row_that_refers_to_nothing_needs_no_parent(tmp_path):
    end = undo_of(tmp_path, (*USERS, REVOKE, grant(7, "NULL")), REVOKE, "DELETE FROM users")
    assert end == undone("+grants(7, None, 'guest')")


@pytest.mark.parametrize("column", ["name", "author"])
def test_a_row_does_not_come_back_to_a_value_that_the_undo_takes_from_its_holder(tmp_path, column):
    tables = [statement.replace("name REFERENCES", f"{column} REFERENCES") for statement in by_name()]
    transactions = (*tables, NOTE), "DELETE FROM notes", RENAME, ANN_IS_BOB
    assert undo_of(tmp_path, *transactions, back=[2, 4]) == refused("notes 5")


@pytest.mark.parametrize("column", ["name", "author"])
def test_a_row_does_not_come_back_to_another_holder_of_its_value(tmp_path, column):
    users = schema(user_key="AUTOINCREMENT")[0]
    notes = f"CREATE TABLE notes(id INTEGER PRIMARY KEY, {column} REFERENCES users(name))"
    end = undo_of(tmp_path, (users, notes, USERS[2], NOTE), "DELETE FROM notes", RENAME, ANN_IS_BOB)
    assert end == refused("users 1")


def test_each_row_follows_its_parent_from_its_own_entry(tmp_path):
    transactions = REVOKE, (BOB, EVE, GUEST), "UPDATE grants SET role = 'other'"
    assert undo_of(tmp_path, USERS, *transactions, back=[2, 4]) == in_doubt("users 2")


def test_a_parent_that_is_in_doubt_for_two_rows_is_named_once(tmp_path):
    assert undo_of(tmp_path, (*USERS, GUEST), REVOKE, "DELETE FROM grants", RENAME, back=[2, 3]) == in_doubt("users 2")


def test_a_row_follows_its_present_parent_only_since_it_has_moved_there(tmp_path):
    end = undo_of(tmp_path, USERS, DEMOTE, CY, "UPDATE grants SET user = 3", back=[2, 4])
    assert end == undone(ADMIN, "-grants(7, 3, 'guest')")


DOORS = *USERS, "CREATE TABLE doors(grant REFERENCES grants)", "INSERT INTO doors VALUES (7)"


def test_a_parent_may_move_to_a_new_parent_of_its_own(tmp_path):
    moves = "UPDATE grants SET user = 1", BOB, EVE, "UPDATE grants SET user = 2"
    assert undo_of(tmp_path, DOORS, "DELETE FROM doors", *moves) == undone("+doors(7)")


def test_a_row_stays_away_if_the_parent_of_its_parent_has_changed_after_the_log(tmp_path):
    end = undo_of(tmp_path, DOORS, "DELETE FROM doors", since=[RENAME], partial=True)
    assert (end.verdict, len(end.said), end.changes) == ("refused", 3, [])


@pytest.mark.parametrize(("key", "end"), [("", refused("users 2")), ("AUTOINCREMENT", undone(*PROMOTED))])
def test_a_row_with_autoincrement_is_the_same_whatever_became_of_its_parent(tmp_path, key, end):
    assert undo_of(tmp_path, schema(grant_key=key), DEMOTE, since=[RENAME]) == end


@pytest.mark.parametrize(
    ("value", "is_compared"),
    [
        ("'2026-01-01 10:00:00'", False),
        ("hex(zeroblob(500))", True),
        ("hex(zeroblob(500)) || 'x'", False),
        ("zeroblob(1000)", True),
        ("zeroblob(1001)", False),
    ],
)
def test_times_and_long_values_of_a_parent_may_change_after_the_log(tmp_path, value, is_compared):
    end = undo_of(tmp_path, (*USERS, f"UPDATE users SET n = {value}"), REVOKE, since=["UPDATE users SET n = 1"])
    assert end == (refused("users 2") if is_compared else undone(ADMIN))


@pytest.mark.parametrize("key", ["UNIQUE(a, b)", "PRIMARY KEY(a, b)", "UNIQUE(a, b), PRIMARY KEY(c)"])
def test_a_parent_is_followed_whatever_its_key_is(tmp_path, key):
    tables = f"CREATE TABLE p(a, b, c, {key})", "CREATE TABLE c(a, b, FOREIGN KEY(a, b) REFERENCES p(a, b))"
    parent = "INSERT INTO p VALUES (1, 2, 'x')"
    first = *tables, parent, "INSERT INTO c VALUES (1, 2)"
    assert undo_of(tmp_path, first, "DELETE FROM c", "DELETE FROM p", parent) == in_doubt("p")


def test_a_row_follows_its_parent_from_its_first_entry_if_it_has_not_moved(tmp_path):
    transactions = DEMOTE, (BOB, EVE, grant(7, 2)), "UPDATE grants SET role = 'other'"
    assert undo_of(tmp_path, USERS, *transactions, back=[2, 4]) == in_doubt("users 2")


def test_a_foreign_key_counts_only_for_its_own_tables(tmp_path):
    first = *USERS, "CREATE TABLE t(id INTEGER PRIMARY KEY, user)"
    assert undo_of(tmp_path, first, "INSERT INTO t VALUES (2, 2)", since=[RENAME]) == undone("-t(2, 2)")


# An update that may have been a deletion and a new row.

TIME = "'2026-01-01 10:00:00'"


@pytest.mark.parametrize(
    ("columns", "row", "update", "is_certain"),
    [
        ("id INTEGER PRIMARY KEY, a, b", "2, 'x', 0", "a = 'y'", False),
        ("id INTEGER PRIMARY KEY, a, b", "2, 'x', 0", "a = NULL", False),
        ("id INT PRIMARY KEY, a, b", "2, 'x', 0", "a = 'y'", False),
        ("id INTEGER PRIMARY KEY AUTOINCREMENT, a, b", "2, 'x', 0", "a = 'y'", True),
        ("id TEXT PRIMARY KEY, a, b", "2, 'x', 0", "a = 'y'", True),
        ("id UNIQUE, a, b, PRIMARY KEY(b, id)", "2, 'x', 0", "a = 'y'", True),
        ("id INTEGER PRIMARY KEY, a, b", "2, 'x', 0", "b = 1", True),
        ("id INTEGER PRIMARY KEY, a, b", "2, 'x', 'x'", "b = 'y'", False),
        ("id INTEGER PRIMARY KEY, a, b", "2, 'x', x'00'", "b = x'01'", False),
        ("id INTEGER PRIMARY KEY, a, b", f"2, 'x', {TIME}", "b = NULL", True),
        ("id INTEGER PRIMARY KEY, a UNIQUE, b", "2, 5, 'x'", "b = 'y'", True),
        ("id INTEGER PRIMARY KEY, a UNIQUE, b", "2, 5, 'x'", "a = 6", False),
        ("id INTEGER PRIMARY KEY, a UNIQUE, b", "2, 5, 'x'", "a = NULL", False),
        ("id INTEGER PRIMARY KEY, a UNIQUE, b", "2, NULL, 'x'", "b = 'y'", False),
        ("id INTEGER PRIMARY KEY, a UNIQUE, b UNIQUE", "2, 5, 5", "a = 6", True),
        ("id INTEGER PRIMARY KEY, a UNIQUE, b UNIQUE", "2, 5, 5", "a = 6, b = 6", False),
        ("id INTEGER PRIMARY KEY, a, b, UNIQUE(a, b)", "2, 5, 5", "a = 6", False),
        ("id INTEGER PRIMARY KEY, a, b", "2, 0, 0", "a = 1", True),  # the row 3 was there all the time
    ],
)
def test_an_update_of_a_parent_leaves_a_doubt_unless_the_manual_says_otherwise(
    tmp_path, columns, row, update, is_certain
):
    tables = f"CREATE TABLE p({columns})", "CREATE TABLE c(id REFERENCES p(id))"
    rows = f"INSERT INTO p VALUES ({row}), (3, 9, 9)", "INSERT INTO c VALUES (2)"
    end = undo_of(tmp_path, (*tables, *rows), "DELETE FROM c", f"UPDATE p SET {update} WHERE id = 2")
    assert end == (undone("+c(2)") if is_certain else in_doubt("p 2"))


NUMBERS = (
    "CREATE TABLE p(id INTEGER PRIMARY KEY, n)",
    "CREATE TABLE c(id REFERENCES p)",
    "INSERT INTO p VALUES (1, 0), (2, 0)",
    "INSERT INTO c VALUES (2)",
)
EMPTY, GREATER, UPDATE = "DELETE FROM c", "INSERT INTO p VALUES (3, 0)", "UPDATE p SET n = 1 WHERE id = 2"


@pytest.mark.parametrize(
    ("transactions", "back"),
    [
        ([EMPTY, UPDATE, GREATER], [2]),
        ([EMPTY, UPDATE, GREATER], [2, 4]),
        ([(EMPTY, GREATER), "DELETE FROM p WHERE id = 3", UPDATE, GREATER], [2]),
    ],
)
def test_a_greater_id_that_came_later_removes_no_doubt(tmp_path, transactions, back):
    end = undo_of(tmp_path, NUMBERS, *transactions, back=back)
    assert (end.changes, end.said[-1:]) == ([], in_doubt("p 2").said)


def test_a_key_of_two_numbers_leaves_no_doubt(tmp_path):
    tables = "CREATE TABLE p(id, b, n, PRIMARY KEY(id, b))", "CREATE TABLE c(id, b, FOREIGN KEY(id, b) REFERENCES p)"
    first = *tables, "INSERT INTO p VALUES (2, 2, 0)", "INSERT INTO c VALUES (2, 2)"
    assert undo_of(tmp_path, first, EMPTY, UPDATE) == undone("+c(2, 2)")


def test_a_value_in_a_new_column_leaves_no_doubt(tmp_path):
    migration = "ALTER TABLE p ADD COLUMN more", "UPDATE p SET more = 1"
    assert undo_of(tmp_path, NUMBERS, EMPTY, migration) == undone("+c(2)")


def test_one_greater_id_that_was_there_all_the_time_is_enough(tmp_path):
    first = *NUMBERS, "INSERT INTO p VALUES (4, 0)"
    assert undo_of(tmp_path, first, EMPTY, UPDATE, GREATER) == undone("+c(2)")


@pytest.mark.parametrize(
    ("target", "value", "with_it", "is_held"),
    [
        ("users", 2, [], True),
        ("users(name)", "'ann'", [], False),
        ("users", 1, [], False),
        ("others", 2, [], False),
        ("users", 2, ["INSERT INTO pins VALUES (1)"], False),
    ],
)
def test_only_a_row_in_a_table_that_was_not_written_shows_that_its_parent_stayed(
    tmp_path, target, value, with_it, is_held
):
    tables = "CREATE TABLE others(id INTEGER PRIMARY KEY)", f"CREATE TABLE pins(id REFERENCES {target})"
    first = *USERS, *tables, "INSERT INTO others VALUES (2)", f"INSERT INTO pins VALUES ({value})"
    assert undo_of(tmp_path, first, REVOKE, (RENAME, *with_it)) == (undone(ADMIN) if is_held else in_doubt("users 2"))


def test_a_table_of_several_pages_counts_as_written_if_one_of_them_is(tmp_path):
    pins = "CREATE TABLE pins(id REFERENCES users, n, filling)"
    rows = [f"INSERT INTO pins VALUES (2, {number}, zeroblob(3000))" for number in range(3)]
    later = RENAME, "UPDATE pins SET n = 9 WHERE n = 2"
    assert undo_of(tmp_path, (*USERS, pins, *rows), REVOKE, later) == in_doubt("users 2")


def test_a_row_that_came_after_an_update_does_not_show_that_its_parent_stayed(tmp_path):
    assert undo_of(tmp_path, USERS, REVOKE, RENAME, GUEST) == in_doubt("users 2")


@pytest.mark.parametrize(("key", "end"), [("", in_doubt("users 2")), ("AUTOINCREMENT", undone(ADMIN))])
def test_an_unreadable_entry_leaves_a_doubt_about_a_parent_without_autoincrement(tmp_path, key, end):
    assert undo_of(tmp_path, schema(user_key=key), REVOKE, UNREADABLE) == end


def test_a_row_in_doubt_still_needs_its_parent(tmp_path):
    first = USERS[1], USERS[0], *USERS[2:]
    assert undo_of(tmp_path, first, DEMOTE, UNREADABLE, since=[RENAME]).verdict == "refused"


def test_elections_and_the_entries_of_another_database_do_not_count(tmp_path):
    other = command("other", [1], [first_page(1)])
    assert undo_of(tmp_path, USERS, REVOKE, COUNT, other, ELECTION, COUNT) == undone(ADMIN)


# The children of a row that is taken back.


@pytest.mark.parametrize("action", ["", "ON DELETE CASCADE", "ON DELETE SET NULL"])
@pytest.mark.parametrize("is_in_log", [False, True])
def test_a_new_row_stays_for_a_later_child_but_its_first_child_goes(tmp_path, action, is_in_log):
    later, since = ([grant(9, 3)], []) if is_in_log else ([], [grant(9, 3)])
    end = undo_of(tmp_path, schema(action=action), (CY, grant(8, 3)), *later, since=since, partial=True)
    assert end == undone("-grants(8, 3, 'guest')", naming=["users 3"])


def test_a_new_row_stays_with_a_child_that_stays(tmp_path):
    end = undo_of(tmp_path, USERS, (CY, grant(8, 3)), "UPDATE grants SET role = 'other'", partial=True)
    assert end == refused("grants 8", "users 3")


def test_a_new_row_goes_while_the_table_of_its_children_comes_back(tmp_path):
    end = undo_of(tmp_path, USERS, (CY, "DROP TABLE grants"))
    assert end == undone("+table grants", ADMIN, "-users(3, 'cy', 0)")


def test_a_name_is_taken_back_while_the_table_of_its_children_comes_back(tmp_path):
    end = undo_of(tmp_path, USERS, (RENAME, "DROP TABLE grants"))
    assert end == undone("+table grants", ADMIN, "+users(2, 'bob', 0)", "-users(2, 'rob', 0)")


@pytest.mark.parametrize(
    ("change", "later", "end"),
    [
        (COUNT, COUNT, undone(*PROMOTED, naming=["users 2"])),
        (RENAME, RENAME.replace("rob", "roy"), refused("users 2", "grants 7")),
        (COUNT, REVOKE, undone("+users(2, 'bob', 0)", "-users(2, 'bob', 1)", naming=["grants 7"])),
    ],
)
def test_an_updated_parent_and_its_child_stay_together_only_if_it_may_be_another(tmp_path, change, later, end):
    assert undo_of(tmp_path, USERS, (change, DEMOTE), later, partial=True) == end


def test_a_parent_that_may_be_another_stays_with_its_new_child(tmp_path):
    end = undo_of(tmp_path, (*USERS, REVOKE), (BOB, EVE, GUEST), since=["UPDATE grants SET role = 1"], partial=True)
    assert end == refused("grants 8", "users 2")


def test_a_child_does_not_come_back_to_a_successor_with_the_same_values_that_stays(tmp_path):
    again = EVE.replace("eve", "bob")
    end = undo_of(tmp_path, USERS, BOB, again, back=[2, 3], since=[COUNT], partial=True)
    assert end == refused("users 2", "grants 7")


def test_a_successor_with_the_same_name_stays_with_its_child(tmp_path):
    successor = "INSERT INTO users VALUES (2, 'bob', 5)", GUEST
    since = ["UPDATE grants SET role = 1"]
    end = undo_of(tmp_path, (*USERS, REVOKE), BOB, successor, back=[2, 3], since=since, partial=True)
    assert end == refused("grants 8", "users 2")


def test_a_parent_that_is_back_already_is_not_inserted_again(tmp_path):
    end = undo_of(tmp_path, (*USERS, REVOKE), BOB, since=[EVE.replace("eve", "bob")], partial=True)
    assert end == refused()


def test_a_cascade_within_a_table_is_noticed(tmp_path):
    table = "CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, u UNIQUE, up REFERENCES t(u) ON UPDATE CASCADE)"
    first = table, "INSERT INTO t VALUES (1, 'a', NULL)"
    assert undo_of(tmp_path, first, "UPDATE t SET u = 'b'", "INSERT INTO t VALUES (2, 'c', 'b')") == refused("t 2")


def test_a_row_that_comes_back_does_not_get_a_child_that_its_successor_got_after_the_log(tmp_path):
    first = *schema(user_key="AUTOINCREMENT"), REVOKE
    assert undo_of(tmp_path, first, BOB, EVE, back=[2, 3], since=[GUEST]) == refused("users 2")


def test_children_keep_a_value_that_goes_back_to_its_earlier_holder(tmp_path):
    moved = BOB, "INSERT INTO users VALUES (3, 'bob', 0)"
    end = undo_of(tmp_path, (*by_name(), NOTE), CY.replace("3", "4"), "UPDATE notes SET id = 6", moved, back=[2, 4])
    assert end == undone("+users(2, 'bob', 0)", "-users(3, 'bob', 0)", "-users(4, 'cy', 0)")


@pytest.mark.parametrize(
    ("later", "verdict"),
    [([NOTE], "refused"), ([NOTE, "DELETE FROM notes"], "undone"), ([NOTE, "UPDATE notes SET name = NULL"], "undone")],
)
def test_a_value_does_not_go_back_while_a_later_row_refers_to_its_new_holder(tmp_path, later, verdict):
    assert undo_of(tmp_path, by_name(), (RENAME, ANN_IS_BOB), *later).verdict == verdict


def test_a_child_of_the_old_holder_does_not_hide_an_older_row_that_has_moved_to_the_new_one(tmp_path):
    tables = [statement.replace("PRIMARY KEY", "PRIMARY KEY AUTOINCREMENT") for statement in by_name()]
    older, moves = "INSERT INTO notes VALUES (4, NULL)", "UPDATE notes SET name = 'bob' WHERE id = 4"
    end = undo_of(tmp_path, tables, CY, older, NOTE, (RENAME, ANN_IS_BOB), moves, back=[2, 5])
    assert end == refused("users 2")


@pytest.mark.parametrize(("partial", "changes"), [(False, 0), (True, 4)])
def test_a_later_child_that_would_follow_its_parent_is_named(tmp_path, partial, changes):
    end = undo_of(tmp_path, by_name("ON UPDATE CASCADE"), RENAME, NOTE.replace("bob", "rob"), partial=partial)
    assert (end.said, len(end.changes)) == (refused("notes 5").said, changes)


NAMED_BACK = undone("+users(2, 'bob', 0)", "-users(2, 'rob', 0)")


@pytest.mark.parametrize(
    ("key", "later", "since", "end"),
    [
        ("", [GUEST], [], in_doubt("users 2")),
        ("", [GUEST, "DELETE FROM grants WHERE id = 8"], [], in_doubt("users 2")),
        ("", [grant(8, 1)], [grant(9, 1)], NAMED_BACK),
        ("", [], [GUEST], refused("grants")),
        ("AUTOINCREMENT", [GUEST], [grant(9, 2)], NAMED_BACK),
    ],
)
def test_an_update_that_may_be_a_new_row_stays_if_its_children_have_changed(tmp_path, key, later, since, end):
    assert undo_of(tmp_path, (*schema(user_key=key), REVOKE), RENAME, *later, since=since) == end


def test_children_that_changed_before_such_an_update_are_no_obstacle(tmp_path):
    end = undo_of(tmp_path, USERS, CY, REVOKE, RENAME, back=[2, 4])
    assert end == undone(*NAMED_BACK.changes, "-users(3, 'cy', 0)")


def test_all_such_updates_stay_if_one_has_lost_a_child_after_the_log(tmp_path):
    end = undo_of(tmp_path, USERS, "UPDATE users SET name = name || '!'", since=[REVOKE], partial=True)
    assert end == refused("grants", "users 1", "users 2")


# References that no foreign key declares.


@pytest.mark.parametrize(
    ("column", "refers"),
    [
        *[(name, True) for name in ("Person_ID", "key", "ref", "made_by", "owner", "parent", "user", "the_users_one")],
        *[(name, False) for name in ("amount", "idea", "kind_id REFERENCES kinds", "id INTEGER PRIMARY KEY")],
        ("id INT PRIMARY KEY", True),
    ],
)
def test_a_partial_undo_guesses_references_from_the_names_of_columns(tmp_path, column, refers):
    tables = USERS[0], "CREATE TABLE kinds(id INTEGER PRIMARY KEY)", USERS[1], f"CREATE TABLE t({column})"
    first = *tables, USERS[2], "INSERT INTO kinds VALUES (2)", "INSERT INTO t VALUES (2)"
    end = undo_of(tmp_path, first, (BOB, "DELETE FROM t"), EVE, partial=True)
    assert end == (refused("users 2", "t") if refers else undone("+t(2)", naming=["users 2"]))


def test_a_row_comes_back_to_a_guessed_parent_that_was_only_updated(tmp_path):
    first = USERS[0], USERS[2], "CREATE TABLE t AS SELECT 2 user_id"
    end = undo_of(tmp_path, first, (COUNT, "DELETE FROM t"), COUNT, partial=True)
    assert end == undone("+t(2)", naming=["users 2"])


# Whether a row has lived from one entry to another.


def test_a_row_may_move_to_a_parent_that_the_same_entry_inserts(tmp_path):
    assert undo_of(tmp_path, DOORS, "DELETE FROM doors", (CY, "UPDATE grants SET user = 3")) == undone("+doors(7)")


def test_a_table_that_had_no_rowids_has_moved_none(tmp_path):
    tables = "CREATE TABLE p(a UNIQUE PRIMARY KEY) WITHOUT ROWID", "CREATE TABLE c(a REFERENCES p(a))"
    first = *tables, "INSERT INTO p VALUES (1), (2)", "INSERT INTO c VALUES (1)"
    migration = "CREATE VIEW w AS SELECT 1", "UPDATE p SET a = 3 WHERE a = 2"
    copy = "CREATE TABLE new(a UNIQUE)", "INSERT INTO new SELECT * FROM p", "DROP TABLE p"
    end = undo_of(tmp_path, first, "DELETE FROM c", migration, (*copy, "ALTER TABLE new RENAME TO p"))
    assert end == undone("+c(1)")


def test_a_new_row_is_not_taken_for_an_equal_one_that_was_inserted_later(tmp_path):
    assert undo_of(tmp_path, USERS, CY, "DELETE FROM users WHERE id = 3", CY) == in_doubt("users 3")


# The later children of a row.


def test_a_child_that_came_between_two_changes_of_a_row_keeps_its_value_from_going_back(tmp_path):
    assert undo_of(tmp_path, by_name(), (RENAME, ANN_IS_BOB), NOTE, COUNT, back=[2, 4]) == refused("users 2")


def test_a_child_that_came_between_two_updates_of_its_parent_leaves_a_doubt(tmp_path):
    assert undo_of(tmp_path, (*USERS, REVOKE), RENAME, GUEST, COUNT, back=[2, 4]) == in_doubt("users 2")


def test_a_child_that_went_before_an_update_does_not_hide_an_older_row_that_has_moved_there_since(tmp_path):
    transactions = CY, grant(8, 1), REVOKE, RENAME, "UPDATE grants SET user = 2"
    assert undo_of(tmp_path, USERS, *transactions, back=[2, 5]) == in_doubt("users 2")


@pytest.mark.parametrize(
    ("tables", "child"),
    [
        (["CREATE TABLE p(a COLLATE NOCASE UNIQUE)", "CREATE TABLE c(up REFERENCES p(a) ON DELETE CASCADE)"], "c"),
        (["CREATE TABLE p(a COLLATE NOCASE UNIQUE, up REFERENCES p(a) ON DELETE CASCADE)"], "p"),
    ],
)
def test_a_new_row_stays_for_a_child_in_any_table_that_spells_its_key_otherwise(tmp_path, tables, child):
    transactions = "INSERT INTO p(a) VALUES ('x')", f"INSERT INTO {child}(up) VALUES ('X')"
    assert undo_of(tmp_path, tables, *transactions, partial=True) == refused("p 1")


def test_a_parent_that_may_be_another_stays_with_whichever_of_its_children_stays(tmp_path):
    change, since = (BOB, EVE, GUEST, grant(9, 2), grant(10, 2)), ["UPDATE grants SET role = 0 WHERE id = 9"]
    end = undo_of(tmp_path, (*USERS, REVOKE), change, since=since, partial=True)
    assert end == undone("-grants(8, 2, 'guest')", "-grants(10, 2, 'guest')", naming=["grants 9", "users 2"])


def test_a_new_row_stays_for_a_newer_child_although_its_first_one_is_gone(tmp_path):
    swap = "DELETE FROM grants WHERE id = 8", grant(9, 3)
    assert undo_of(tmp_path, USERS, (CY, grant(8, 3)), swap, partial=True) == refused("users 3")


def test_a_cascade_is_noticed_although_the_undo_also_inserts_a_parent(tmp_path):
    moved = BOB, "INSERT INTO users VALUES (3, 'bob', 0)"
    assert undo_of(tmp_path, by_name("ON DELETE CASCADE"), moved, since=[NOTE]) == refused("notes 5")


# The later parents of a row.


def test_a_parent_that_comes_back_too_is_followed_from_the_first_change_of_its_child(tmp_path):
    assert undo_of(tmp_path, USERS, REVOKE, (BOB, EVE), grant(7, 2), BOB, back=[2, 4, 5]) == in_doubt("grants 7")


def test_none_of_several_rows_comes_back_to_the_successor_of_their_parent(tmp_path):
    end = undo_of(tmp_path, (*USERS, GUEST), "DELETE FROM grants", BOB, EVE, partial=True)
    assert end == refused("users 2", "grants 7", "grants 8")


def test_an_updated_row_does_not_go_back_to_the_successor_of_a_guessed_parent(tmp_path):
    first = USERS[0], USERS[2], "CREATE TABLE t AS SELECT 2 user_id"
    end = undo_of(tmp_path, first, (BOB, "UPDATE t SET user_id = 1"), EVE, partial=True)
    assert end == refused("users 2", "t 1")


def test_a_child_that_refers_to_the_new_value_of_a_parent_does_not_show_that_it_stayed(tmp_path):
    first = *USERS, by_name()[1], NOTE, grant(8, 1)
    assert undo_of(tmp_path, first, "DELETE FROM grants WHERE id = 8", (RENAME, ANN_IS_BOB)) == in_doubt("users 1")


def test_a_child_in_the_table_of_its_parent_does_not_show_that_it_stayed(tmp_path):
    first = *USERS, "ALTER TABLE users ADD COLUMN boss REFERENCES users", "UPDATE users SET boss = 2 WHERE id = 1"
    assert undo_of(tmp_path, first, REVOKE, RENAME) == in_doubt("users 2")
