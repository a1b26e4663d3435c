"""An undo changes a row only if it is the same one, and says so where the log cannot tell."""

import pytest

from dqshell.applications import by_name
from dqshell.data_directory.header import MAGIC
from tests.cli.program import within
from tests.data_directory.build import SIZE, command, first_page, flip
from tests.facts import Facts
from tests.tools.history.recorded import recorded_home
from tests.tools.history.undoing import (
    ELECTION,
    MEMBERS,
    RECOVERY,
    History,
    RealNode,
    in_doubt,
    refused,
    run,
    typed,
    undo_of,
    undone,
)


def users(key: str = "INTEGER PRIMARY KEY", name: str = "UNIQUE", options: str = "") -> tuple[str, ...]:
    return (
        f"CREATE TABLE users(id {key}, kind, name {name}, n) {options}",
        "CREATE TABLE grants(user_id REFERENCES users ON DELETE CASCADE ON UPDATE CASCADE, role)",
        "INSERT INTO users VALUES (1, 'person', 'ann', 0), (2, 'person', 'bob', 0)",
        "INSERT INTO grants VALUES (1, 'admin'), (2, 'admin')",
    )


DEMOTE, REVOKE = "UPDATE grants SET role = 'guest' WHERE user_id = 2", "DELETE FROM grants WHERE user_id = 2"
BOB, EVE = "DELETE FROM users WHERE id = 2", "INSERT INTO users VALUES (2, 'person', 'eve', 0)"
GUEST, RENAME = "INSERT INTO grants VALUES (2, 'guest')", "UPDATE users SET name = 'rob' WHERE id = 2"
VACUUM = "COMMIT", "VACUUM", "BEGIN"
SCHEMAS = [users(), users(name=""), users("INT PRIMARY KEY", options="WITHOUT ROWID")]


@pytest.mark.sampled(8)
@pytest.mark.parametrize("schema", SCHEMAS)
@pytest.mark.parametrize("change", [DEMOTE, REVOKE])
@pytest.mark.parametrize(
    ("later", "since", "facts"),
    [
        ((BOB, EVE, GUEST), (), ("entry 3", "deleted")),
        (((BOB, EVE, GUEST),), (), ("users 2", "cannot tell", "entry 3")),
        (((EVE.replace("INSERT", "REPLACE"), GUEST),), (), ("users 2", "cannot tell", "entry 3")),
        ((), (BOB, EVE, GUEST), ("users 2", "after entry 2")),
        ((), (BOB, "INSERT INTO users VALUES (2, 'person', 'bob', 1)", GUEST), ("users 2", "after entry 2")),
    ],
)
def test_a_newcomer_does_not_get_the_role_of_a_deleted_user(tmp_path, schema, change, later, since, facts):
    end = undo_of(tmp_path, schema, change, *later, since=since)
    assert (" ".join(end.said), end.changes) == (Facts(*facts), [])


def test_a_child_row_that_the_newcomer_has_too_proves_nothing(tmp_path):
    end = undo_of(tmp_path, (*users(), GUEST), f"{REVOKE} AND role = 'admin'", (BOB, EVE, GUEST))
    assert (" ".join(end.said), end.changes) == (Facts("users 2", "cannot tell", "entry 3"), [])


@pytest.mark.parametrize(
    ("schema", "change", "later"),
    [
        (users(), REVOKE, ("UPDATE users SET kind = 'robot', n = 7",)),  # it keeps a unique value
        (users("INTEGER PRIMARY KEY AUTOINCREMENT"), REVOKE, (RENAME,)),
        (users(), DEMOTE, (RENAME,)),  # the grant was not touched, so its user was not deleted
        (users(name=""), DEMOTE, (RENAME, RENAME.replace("rob", "robert"))),
        (users(), DEMOTE, (DEMOTE.replace("guest", "other"), DEMOTE)),
        (users(), DEMOTE, (VACUUM,)),
        (users(), "DROP TABLE grants", ("UPDATE users SET n = 1",)),
        (users(), DEMOTE, ("DELETE FROM users WHERE id = 1",)),
        (users(), DEMOTE, ("ALTER TABLE users RENAME COLUMN name TO login", "ALTER TABLE users ADD COLUMN more")),
    ],
)
def test_later_changes_of_the_same_rows_are_no_obstacle(tmp_path, schema, change, later):
    end = undo_of(tmp_path, schema, change, *later)
    assert (end.said, "+grants(2, 'admin')" in end.changes) == ([], True)


