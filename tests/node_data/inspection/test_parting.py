"""Logs that have parted at a recovery: no command takes one of them for worthless."""

import json

import pytest

from dqshell.data_directory.configuration import RaftConfiguration, encode_configuration
from dqshell.data_directory.segments import CONFIGURATION
from dqshell.sql.script import FAILED_UNDO
from tests.cli.program import within
from tests.facts import Facts
from tests.tools.archive.recorded_node import SNAPSHOT_EVERY, THREE, RecordedNode, rows_at

pytestmark = pytest.mark.usefixtures("no_route_out")

ALONE = RaftConfiguration(THREE.members[:1], 4)


def side(path, term, writes, *, is_recovered=False, first=1):
    """A node with the three entries that all have, and then its own."""
    node = RecordedNode(path)
    node.run("INSERT INTO books(title) VALUES ('common')")
    node.term = term
    if is_recovered:
        node.members = ALONE
        node.entries.append((term, CONFIGURATION, encode_configuration(ALONE)))
    for _ in range(writes):
        node.run(f"INSERT INTO books(title) VALUES ('{path.name}')")
    node.save(first)
    return str(node.path)


def plan(*directories):
    return within("recover", *directories, "--keep", "1", "--dry-run", "--force").stdout


def of_node(directory, id):
    with open(f"{directory}/info.yaml", "w") as file:
        file.write(f"Address: n{id}.invalid:9001\nID: {id}\nRole: 0\n")
    return directory


TERMS = pytest.mark.parametrize(
    ("new_term", "old_term"),
    [(1_000_001, 2), (1_000_001, 1_000_002), (2, 1), (2, 2), (2, 3), (1, 1), (1, 2)],
)


@TERMS
@pytest.mark.parametrize("old_writes", [3, 5])
def test_both_sides_are_counted_and_neither_is_the_newest(tmp_path, new_term, old_term, old_writes):
    new = side(tmp_path / "new", new_term, 2, is_recovered=True)
    old = side(tmp_path / "old", old_term, old_writes)
    for order in (new, old), (old, new):
        done = within("inspect", *order)
        assert done.code == (new_term == old_term)  # nodes would mix such logs
        assert done.stdout == Facts(
            "diverged at an earlier recovery", "2 transactions in library", f"{old_writes} transactions in"
        )
        assert not any(words in done.stdout for words in ("newest:", "never committed", "is in the majority"))
    rows = json.loads(within("inspect", new, old, "-f", "json").stdout)
    assert [(row["newest"], row["only_here"]) for row in rows] == [(True, "4-6"), (True, f"4-{3 + old_writes}")]
    compared = within("compare", "--directory", new, "--directory", old)
    assert (compared.stdout, compared.stderr) == (Facts("DIFFERS"), Facts("two separate clusters", "dqshell inspect"))
    planned = plan(new, of_node(old, 2))
    assert planned == Facts("lost: entries", "which only", "diverged at an earlier recovery", "transactions in library")
    assert not any(words in planned for words in ("lost: nothing", "not committed"))


@TERMS
@pytest.mark.parametrize(("new_first", "old_first"), [(11, 1), (1, 11), (11, 11)])
def test_a_snapshot_does_not_hide_the_recovery(tmp_path, new_term, old_term, new_first, old_first):
    new = side(tmp_path / "new", new_term, new_first + 1, is_recovered=True, first=new_first)
    old = side(tmp_path / "old", old_term, old_first + 2, first=old_first)
    assert within("inspect", new, old).stdout == Facts("may have diverged at an earlier recovery")
    assert "lost: nothing" not in plan(new, of_node(old, 2))


READERS = pytest.mark.parametrize(
    "words",
    [
        ("history",),
        ("history", "--undo", "3"),
        ("backup", "library", "copy.db", "--at", "now"),
        ("library", "SELECT title FROM books"),
    ],
)


@READERS
@pytest.mark.parametrize(("new_term", "first"), [(1_000_001, 1), (1_000_001, 11), (2, 1)])
def test_no_reader_chooses_a_side(tmp_path, monkeypatch, words, new_term, first):
    monkeypatch.chdir(tmp_path)
    new = side(tmp_path / "new", new_term, 12, is_recovered=True, first=first)
    old = side(tmp_path / "old", 2, 12, first=first)
    done = within(*words, "--directory", str(tmp_path))
    nothing = f"{FAILED_UNDO};\n" if "--undo" in words else ""
    assert (done.code, done.stdout, done.stderr) == (2, nothing, Facts("diverged at an earlier recovery", new, old))
    assert within(*done.stderr.rpartition("dqshell ")[2].split()).stdout == Facts(
        "12 transactions" if first == 1 else new
    )


@READERS
@pytest.mark.parametrize(("is_recovered", "old_writes"), [(True, 0), (False, 1)])
def test_readers_take_the_newest_log_of_one_side(tmp_path, monkeypatch, words, is_recovered, old_writes):
    monkeypatch.chdir(tmp_path)
    side(tmp_path / "new", 2, 2, is_recovered=is_recovered)
    side(tmp_path / "old", 1, old_writes)
    done = within(*words, "--directory", str(tmp_path))
    assert (done.code, "diverged" in done.stderr) == (0, False), done


