"""`recover` says that nothing was lost only if it has read the whole logs of a majority of the voters."""

import pytest

from dqshell.data_directory.directory_content import LogPosition
from dqshell.data_directory.misplaced import ASIDE
from dqshell.driver import SPARE, STANDBY, VOTER
from dqshell.node_data.inspection.diagnosis import UNCHECKED
from dqshell.node_data.inspection.losses import describe_losses, lacks_of_a_backup, unused_files
from tests.facts import Facts
from tests.tools.recovery.described import (
    BAD_PAGES,
    DISAGREES,
    NEWER_FILE,
    address,
    damaged,
    dropped,
    foreign,
    log,
    members,
    noted,
    put_aside,
    snapshot,
    unreadable_until,
)

NOTHING, LOST, PERHAPS = "lost: nothing", "lost", "perhaps lost"


def report(**directories):
    """The label and the text of each line. The names end with the ids of the nodes, and the first is the source."""
    by_name = {name: (int(name[-1]), directory) for name, directory in directories.items()}
    caveats, all_clear = describe_losses(next(iter(by_name)), by_name, "")
    lines = filter(None, [all_clear, *caveats])
    return [(NOTHING if line.startswith(NOTHING) else line.partition(":")[0], line) for line in lines]


def verdicts(**directories):
    """The lines that say what becomes of data."""
    return [(label, line) for label, line in report(**directories) if label in (NOTHING, LOST, PERHAPS, "dropped")]


def says(label, *facts):
    return label, Facts(*facts)


@pytest.mark.parametrize(
    ("voters", "read", "is_enough"),
    [
        (1, 1, True),
        (2, 1, False),
        (2, 2, True),
        (3, 1, False),
        (3, 2, True),
        (4, 2, False),
        (5, 2, False),
        (5, 3, True),
    ],
)
def test_only_a_majority_of_the_voters_shows_that_nothing_is_lost(voters, read, is_enough):
    cluster = members(*[VOTER] * voters, STANDBY, SPARE)
    found = verdicts(**{f"n{id}": log(10, of=cluster) for id in range(1, read + 1)})
    assert found == [says(NOTHING) if is_enough else says(PERHAPS, f"{read} of {voters}")]


@pytest.mark.parametrize("other", ["standby4", "spare5", "removed6", "copy1"])
def test_a_directory_that_is_not_another_voters_makes_no_majority(other):
    cluster = members(VOTER, VOTER, VOTER, STANDBY, SPARE)
    assert verdicts(n1=log(10, of=cluster), **{other: log(10, of=cluster)}) == [says(PERHAPS, "1 of 3")]
    found = verdicts(n1=log(10, unreadable_until(12), of=cluster), **{other: log(10, of=cluster)})
    assert [label for label, _ in found] == [LOST, PERHAPS]


def test_the_voters_are_those_that_the_source_knows():
    before, after = members(VOTER, VOTER, VOTER, VOTER), members(VOTER, STANDBY, VOTER, VOTER)
    assert verdicts(n1=log(10, of=after), n2=log(9, of=before)) == [says(PERHAPS, "1 of 3")]


@pytest.mark.parametrize(
    ("flaw", "facts"),
    [
        (dropped(), ("6 transactions", "n2/open-7")),
        (NEWER_FILE, ("n2/old/snapshot",)),
        (unreadable_until(14), ("entries 11 to 14", "n2")),
        (unreadable_until(11), ("entry 11", "n2")),
        (unreadable_until(10), ("1 of 3",)),
    ],
)
def test_a_voter_whose_log_went_on_does_not_count_as_read(flaw, facts):
    assert verdicts(n1=log(10), n2=log(8, flaw)) == [says(PERHAPS, *facts)]
    assert verdicts(n1=log(10), n2=log(8, flaw), n3=log(9)) == [says(NOTHING)]


@pytest.mark.parametrize("flaw", [put_aside("old/segment"), noted(ASIDE, "old/copy"), BAD_PAGES])
def test_a_voter_counts_as_read_if_its_flaw_hides_no_entries(flaw):
    assert verdicts(n1=log(10), n2=log(8, flaw)) == [says(NOTHING)]


@pytest.mark.parametrize(
    ("flaws", "label", "facts"),
    [
        ([unreadable_until(14)], LOST, ("entries 11 to 14", "3 transactions")),
        ([dropped()], LOST, ("6 transactions", "n1/open-7")),
        ([dropped("old/segment")], LOST, ("n1/old/segment",)),
        ([put_aside("corrupt-open-7")], LOST, ("n1/corrupt-open-7",)),
        ([put_aside("old/segment")], PERHAPS, ("n1/old/segment",)),  # it may be another node's
        ([NEWER_FILE], PERHAPS, ("n1/old/snapshot",)),
        ([NEWER_FILE, put_aside("old/snapshot")], PERHAPS, ("6 transactions",)),
        ([BAD_PAGES], PERHAPS, ("rows",)),
        ([DISAGREES], PERHAPS, ("transaction",)),
    ],
)
@pytest.mark.parametrize("others", [["n2"], ["n2", "n3"]])
def test_what_the_source_has_lost_is_named_once(flaws, label, facts, others):
    assert verdicts(n1=log(10, *flaws), **dict.fromkeys(others, log(10))) == [says(label, *facts)]