KEYED = "CREATE TABLE t(k TEXT PRIMARY KEY, v)"
AGAIN = "INSERT INTO t VALUES ('a', 2)"


@pytest.mark.parametrize("table", [KEYED, f"{KEYED} WITHOUT ROWID", "CREATE TABLE t(k, v)"])
@pytest.mark.parametrize(
    "later",
    [
        ("DELETE FROM t", AGAIN),
        ("DROP TABLE t", "{}", AGAIN),
        ("ALTER TABLE t RENAME TO old", "{}", AGAIN),
        ("{new}", AGAIN.replace(" t ", " new "), "ALTER TABLE t RENAME TO old", "ALTER TABLE new RENAME TO t"),
    ],
)
def test_a_row_that_looks_the_same_after_a_break_is_another(tmp_path, table, later):
    statements = [one.format(table, new=table.replace(" t(", " new(")) for one in later]
    end = undo_of(tmp_path, (table, "INSERT INTO t VALUES ('a', 1)"), "UPDATE t SET v = 2", *statements)
    assert (end.said, end.changes) == ([Facts("entry")], [])


def test_a_row_that_got_the_key_of_another_is_left_alone(tmp_path):
    rows = "INSERT INTO t VALUES ('a', 1), ('b', 2)"
    moves = "UPDATE t SET k = 'c' WHERE k = 'a'", "UPDATE t SET k = 'a' WHERE k = 'b'"
    assert undo_of(tmp_path, (KEYED, rows), "UPDATE t SET v = 2", *moves) == in_doubt("entry 4")


def test_a_table_that_one_transaction_has_rebuilt_keeps_its_rows(tmp_path):
    copy = (
        KEYED.replace(" t(", " new("),
        "INSERT INTO new SELECT * FROM t",
        "DROP TABLE t",
        "ALTER TABLE new RENAME TO t",
    )
    assert undo_of(tmp_path, (KEYED, AGAIN), "UPDATE t SET v = 3", copy) == undone("+t('a', 2)", "-t('a', 3)")


def test_a_parent_is_in_doubt_if_its_own_parent_is(tmp_path):
    keys = "CREATE TABLE keys(id INTEGER PRIMARY KEY, user_id REFERENCES users ON DELETE CASCADE)"
    doors = "CREATE TABLE doors(key REFERENCES keys ON DELETE CASCADE)"
    key = "INSERT INTO keys VALUES (1, 2)"
    schema = *users(), keys, doors, key, "INSERT INTO doors VALUES (1)"
    assert undo_of(tmp_path, schema, "DELETE FROM doors", (BOB, EVE, key)) == in_doubt("users 2")


def test_a_user_does_not_come_back_without_a_row_that_his_successor_has_lost(tmp_path):
    """The log shows no change of the grant, because the successor got one that looks the same."""
    assert undo_of(tmp_path, users(), (BOB, EVE, GUEST.replace("guest", "admin")), REVOKE) == in_doubt("users 2")


@pytest.mark.parametrize(("change", "later"), [(RENAME, (GUEST,)), ((BOB, EVE), ()), ((RENAME, GUEST), ())])
def test_a_name_is_taken_back_if_no_doubt_matters(tmp_path, change, later):
    end = undo_of(tmp_path, users(), change, *later)
    assert (end.said, "+users(2, 'person', 'bob', 0)" in end.changes) == ([], True)


