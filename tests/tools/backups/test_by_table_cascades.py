"""`restore --table` names the tables into which deletions have cascaded, and counts what its advice would cost."""

import pytest

from tests.cli.program import within
from tests.facts import Facts
from tests.tools.backups.test_by_table import in_file, live
from tests.tools.backups.test_every_backup import commands_in

__all__ = ["live"]

PROFILES = """
    CREATE TABLE profiles (id INTEGER PRIMARY KEY, name);
    CREATE TABLE devices (id INTEGER PRIMARY KEY, profile REFERENCES Profiles ON DELETE CASCADE, name);
    CREATE TABLE options (device REFERENCES devices (id) ON DELETE CASCADE, value);
    INSERT INTO profiles VALUES (1, 'default'), (2, 'web'), (3, 'db');
    INSERT INTO devices VALUES (1, 1, 'root'), (2, '2', 'data'), (3, 3, 'data');
    INSERT INTO options VALUES (1, '/'), (2, '/srv'), (3, '/db');"""


def follow(live, done):
    """Run the suggested command, which must leave nothing to say, and nothing to restore."""
    [command] = commands_in(done.stderr)
    followed = within(*command, "--yes")
    assert (followed.code, followed.stderr) == (0, "")
    assert live.everything() == in_file("saved.db")


def test_newer_rows_hide_no_cascade(live):
    live.begin(PROFILES)
    live.change("""INSERT INTO profiles VALUES (4, 'test'); INSERT INTO devices VALUES (4, 1, 'net');
        INSERT INTO options VALUES (4, 'a'), (4, 'a'); DELETE FROM profiles WHERE name = 'web'""")
    done = live.restore("profiles")
    assert done.code == 0
    assert done.stderr == Facts(
        "cascaded to the tables 'devices' and 'options'", "1 row of 'devices'", "2 rows of 'options'"
    )
    follow(live, done)


def test_a_new_row_with_the_id_of_a_deleted_one_hides_nothing(live):
    live.begin(PROFILES)
    live.change("""DELETE FROM profiles WHERE name = 'db'; INSERT INTO profiles (name) VALUES ('test');
        INSERT INTO devices (profile, name) VALUES (1, 'net')""")
    done = live.restore("profiles")
    assert done.stderr == Facts("cascaded to the tables 'devices' and 'options'", "1 row of 'devices'")
    follow(live, done)


@pytest.mark.parametrize(
    "sql",
    [
        "DELETE FROM devices WHERE id = 2",
        "UPDATE profiles SET name = 'mistake'; DELETE FROM devices WHERE id = 2",
        "DELETE FROM devices",
        "PRAGMA foreign_keys=OFF; DELETE FROM profiles",
        "PRAGMA foreign_keys=OFF; DELETE FROM profiles WHERE id = 2; DELETE FROM devices WHERE id = 3",
    ],
)
def test_nothing_is_said_if_nothing_has_cascaded(live, sql):
    live.begin(PROFILES)
    live.change(sql)
    done = live.restore("profiles")
    assert (done.code, done.stderr) == (0, "")


@pytest.mark.parametrize("encoding", ["UTF-8", "UTF-16le"])
@pytest.mark.parametrize(("action", "cost"), [("CASCADE", "loses no rows"), ("SET NULL", "1 row of 'rooms'")])
def test_a_key_may_have_several_columns_of_any_type(live, encoding, action, cost):
    live.begin(f"""PRAGMA encoding='{encoding}';
        CREATE TABLE floors (house COLLATE NOCASE, height, PRIMARY KEY (house, height)) WITHOUT ROWID;
        CREATE TABLE rooms (name PRIMARY KEY, house, height, at DATETIME,
            FOREIGN KEY (house, height) REFERENCES floors ON DELETE {action}) WITHOUT ROWID;
        INSERT INTO floors VALUES ('a', 0.1 + 0.2), ('a', x''), ('b', 0.1 + 0.2);
        INSERT INTO rooms VALUES (1, 'A', 0.1 + 0.2, 5), (2, 'a', x'', ''),
            ('ż' || char(0) || 'b', 'b', 0.1 + 0.2, 0)""")
    live.change("DELETE FROM floors WHERE house = 'a' AND height < 1; INSERT INTO floors VALUES ('c', 1)")
    assert live.restore("floors").stderr == Facts("cascaded to the table 'rooms'", cost)


def test_the_command_has_the_tables_that_the_lost_rows_need(live):
    live.begin(f"""{PROFILES} CREATE TABLE instances (id INTEGER PRIMARY KEY); INSERT INTO instances VALUES (1);
        CREATE TABLE uses (instance REFERENCES instances, profile REFERENCES profiles ON DELETE CASCADE);
        INSERT INTO uses VALUES (1, 2)""")
    live.change("DELETE FROM profiles WHERE id = 2; UPDATE instances SET id = 2")
    done = live.restore("profiles")
    assert done.stderr == Facts("cascaded to the tables 'devices', 'uses' and 'options'", "1 row of 'instances'")
    follow(live, done)


def test_a_drop_cascades_to_all_levels(live):
    live.begin(PROFILES)
    live.change("DROP TABLE profiles")
    done = live.restore("profiles")
    assert done.stderr == Facts("cascaded to the tables 'devices' and 'options'", "loses no rows")
    follow(live, done)