def test_a_copy_that_may_only_be_old_is_named_but_not_refused(tmp_path):
    side(tmp_path / "new", 1_000_001, 12, is_recovered=True, first=11)
    old = side(tmp_path / "old", 1, 0)
    done = within("-q", "library", "SELECT count(*) FROM books", "--directory", str(tmp_path))
    assert (done.code, done.stdout, done.stderr) == (0, "13\n", Facts(old, "may have diverged"))


def test_kube_chooses_no_side(tmp_path):
    side(tmp_path / "new", 2, 2, is_recovered=True)
    side(tmp_path / "old", 1, 2)
    assert within("kube", "get", "pods", "--directory", str(tmp_path)).stderr == Facts(
        "diverged at an earlier recovery"
    )


def test_a_log_that_ends_before_the_recovery_has_nothing_of_its_own(tmp_path):
    new = side(tmp_path / "new", 1_000_001, 2, is_recovered=True)
    assert within("inspect", new, side(tmp_path / "old", 1, 0)).stdout == Facts(f"newest: {new}", "has nothing")


@pytest.mark.parametrize("new_writes", [1, 6])
def test_committed_changes_that_the_newest_log_lacks_are_a_loss(tmp_path, new_writes):
    """The cluster was put back from a copy. The fifth write proves that the first four were committed."""
    new, old = of_node(side(tmp_path / "new", 2, new_writes), 1), of_node(side(tmp_path / "old", 1, 5), 2)
    inspected, planned = within("inspect", new, old).stdout, plan(new, old)
    assert inspected == Facts("have diverged", "older copy", "5 transactions in library")
    assert " ".join(planned.split()) == Facts("lost:", "5 transactions in library")
    assert not any(words in inspected + planned for words in ("never committed", "not committed", "lost: nothing"))


def test_nothing_is_claimed_of_a_log_that_ends_before_the_newest_begins(tmp_path):
    new = side(tmp_path / "new", 2, 2 * SNAPSHOT_EVERY, first=SNAPSHOT_EVERY + 1)
    assert within("inspect", new, side(tmp_path / "old", 1, 5)).stdout == Facts("too old to be compared")


def test_an_election_is_no_recovery(tmp_path):
    done = within("inspect", side(tmp_path / "new", 2, 2), side(tmp_path / "old", 1, 1))
    assert done.stdout == Facts("newest:", "Unless", "never committed")


@pytest.mark.parametrize("term", [2, 1_000_001])
@pytest.mark.parametrize(("old_writes", "code"), [(0, 0), (1, 1)])
def test_an_archive_goes_on_after_a_recovery_unless_that_costs_a_transaction(tmp_path, term, old_writes, code):
    to = tmp_path / "to"
    assert within("archive", side(tmp_path / "old", 1, old_writes), str(to)).code == 0
    rows = rows_at(to, 3 + old_writes)
    assert within("archive", side(tmp_path / "new", term, 2, is_recovered=True), str(to)).code == code
    assert rows_at(to, 3 + old_writes) == rows


def test_an_archive_that_was_recovered_with_the_next_term_gets_its_steps_again(tmp_path, monkeypatch):
    to = str(tmp_path / "to")
    within("archive", side(tmp_path / "old", 1, 1), to)
    with monkeypatch.context() as patch:
        patch.setattr("dqshell.data_directory.recovered_log.TERM_STEP", 1)
        first = within("recover", to, "--keep", "1", "--yes")
    again = within("recover", to, "--keep", "1", "--yes")
    assert (again.stdout, again.stderr) == (first.stdout, Facts("already recovered"))


def test_history_has_the_terms_before_and_after_each_recovery(tmp_path):
    node = side(tmp_path / "old", 1, 1)
    for move in (), ("--move", "1=n9.invalid:9"):
        assert within("recover", node, "--keep", "1", *move, "--yes").code == 0
    rows = json.loads(within("history", "--directory", node, "-f", "json").stdout)
    terms = [(row["before"]["term"], row["after"]["term"]) for row in rows if row["change"] == "election"]
    assert terms == [(1, 1_000_001), (1_000_001, 2_000_001)]


@pytest.mark.parametrize("term", [1, 2, 3])
def test_a_first_node_that_was_set_up_anew_is_a_side_of_its_own(tmp_path, term):
    anew, grown = RecordedNode(tmp_path / "anew", ALONE), RecordedNode(tmp_path / "grown", ALONE)
    anew.term = term
    grown.entries.append((1, CONFIGURATION, encode_configuration(RaftConfiguration(THREE.members[:2]))))
    grown.term = 2
    for node in anew, grown:
        node.fill(2)
        node.save()
    assert within("inspect", str(anew.path), str(grown.path)).stdout == Facts(
        "each side may have changes that the other side lacks"
    )