def test_an_earlier_undo_can_be_named_with_the_entries_that_it_took_back(tmp_path):
    statements = users(), DEMOTE, BOB, (EVE.replace("eve", "bob"), GUEST)
    end = undo_of(tmp_path, *statements, back=[2, 3, 4])
    assert (end.said, "+grants(2, 'admin')" in end.changes) == ([], True)


def test_a_log_that_damage_ends_early_is_named(tmp_path):
    home, database = recorded_home(tmp_path, users(), DEMOTE)
    undo = "history", "--directory", str(home), "--undo", "2"
    assert within(*undo).stderr == ""
    path = home.write(3, [database.run(BOB) or b""])
    flip(path, path.stat().st_size - 100)
    assert within(*undo).stderr == Facts("warning", "later entries")


def test_the_secrets_of_a_parent_do_not_get_into_the_script(tmp_path, monkeypatch):
    monkeypatch.setattr("dqshell.tools.history.undo.checks.application_of", lambda _: by_name("lxd"))
    tables = "CREATE TABLE config(id INTEGER PRIMARY KEY, key, value)", "CREATE TABLE c(id REFERENCES config)"
    rows = "INSERT INTO config VALUES (1, 'core.trust_password', 'hunter2')", "INSERT INTO c VALUES (1)"
    text = "\n".join(History(tmp_path, (*tables, *rows), "DELETE FROM c").script(2))
    assert ("trust_password" in text, "hunter2" in text) == (True, False)


@pytest.mark.slow
def test_a_node_an_archive_and_an_outdated_archive_all_keep_a_newcomer_a_guest(fresh_cluster, tmp_path):
    node = RealNode(fresh_cluster(1))
    entry = node.commit(";".join([*users(), DEMOTE, ""]))
    outdated = node.archive(tmp_path / "outdated")
    node.commit(f"BEGIN; {BOB}; {EVE}; {GUEST}; COMMIT;")
    archive = node.archive(tmp_path / "new")
    for directory, why in (node.home, "cannot tell"), (archive, "cannot tell"), (outdated, "the log ends"):
        done = node.sql(node.history("--undo", entry, directory=directory))
        assert (done.code, done.stdout) == (1, Facts("users 2", why))
    assert node.sql("SELECT role FROM grants WHERE user_id = 2;").stdout == "guest\n"


# Undos follow each other where the log shows that a row was put back. Otherwise, the advised command works.


BOB_AGAIN = EVE.replace("eve", "bob")
LIKE_BOB = "UPDATE users SET name = 'bob', n = 0 WHERE id = 2"
MISTAKES = DEMOTE, RENAME, BOB, (EVE, GUEST), "UPDATE users SET id = 5 WHERE id = 2", "DELETE FROM users"


@pytest.mark.parametrize("schema", SCHEMAS)
def test_each_undo_brings_the_state_before_its_entry_back(tmp_path, schema):
    history, states = History(tmp_path, schema), []
    for mistake in MISTAKES:
        states.append(history.contents())
        history.commit(*([mistake] if isinstance(mistake, str) else mistake))
    while states:
        assert (history.undo(len(states) + 1).verdict, history.contents()) == ("undone", states.pop())


def test_a_row_that_is_put_back_by_hand_is_the_same_with_autoincrement(tmp_path):
    schema = users("INTEGER PRIMARY KEY AUTOINCREMENT")
    assert undo_of(tmp_path, schema, REVOKE, BOB, BOB_AGAIN) == undone("+grants(2, 'admin')")


@pytest.mark.parametrize("beside", ["SELECT 1", "PRAGMA user_version=1", "UPDATE big SET v = zeroblob(9002)"])
def test_a_row_that_only_looks_the_same_is_in_doubt(tmp_path, beside):
    big = "CREATE TABLE big AS SELECT zeroblob(9000) v", "UPDATE big SET v = zeroblob(9001)"
    assert undo_of(tmp_path, (*users(), *big), REVOKE, BOB, (BOB_AGAIN, beside)) == in_doubt("users 2")