def test_no_command_is_suggested_that_would_be_refused(live):
    live.begin(PROFILES)
    live.change("DELETE FROM profiles WHERE id = 2; ALTER TABLE devices RENAME name TO title")
    done = live.restore("profiles")
    assert (done.code, done.stderr) == (
        0,
        Facts("cascaded to the tables 'devices' and 'options'", "columns of the table 'devices' differ"),
    )
    assert not commands_in(done.stderr)


def test_a_refusal_counts_the_rows_that_were_added_or_changed(live):
    live.begin(PROFILES)
    live.change("""INSERT INTO profiles VALUES (4, 'test'); INSERT INTO devices VALUES (4, 4, 'root');
        UPDATE devices SET name = 'boot' WHERE id = 1; INSERT INTO options VALUES (4, '/')""")
    done = live.restore("profiles")
    assert (done.code, done.stderr) == (7, Facts("2 rows of 'devices'", "1 row of 'options'"))
    follow(live, done)


def test_long_and_wide_tables_are_compared_to_their_end(live):
    wide = ", ".join(f"c{number}" for number in range(600))
    live.begin(f"""{PROFILES} CREATE TABLE wide (profile REFERENCES profiles ON DELETE CASCADE, {wide});
        WITH RECURSIVE s(n) AS (SELECT 4 UNION ALL SELECT n + 1 FROM s WHERE n < 3500)
        INSERT INTO profiles SELECT n, n FROM s; INSERT INTO devices SELECT id, id, name FROM profiles WHERE id > 3;
        INSERT INTO wide (profile) VALUES (1), (1), (999)""")
    live.change("""DELETE FROM devices WHERE id BETWEEN 4 AND 2200 AND id <> 999; DELETE FROM profiles WHERE id = 999;
        UPDATE devices SET name = 'new' WHERE id > 2300; UPDATE wide SET c599 = 1 WHERE rowid = 1""")
    done = live.restore("profiles")
    assert done.stderr == Facts(
        "cascaded to the tables 'devices' and 'wide'", "1,200 rows of 'devices'", "1 row of 'wide'"
    )


USERS = """
    CREATE TABLE users (id {key}, name {unique}, role);
    CREATE TABLE cards (id INTEGER PRIMARY KEY, user REFERENCES users {action}, holder);
    INSERT INTO users VALUES (1, 'Bob', 'user'), (2, 'Cy', 'user'), (3, 'Ann', 'user');
    INSERT INTO cards (user, holder) SELECT id, name FROM users WHERE name IN ({holders});"""
EVE = """DELETE FROM cards WHERE user = {0}; DELETE FROM users WHERE id = {0};
    INSERT INTO users VALUES ({0}, 'Eve', 'user'); INSERT INTO cards (user, holder) VALUES ({0}, 'Eve');"""
NEW_CARDS = "INSERT INTO cards (user, holder) SELECT id, 'new' FROM users;"

WELCOME = "INSERT INTO cards VALUES (9, 3, 'every user has this one');"


def users(key="INTEGER PRIMARY KEY", unique="UNIQUE", action="ON DELETE CASCADE", holders="'Cy', 'Ann'"):
    return USERS.format(key=key, unique=unique, action=action, holders=holders)


@pytest.mark.parametrize(
    ("schema", "change", "table"),
    [
        (users(), EVE.format(3), "users"),
        (users(), EVE.format(3), "cards"),
        (users(), EVE.format(2), "users"),
        (users(holders="'Bob'"), EVE.format(3), "users"),
        (users(key="INT PRIMARY KEY", unique="", action=""), EVE.format(3), "users"),
        (users(unique=""), f"DELETE FROM users; {EVE.format(1)}", "users"),
        (users(), f"{EVE.format(3)} DROP TABLE cards", "cards"),
        (users() + WELCOME, EVE.format(3) + WELCOME, "cards"),
        (users() + WELCOME, EVE.format(3) + WELCOME, "users"),
    ],
)
def test_no_row_gets_the_rows_of_another_that_has_had_its_id(live, schema, change, table):
    live.begin(schema)
    live.change(change)
    before = live.everything()
    done = live.restore(table)
    assert (done.code, done.stderr, live.everything()) == (7, Facts("'users'", "'cards'"), before)
    follow(live, done)


@pytest.mark.parametrize(
    ("schema", "change", "table"),
    [
        (users(), f"UPDATE users SET name = upper(name); {NEW_CARDS}", "users"),
        (users(), f"UPDATE users SET role = 'admin'; DELETE FROM cards; {NEW_CARDS}", "users"),
        (users(), "UPDATE users SET role = 'admin'; DELETE FROM cards", "cards"),
        (users() + WELCOME, "UPDATE users SET role = 'admin'; DELETE FROM cards WHERE holder = 'Ann'", "cards"),
        (users(unique="", holders=""), f"UPDATE users SET role = 'admin'; {NEW_CARDS}", "users"),
        (users(unique=""), f"UPDATE users SET name = 'x' WHERE id < 3; DELETE FROM cards; {NEW_CARDS}", "users"),
        (users("INTEGER PRIMARY KEY AUTOINCREMENT", holders=""), f"UPDATE users SET name = id; {NEW_CARDS}", "users"),
        (users(), f"{EVE.format(3)} DELETE FROM cards WHERE holder = 'Eve'", "users"),
    ],
)
def test_a_row_that_was_only_changed_keeps_its_rows(live, schema, change, table):
    live.begin(schema)
    live.change(change)
    assert live.restore(table).code == 0
    assert live.everything()[f"rows of {table}"] == in_file("saved.db")[f"rows of {table}"]
