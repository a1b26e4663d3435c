"""What has changed in a database, and the database as it was, from the data directory of a stopped node."""

import json
import sqlite3
from contextlib import closing
from pathlib import Path
from time import localtime, strftime, time

import pytest

from dqshell.data_directory.configuration import RaftConfiguration, StoredMember, encode_configuration
from dqshell.data_directory.segments import CONFIGURATION
from dqshell.tools.history.change_lines import lines_of
from dqshell.tools.history.changes import Change
from tests.addresses import NOBODY
from tests.cli.program import within
from tests.data_directory.build import ONE, Home, flip, segment, snapshot_data
from tests.facts import Facts
from tests.tools.history.recorded import Recorded, recorded_home

pytestmark = pytest.mark.slow

KEYS = ["entry", "term", "time", "database", "table", "change", "key", "before", "after", "earliest", "latest"]

STATEMENTS = (
    "CREATE TABLE books(id INTEGER PRIMARY KEY, title TEXT, price REAL)",
    "INSERT INTO books VALUES (1, 'Solaris', 5), (2, 'Fiasco', NULL)",
    "UPDATE books SET price = 6 WHERE id = 1",
    "DELETE FROM books WHERE id = 2",
    "DROP TABLE books",
)


@pytest.fixture
def home(tmp_path: Path) -> str:
    home, _ = recorded_home(tmp_path, *STATEMENTS)
    (home.path / f"{6:016}-{6:016}").write_bytes(segment([(1, CONFIGURATION, encode_configuration(ONE))]))
    return str(home)


def test_each_changed_row_is_a_line(home: str) -> None:
    done = within("history", "library", "--directory", home)
    assert done.code == 0
    told = [line.split("  ", 2)[2] for line in done.stdout.splitlines() if "schema" not in line]
    assert told == [
        "insert books 1: id 1, title 'Solaris', price 5.0",
        "insert books 2: id 2, title 'Fiasco', price NULL",
        "update books 1: price 5.0 -> 6.0",
        "delete books 2: id 2, title 'Fiasco', price NULL",
        "delete books 1: id 1, title 'Solaris', price 6.0",
    ]


def test_json_has_whole_rows_with_their_types(home: str) -> None:
    done = within(
        "history", "library", "--directory", home, "-f", "json", "--table", "BOOKS", "--key", "1", "--since", "3"
    )
    changes = json.loads(done.stdout)
    assert [list(one) for one in changes] == [KEYS] * 2
    assert changes[0]["before"] == {"id": 1, "title": "Solaris", "price": 5.0}
    assert (changes[0]["entry"], changes[0]["change"], changes[0]["key"]) == (3, "update", 1)
    assert changes[1]["after"] is None
    assert json.loads(within("history", "--directory", home, "-f", "json", "--key", "99").stdout) == []


def test_the_last_transactions_are_counted_after_the_selection(home: str) -> None:
    def entries(*words: str) -> list[int]:
        done = within("history", "library", "--directory", home, "-f", "list", *words)
        return sorted({int(line.partition("|")[0]) for line in done.stdout.splitlines()})

    assert entries("--last", "2") == [4, 5]
    assert entries("--key", "2", "--last", "1") == [4]
    assert entries("--until", "3", "--last", "99") == [1, 2, 3]


def test_any_moment_opens(home: str, tmp_path: Path) -> None:
    def books(at: str) -> str:
        return within("--directory", home, "--at", at, "library", "SELECT * FROM books").stdout

    assert books("2") == "1|Solaris|5.0\n2|Fiasco|\n"
    assert books("3") == "1|Solaris|6.0\n2|Fiasco|\n"
    assert within("--directory", home, "library", "SELECT * FROM books").code == 1
    copy = str(tmp_path / "copy.db")
    assert within("backup", "library", copy, "--directory", home, "--at", "4").code == 0
    assert within("backup", "--verify", copy).code == 0
    assert within(copy, "SELECT title FROM books").stdout == "Solaris\n"
    assert within("--directory", copy, "--at", "4", "SELECT 1").code == 2


def test_a_database_that_is_missing_only_at_that_entry_is_not_offered_as_known(tmp_path: Path) -> None:
    (tmp_path / "node1").mkdir()
    node = Home(tmp_path / "node1")
    (node.path / f"{1:016}-{1:016}").write_bytes(segment([(1, CONFIGURATION, encode_configuration(ONE))]))
    node.write(2, [Recorded(tmp_path / "library").run(STATEMENTS[0]) or b""])
    home = str(node)
    done = within("--directory", home, "--at", "1", "library", "SELECT 1")
    assert done.stderr == Facts("'library' did not exist", "dqshell history --directory")
    assert within("--directory", home, "--at", "2", "shop", "SELECT 1").stderr == Facts("Known databases: library")