def test_an_older_row_that_was_put_back_does_not_get_the_children_of_its_double(tmp_path):
    history = History(tmp_path, (*users(), REVOKE), BOB, (BOB_AGAIN, GUEST), REVOKE, BOB)
    assert history.undo(2).verdict == "undone"
    assert history.undo(4) == in_doubt("users 2")


def test_a_row_that_an_undo_has_exchanged_for_its_successor_does_not_get_its_children(tmp_path):
    history = History(tmp_path, (*users(), DEMOTE), (BOB, EVE, GUEST), GUEST.replace("guest", "admin"))
    assert [history.undo(entry).verdict for entry in (3, 2, 4)] == ["undone", "undone", "in doubt"]


def test_a_double_that_was_undone_and_redone_is_still_in_doubt(tmp_path):
    history = History(tmp_path, users(), REVOKE, BOB, BOB_AGAIN)
    assert [history.undo(entry).verdict for entry in (4, 5, 2)] == ["undone", "undone", "in doubt"]


def test_an_undo_puts_back_the_double_and_not_the_row_before_it(tmp_path):
    history = History(tmp_path, users(), REVOKE, BOB, BOB_AGAIN, BOB)
    assert [history.undo(entry).verdict for entry in (5, 2)] == ["undone", "in doubt"]


def test_a_row_that_was_away_between_two_undone_entries_does_not_get_the_children_of_that_time(tmp_path):
    history = History(tmp_path, (*users(), REVOKE), "UPDATE users SET n = 1 WHERE id = 1", (BOB, EVE), GUEST, REVOKE)
    history.undo(3)
    assert history.undo(2, 5) == in_doubt("users 2")


@pytest.mark.parametrize(
    ("later", "end"),
    [
        (["ALTER TABLE users ADD c", BOB_AGAIN.replace("0)", "0, 5)")], in_doubt),
        ([EVE, LIKE_BOB], in_doubt),
        ([EVE, "UPDATE users SET n = 1", LIKE_BOB], refused),
    ],
)
def test_a_successor_may_be_the_old_row_only_if_it_gets_the_old_values_at_once(tmp_path, later, end):
    assert undo_of(tmp_path, users(), REVOKE, BOB, *later) == end("users 2")


def test_a_name_that_comes_back_with_all_other_values_is_in_doubt(tmp_path):
    notes = "CREATE TABLE notes(who REFERENCES users (name))", "INSERT INTO notes VALUES ('bob')"
    later = RENAME, "UPDATE users SET n = 1", LIKE_BOB
    assert undo_of(tmp_path, (*users(), *notes), "DELETE FROM notes", *later).verdict == "in doubt"


@pytest.mark.parametrize(("now", "verdict"), [(-7, "undone"), (8, "refused")])
def test_the_application_id_never_changes(tmp_path, now, verdict):
    history = History(tmp_path, (*users(), "PRAGMA application_id=-7"), BOB)
    history.connection.execute(f"PRAGMA application_id={now}")
    assert history.run(history.script(2), keep_going=True).verdict == verdict
    assert history.connection.execute("PRAGMA application_id").fetchall() == [(now,)]


@pytest.mark.parametrize(
    ("transactions", "grants"),
    [
        ((REVOKE, BOB, BOB_AGAIN), [(1, "admin"), (2, "admin")]),
        ((DEMOTE, "DROP TABLE grants", (users()[1], users()[3], DEMOTE)), [(1, "admin"), (2, "admin")]),
        (("DELETE FROM grants", BOB, EVE), [(1, "admin")]),
        ((REVOKE, BOB, EVE), None),
        ((DEMOTE, BOB, EVE, GUEST), None),
    ],
)
def test_only_a_command_that_works_is_advised(tmp_path, transactions, grants):
    history = History(tmp_path, users(), *transactions)
    connection = history.connection
    with pytest.raises(connection.IntegrityError) as failed:
        connection.executescript(within("history", "--directory", str(history.home), "--undo", "2").stdout)
    if grants:
        connection.executescript(typed(str(failed.value)))
        assert connection.execute("SELECT * FROM grants").fetchall() == grants
    else:
        assert str(failed.value).endswith("see the obstacles listed above")
        assert not run(connection, history.script(2, partial=True))[1]