def test_damage_in_the_only_directory_does_not_hide_that_the_others_were_not_read():
    assert verdicts(n1=log(10, unreadable_until(14))) == [says(LOST, "11 to 14"), says(PERHAPS, "0 of 3")]


def test_entries_that_are_damaged_in_two_directories_are_named_once():
    found = verdicts(n1=log(10, unreadable_until(14)), n2=log(8, unreadable_until(16)))
    assert found == [says(LOST, "11 to 14"), says(PERHAPS, "15 to 16", "n2")]
    assert verdicts(n1=log(10, unreadable_until(14)), n2=log(8, unreadable_until(14))) == [says(LOST, "11 to 14")]


@pytest.mark.parametrize(
    ("newer", "entries"), [(log(13, BAD_PAGES), "entries 11 to 13"), (log(9, BAD_PAGES, new_term_at=8), "8 to 9")]
)
def test_the_entries_of_a_newer_log_that_is_passed_over_are_lost(newer, entries):
    assert verdicts(n1=log(10), n2=newer, n3=log(10)) == [says(LOST, entries, "n2")]


def test_the_entries_of_a_longer_log_of_an_older_term_were_not_committed():
    assert verdicts(n1=log(10, new_term_at=9), n2=log(13)) == [says(NOTHING), says("dropped", "9 to 13", "n2")]


def test_a_sound_log_of_the_same_age_is_not_called_damaged():
    recovered = log(10, new_term_at=5)
    recovered.last = LogPosition(1, 10)  # dqlite's own recovery ends the log with an entry of term 1
    recovered.terms.append(recovered.last)
    *_, (_, line) = verdicts(n1=recovered, n2=log(10, new_term_at=5))
    assert (line, "damaged" in line) == (Facts("10", "n2"), False)


def test_the_members_that_were_not_read_are_named_in_a_sentence():
    (_, loss), (_, advice) = report(n1=log(10))
    assert loss == Facts("perhaps lost: the last committed changes", "only 1 of 3 voters")
    assert advice == Facts(f"{address(2)} and {address(3)} may have newer data", "\n  dqshell inspect n1 OTHER_DIR")


def test_a_single_voter_cannot_show_that_its_last_segment_is_there():
    alone, with_others = members(VOTER), members(VOTER, STANDBY, SPARE)
    assert [label for label, _ in report(n1=log(10, of=alone))] == [NOTHING, "unknown"]
    *_, (_, advice) = report(n1=log(10, of=with_others))
    assert advice == Facts(address(2), "dqshell inspect n1 OTHER_DIR")
    assert [label for label, _ in report(n1=log(10), n2=log(10))] == [NOTHING]


def test_the_advice_names_the_members_that_get_entries_and_were_not_read():
    cluster = members(VOTER, VOTER, VOTER, STANDBY, STANDBY, SPARE)
    *_, (_, advice) = report(n1=log(10, of=cluster), n4=log(10, of=cluster))
    assert [id for id in range(1, 7) if address(id) in advice] == [2, 3, 5]


@pytest.mark.parametrize(
    ("flaw", "line"),
    [
        (damaged("corrupt", "metadata2"), says("damaged", "n1/metadata2")),
        (foreign("info.yaml", "notes.txt"), says("unknown file", "n1/notes.txt")),
        (noted(UNCHECKED, "database library"), says("not checked", "database library")),
        (noted(UNCHECKED, ""), says("not checked", "n1")),
        (noted(ASIDE, "old/copy"), says("not used", "n1/old/copy")),
    ],
)
def test_other_findings_are_named_for_the_source_only(flaw, line):
    assert report(n1=log(10, flaw), n2=log(10)) == [says(NOTHING), line]
    assert report(n1=log(10), n2=log(10, flaw)) == [says(NOTHING)]


@pytest.mark.parametrize(("count", "rest"), [(5, []), (6, [Facts("1 more")]), (9, [Facts("4 more")])])
def test_five_findings_of_a_kind_are_named_and_the_others_counted(count, rest):
    files = [f"file{number}" for number in range(count)]
    assert unused_files(log(10, foreign(*files)), "library") == [*map(Facts, files[:5]), *rest]


@pytest.mark.parametrize(
    ("flaws", "database", "lacks", "unused"),
    [
        ([snapshot(), damaged("corrupt", "metadata2")], "library", [], []),
        ([unreadable_until(14)], "library", [Facts("11 to 14", "2 transactions")], []),
        ([dropped()], "library", [Facts("4 transactions", "open-7")], []),
        ([dropped()], "third", [], []),
        (
            [snapshot(sound=False), BAD_PAGES, damaged("corrupt", "snapshot-1-2-3")],
            "library",
            [Facts("snapshot-1-2-3")],
            [],
        ),
        ([put_aside("kept"), foreign("kept")], "library", [], [Facts("kept", "4 transactions")]),
        ([put_aside("old/segment")], "third", [], []),
        ([NEWER_FILE, noted(ASIDE, "old/copy")], "library", [], [Facts("old/snapshot"), Facts("old/copy")]),
    ],
)
def test_a_backup_names_what_concerns_its_database(flaws, database, lacks, unused):
    directory = log(10, *flaws)
    assert (lacks_of_a_backup(directory, database), unused_files(directory, database)) == (lacks, unused)