def test_the_past_cannot_be_changed(home: str) -> None:
    done = within("--directory", home, "--at", "3", "library", "DELETE FROM books")
    assert (done.code, done.stderr) == (7, Facts("earlier state", "read-only, because"))


def test_what_the_log_does_not_have_is_said(home: str) -> None:
    for words in ("--since", "77"), ("--undo", "77"):
        done = within("history", "library", "--directory", home, *words)
        assert (done.code, "1 to 6" in done.stderr) == (2, True)
    assert within("history", "libary", "--directory", home).code == 1
    assert "library" in within("history", "libary", "--directory", home).stderr


def test_damage_ends_the_list_with_a_warning(home: str, tmp_path: Path) -> None:
    path = min((tmp_path / "home").glob("0*"))
    flip(path, path.stat().st_size - 100)
    done = within("history", "library", "--directory", home)
    assert (done.code, "entries 5 to 6" in done.stderr) == (1, True)
    assert "delete books 2" in done.stdout


@pytest.mark.usefixtures("no_route_out")
def test_a_transaction_is_added_to_a_stopped_nodes_log(home: str) -> None:
    def write(*words: str) -> int:
        return within("--directory", home, "library", "CREATE TABLE more(a); INSERT INTO more VALUES (7)", *words).code

    assert write() == 7, "nobody was asked"
    assert within("--directory", home, "library", "SELECT count(*) FROM sqlite_schema").stdout == "0\n"
    half = within("--directory", home, "--yes", "library", "CREATE TABLE half(a); nonsense")
    assert (half.code, "nothing was written" in half.stderr) == (1, True)
    assert write("--yes") == 0
    assert within("--directory", home, "library", "SELECT a FROM more").stdout == "7\n"
    assert within("recover", "--undo", home, "--yes").code == 0
    assert within("--directory", home, "library", "SELECT a FROM more").code == 1


def test_an_sqlite_file_opens_by_its_name(tmp_path: Path) -> None:
    path = tmp_path / "some file.db"
    with closing(sqlite3.connect(path)) as connection, connection:
        connection.execute("CREATE TABLE t AS SELECT 1.5 AS a, 'x' AS b")
    assert within(str(path), "SELECT * FROM t", "-f", "json").stdout == '[{"a":1.5,"b":"x"}]\n'
    assert within(str(path), ".tables").stdout.split() == ["t"]
    assert within(str(path), "SELECT a FROM t", DQSHELL_SERVERS=NOBODY).stdout == "1.5\n"
    assert within(str(path), "DELETE FROM t").code == 7


def test_undoing_selects_nothing_else(tmp_path: Path) -> None:
    done = within("history", "--directory", str(tmp_path), "--undo", "5", "--table", "t")
    assert (done.code, "--undo" in done.first) == (2, True)


@pytest.mark.parametrize("same", ["x" * 200, b"x" * 200])
def test_long_values_are_shortened_to_where_they_differ(same) -> None:
    old, new = ("1", "2") if isinstance(same, str) else (b"\x11", b"\x22")
    [line] = lines_of([Change("t", "update", 7, {"a": same + old + same}, {"a": same + new + same})])
    before, after = line.split(" -> ")
    assert ("1" in before, "2" in after, len(line) < 150) == (True, True, True)


@pytest.mark.parametrize("line", [".health", ".nodes", ".cluster", ".use other", f".connect {NOBODY} library"])
def test_a_directory_does_not_pass_for_a_cluster(home: str, line: str) -> None:
    done = within("--directory", home, "library", line)
    assert (done.code, done.stdout) == (1, "")
    assert "running cluster" in done.stderr


def test_names_with_control_characters_stay_on_one_line() -> None:
    name = "a\x1b[2J\nb"
    changes = [Change(name, kind, name, None, {name: 1, "sql": name}) for kind in ("insert", "schema", "unknown")]
    assert [line.isprintable() for line in lines_of(changes, name)] == [True] * 3


@pytest.mark.parametrize("typed", ["9999-12-31", "9" * 400 + " days ago"])
def test_a_time_outside_the_calendar_is_bad_input(home: str, typed: str) -> None:
    assert within("history", "--directory", home, "--until", typed).code == 2