def test_a_partial_undo_that_would_only_erase_the_audit_fails(tmp_path):
    audit = "CREATE TABLE log(n)", "CREATE TRIGGER g AFTER DELETE ON users BEGIN INSERT INTO log VALUES (1); END"
    assert undo_of(tmp_path, (*users(), *audit), BOB, EVE, partial=True).verdict == "refused"


@pytest.mark.parametrize("dropped", ["table t", "view v"])
def test_a_partial_undo_that_restores_only_a_definition_succeeds(tmp_path, dropped):
    schema = "CREATE TABLE t(a)", "CREATE VIEW v AS SELECT 1"
    assert undo_of(tmp_path, schema, f"DROP {dropped}", partial=True) == undone(f"+{dropped}")


def test_a_partial_undo_fires_no_trigger_for_a_row_that_is_back_already(tmp_path):
    audit = "CREATE TABLE log(n)", "CREATE TRIGGER g AFTER UPDATE ON users BEGIN INSERT INTO log VALUES (new.id); END"
    history = History(tmp_path, users(), "UPDATE users SET n = 1", LIKE_BOB, audit)
    history.undo(2, partial=True)
    assert history.connection.execute("SELECT n FROM log").fetchall() == [(1,)]


@pytest.mark.slow
def test_a_node_and_its_archive_tell_an_undo_from_an_insert(fresh_cluster, tmp_path):
    node = RealNode(fresh_cluster(1))
    stamp = "CREATE TRIGGER g AFTER UPDATE ON users BEGIN UPDATE users SET n = datetime() WHERE id = new.id; END"
    _, first, second, third = map(node.commit, [";".join([*users(), stamp]), RENAME, REVOKE, BOB])
    node.commit(node.history("--undo", third))
    node.commit(node.history("--undo", second, directory=node.archive(tmp_path / "archive")))
    done = node.sql(node.history("--undo", first))
    assert (done.code, done.stdout) == (0, Facts("notice", "users.n", "1 row"))
    first, _, _ = map(node.commit, [REVOKE, BOB, BOB_AGAIN])
    done = node.sql(node.history("--undo", first))
    assert (done.code, done.stdout) == (1, Facts("users 2", "cannot tell"))
    node.commit(typed(done.stderr))
    assert node.sql("SELECT name, role FROM users JOIN grants ON id = user_id").stdout == "ann|admin\nbob|admin\n"


# A row that an earlier undo has put back counts as the same row, but only if the log leaves no doubt about that.


STAMP = "CREATE TRIGGER g AFTER UPDATE OF kind ON users BEGIN UPDATE users SET n = datetime() WHERE id = new.id; END"
TOUCH = "UPDATE users SET n = n + 1"
CY = "INSERT INTO users VALUES (3, 'person', 'cy', 0)"
GRANTED = undone("+grants(2, 'admin')")
SIGNED = BOB_AGAIN, "PRAGMA application_id=0"


@pytest.mark.parametrize(
    ("before", "end"),
    [(ELECTION, GRANTED), (MEMBERS, GRANTED), (RECOVERY, in_doubt("users 2"))],
    ids=["election", "members", "recovery"],
)
def test_a_change_on_stopped_nodes_is_not_taken_for_an_undo(tmp_path, before, end):
    assert undo_of(tmp_path, users(), REVOKE, BOB, before, SIGNED) == end


@pytest.mark.parametrize(
    ("places", "end"), [([24, 27, 92, 99], GRANTED), ([28], in_doubt("users 2")), ([91], in_doubt("users 2"))]
)
def test_only_the_counters_and_the_version_of_sqlite_may_differ_in_the_first_page(tmp_path, places, end):
    history = History(tmp_path, users(), REVOKE, BOB)
    entry = bytearray(history.database.run(*SIGNED))
    for place in places:
        entry[entry.index(MAGIC) + place] ^= 1
    repair = command("library", [1], [history.database.content()[:SIZE]])
    history.home.write(4, [bytes(entry), repair])
    assert history.run(history.script(2)) == end


def test_the_first_page_is_compared_with_its_latest_version_in_the_same_database(tmp_path):
    between = "PRAGMA user_version=1", command("other", [1], [first_page(1)])
    assert undo_of(tmp_path, users(), REVOKE, BOB, *between, SIGNED) == GRANTED


def test_of_two_first_pages_in_an_entry_the_last_counts(tmp_path):
    history = History(tmp_path, users(), REVOKE, BOB)
    pages = []
    for statements in SIGNED, ["PRAGMA user_version=1"]:
        entry = history.database.run(*statements)
        pages += [entry[at : at + SIZE] for at in range(entry.index(MAGIC), len(entry), SIZE)]
    history.home.write(4, [command("library", [1, 2, 3, 1], pages)])
    assert history.run(history.script(2)) == in_doubt("users 2")


@pytest.mark.parametrize("auto_vacuum", ["NONE", "FULL"])
def test_a_transaction_that_frees_the_pages_that_it_took_is_no_undo(tmp_path, auto_vacuum):
    schema = *users(), "CREATE TABLE big(v)", f"PRAGMA auto_vacuum={auto_vacuum}", *VACUUM
    fill, empty = "INSERT INTO big VALUES (zeroblob({}))", "DELETE FROM big"
    later = BOB, fill.format(40_000), empty, (BOB_AGAIN, fill.format(9000), empty)
    assert undo_of(tmp_path, schema, REVOKE, *later) == in_doubt("entry 6 put the deleted row back")


def test_an_entry_is_no_undo_if_the_log_lacks_the_first_page_before_it(tmp_path):
    views = [f"CREATE VIEW v{number} AS SELECT '{'x' * 2000}'" for number in range(4)]  # the schema leaves that page
    history = History(tmp_path, (*users(), *views), (TOUCH, "UPDATE grants SET role = 'guest'"), REVOKE, BOB, SIGNED)
    history.compact()
    history.home.write(2, history.commands[1:])
    assert history.undo(3) == refused("users 2")


def test_a_vacuum_right_after_a_snapshot_is_no_undo(tmp_path):
    history = History(tmp_path, ("CREATE TABLE t(v)", "INSERT INTO t(rowid, v) VALUES (2, 'old'), (3, 'new')"))
    history.compact()
    history.commit("UPDATE t SET v = 'new'")
    history.commit(*VACUUM)
    assert history.undo(2) == refused("other rowids")


def test_one_row_that_has_a_double_leaves_the_whole_undo_in_doubt(tmp_path):
    history = History(tmp_path, (*users(), REVOKE), (BOB, CY), (BOB_AGAIN, GUEST), REVOKE, BOB)
    history.undo(2)
    assert history.undo(4) == in_doubt("users 2")


def test_a_row_that_came_back_under_another_rowid_is_not_its_former_owner(tmp_path):
    table = "CREATE TABLE t(v)", "INSERT INTO t VALUES (1), (2)"
    later = "DELETE FROM t WHERE rowid = 2", "DELETE FROM t", "INSERT INTO t VALUES (3)"
    history = History(tmp_path, table, "UPDATE t SET v = 1", *later)
    history.undo(4, partial=True)
    assert history.undo(2) == in_doubt("t 2")


def test_a_partial_undo_that_only_updates_rows_without_a_key_is_recognized(tmp_path):
    history = History(tmp_path, users(), REVOKE, (BOB, "UPDATE grants SET role = 'guest'"))
    history.undo(3, partial=True)
    assert history.undo(2) == GRANTED