@pytest.mark.usefixtures("no_route_out")
def test_foreign_keys_act_on_stopped_data_as_on_a_node(home: str) -> None:
    def write(sql: str) -> int:
        return within("--directory", home, "--yes", "library", sql).code

    tables = "CREATE TABLE a(id INTEGER PRIMARY KEY); CREATE TABLE b(a REFERENCES a ON DELETE CASCADE)"
    assert write(f"{tables}; INSERT INTO a VALUES (1); INSERT INTO b VALUES (1); DELETE FROM a") == 0
    assert write("INSERT INTO b VALUES (2)") == 1
    assert within("--directory", home, "library", "SELECT count(*) FROM b").stdout == "0\n"


def test_another_page_size_is_not_written_to_a_log(home: str) -> None:
    done = within("--directory", home, "--yes", "--unsafe", "library", "PRAGMA page_size=8192; VACUUM")
    assert (done.code, done.stderr) == (7, Facts("page size"))


def test_an_archive_cannot_be_changed(home: str, tmp_path: Path) -> None:
    to = str(tmp_path / "to")
    assert within("archive", home, to).code == 0
    done = within("--directory", to, "--yes", "library", "CREATE TABLE more(a)")
    assert (done.code, done.stderr) == (7, Facts("archive"))
    assert within("archive", "--verify", to).code == 0


@pytest.mark.parametrize(("voters", "others"), [(2, "one other voter"), (3, "one other voter"), (5, "2 other voters")])
@pytest.mark.usefixtures("no_route_out")
def test_a_majority_is_started_first(home: str, tmp_path: Path, voters: int, others: str) -> None:
    members = tuple(StoredMember(number, f"n{number}.invalid:9001", 0) for number in range(1, voters + 1))
    entry = 1, CONFIGURATION, encode_configuration(RaftConfiguration(members, 6))
    (tmp_path / "home" / f"{6:016}-{6:016}").write_bytes(segment([entry]))
    done = within("--directory", home, "--yes", "library", "CREATE TABLE more(a)")
    assert (done.stdout, "the other nodes" in done.stdout) == (Facts(others), voters > 2)


@pytest.mark.parametrize(
    ("table", "typed"),
    [
        *(("t", one) for one in ("it's, a", "'it''s, a'")),
        *(("b", one) for one in ("abcd", "ABCD", "X'abcd'", "x'ABCD'", "\\xabcd")),
        *(("c", one) for one in ("1,a", "1, a", "(1, 'a')")),
    ],
)
def test_a_key_may_be_typed_as_it_is_shown(tmp_path: Path, table: str, typed: str) -> None:
    transaction = (
        *("CREATE TABLE t(k PRIMARY KEY)", "INSERT INTO t VALUES ('it''s, a'), ('IT''S, A')"),
        *("CREATE TABLE b(k PRIMARY KEY)", "INSERT INTO b VALUES (x'abcd'), (x'ab')"),
        *("CREATE TABLE c(a, b, PRIMARY KEY(a, b))", "INSERT INTO c VALUES (1, 'a'), (1, 'A')"),
    )
    home, _ = recorded_home(tmp_path, transaction)
    [line] = within("history", "--directory", str(home), "--key", typed).stdout.splitlines()
    assert f"insert library.{table} " in line


def test_a_span_may_end_later_today(home: str) -> None:
    since, until = (strftime("%H:%M", localtime(time() + seconds)) for seconds in (-600, 600))
    assert (
        "delete books 2" in within("history", "library", "--directory", home, "--since", since, "--until", until).stdout
    )


def test_a_database_without_recent_changes_is_known(tmp_path: Path) -> None:
    quiet = Recorded(tmp_path / "quiet")
    quiet.run("CREATE TABLE t(a)")
    (tmp_path / "node2").mkdir()
    other = Home(tmp_path / "node2")
    other.snapshot(5).write_bytes(snapshot_data(quiet=(quiet.content(), b"")))
    other.write(6, [Recorded(tmp_path / "busy").run("CREATE TABLE t(a)") or b""])
    done = within("history", "quiet", "--directory", str(other))
    assert (done.code, done.stderr) == (0, Facts("no changes"))
    for words in ("history", "typo"), ("typo", "SELECT 1"):
        done = within(*words, "--directory", str(other))
        assert (done.code, done.stderr) == (1, Facts("busy", "quiet"))