@pytest.mark.parametrize("mistakes", [(TOUCH, BOB), ((BOB, CY), "DELETE FROM users WHERE id = 3", CY)])
def test_an_undo_of_several_entries_is_recognized(tmp_path, mistakes):
    history = History(tmp_path, (*users(), STAMP), REVOKE, *mistakes)
    history.undo(*range(3, 3 + len(mistakes)))
    assert history.undo(2) == GRANTED


def test_a_partial_undo_is_recognized_although_another_row_stays(tmp_path):
    renames = [f"UPDATE users SET name = '{name}'" for name in ("amy", "ada")]
    history = History(tmp_path, (*users(), STAMP), REVOKE, (BOB, TOUCH), *renames)
    history.undo(3, 5, partial=True)
    assert history.undo(2) == GRANTED


def test_a_double_that_is_redone_in_place_of_its_successor_is_still_in_doubt(tmp_path):
    history = History(tmp_path, users(), REVOKE, BOB, BOB_AGAIN)
    history.undo(4)
    history.commit(EVE)
    history.undo(5, 6)
    assert history.undo(2) == in_doubt("users 2")


def test_a_row_that_was_put_back_does_not_get_the_children_of_its_double_from_another_table(tmp_path):
    copy = users()[0].replace("users", "copy"), "INSERT INTO copy SELECT * FROM users"
    exchange = "DROP TABLE users", "ALTER TABLE copy RENAME TO users"
    history = History(tmp_path, (*users(), REVOKE, *copy), BOB, *exchange, GUEST, REVOKE, BOB)
    history.undo(2)
    assert history.undo(6) == in_doubt("users 2")


def test_an_undo_of_a_time_does_not_hide_what_came_between_two_undone_entries(tmp_path):
    history = History(tmp_path, (*users(), STAMP), REVOKE, (BOB, EVE), (LIKE_BOB, f"{TOUCH} WHERE id = 2"))
    history.undo(3, 4)
    assert history.undo(2, 4) == in_doubt("users 2")


def test_the_first_undo_after_a_snapshot_is_not_taken_for_a_vacuum(tmp_path):
    history = History(tmp_path, ("CREATE TABLE t(v)", "INSERT INTO t VALUES (1), (2)"))
    history.compact()
    history.commit("UPDATE t SET v = 5 WHERE v = 2")
    history.commit("DELETE FROM t WHERE v = 1", "INSERT INTO t VALUES (3)")
    history.undo(3)
    assert history.undo(2) == undone("-t(5)", "+t(2)")


def test_autoincrement_proves_nothing_in_a_table_that_was_made_anew(tmp_path):
    schema = users("INTEGER PRIMARY KEY AUTOINCREMENT")
    assert undo_of(tmp_path, schema, REVOKE, "DROP TABLE users", (schema[0], BOB_AGAIN)) == in_doubt("users 2")


def test_a_doubt_about_a_parent_does_not_hide_that_it_has_taken_the_name_of_another(tmp_path):
    notes = "CREATE TABLE notes(who REFERENCES users (name))", "INSERT INTO notes VALUES ('ann')"
    later = "DELETE FROM users", BOB_AGAIN, RENAME.replace("rob", "ann")
    assert undo_of(tmp_path, (*users(), *notes), "DELETE FROM notes", *later) == refused("entry 5")


def test_a_row_that_came_and_went_between_two_undone_entries_was_not_put_back(tmp_path):
    assert undo_of(tmp_path, (*users(), REVOKE), BOB, EVE, BOB, EVE, back=(2, 5)) == refused(
        "entry 3 inserted another row"
    )


def test_the_first_entry_that_has_replaced_a_table_is_named(tmp_path):
    start = "CREATE TABLE t AS SELECT 1 v", "UPDATE t SET v = 2"
    away, back = "ALTER TABLE t RENAME TO b", "ALTER TABLE b RENAME TO t"
    assert undo_of(tmp_path, *start, away, back, away, *[ELECTION] * 2, back) == refused("entry 4")
