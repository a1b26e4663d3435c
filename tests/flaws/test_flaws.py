"""The chore knows each flaw, and its verdicts are true. Only a few of the quickest provocations run here."""

import re

import pytest

from dqshell.driver.quirks.releases import Releases
from tests.driver.kinds import FLAWS

from . import report
from .__main__ import main
from .catalog import PROVOCATIONS, UNPROVOKED
from .lab import Lab, Seen
from .provocation import ABSENT, ALL, FAILED, SEEN, Provocation

NONE = Releases("0.1", "0.2")


@pytest.mark.parametrize("name", FLAWS)
def test_each_flaw_of_the_table_is_provoked_or_has_a_reason(name):
    assert {**PROVOCATIONS, **UNPROVOKED}[name].releases is FLAWS[name]


def test_each_provocation_names_its_place_in_the_source():
    place = re.compile(r"v1\.[\d.]+:src/[\w/]+\.[ch], \w+\s*$")
    assert [name for name, one in PROVOCATIONS.items() if not place.search(one.steps.__doc__)] == []


@pytest.mark.parametrize(
    ("reported", "last", "claim"),
    [("1.18.0", "1.18.1", "yes"), ("1.18.2", "1.18.1", "no"), ("1.14.0", "1.14.0", "either")],
)
def test_a_version_stands_for_all_releases_that_report_it(reported, last, claim):
    assert report.table_says(Releases("", last), report.versions_behind(reported)) == claim


def test_an_unknown_name_is_refused(capsys):
    with pytest.raises(SystemExit, match="2"):
        main(["runs_along"])
    assert "RUNS_ALONE" in capsys.readouterr().err


@pytest.mark.servers(since="1.9")  # so CI runs it on each release
def test_the_table_is_right_about_some_quick_flaws(launcher, capsys):
    names = [
        "COUNTS_IN_A_BYTE",
        "LOSES_RETURNING",
        "CANNOT_DELETE",
        "CRASHES_ON_WIDE_ROWS",
        "CRASHES_ON_MISTYPED_DATES",
    ]
    code, printed = main(names), capsys.readouterr().out
    assert code == 0, printed
    assert re.findall(r"^ +(\w+) +(?:yes +seen|no +absent) ", printed, re.MULTILINE) == names


def present(lab: Lab) -> str:
    raise Seen("it shows")


def missing(lab: Lab) -> str:
    lab.start()
    return "it works"


def mistyped(lab: Lab) -> str:
    client = lab.with_table()
    with lab.expecting_harm():
        client.execute("INSERT INTO nowhere VALUES (1)")
    return "it works"


def dead_too_early(lab: Lab) -> str:
    lab.start()
    lab.cluster.kill(1)
    with lab.expecting_a_crash():
        return "it works"


def test_a_wrong_table_is_reported_as_wrong(launcher, capsys):
    assert report.measure([Provocation(present, NONE), Provocation(missing, ALL)]) == 1
    assert "WRONG about: PRESENT, MISSING\n" in capsys.readouterr().out


def test_a_wrong_kind_is_reported_as_wrong(launcher, capsys, monkeypatch):
    monkeypatch.setattr(report, "_kind", lambda: NONE)
    assert report.measure([]) == 1
    assert "WRONG about: the kind" in capsys.readouterr().out


def test_steps_that_fail_never_pass_as_an_absent_flaw(launcher, capsys):
    assert report.measure([Provocation(mistyped, NONE)]) == 1
    printed = capsys.readouterr().out
    assert re.search(r"FAILED +MISTYPED +no +\? .*no such table", printed)
    assert "WRONG" not in printed


def test_a_node_that_has_ended_before_the_fatal_step_is_no_evidence(launcher):
    assert Provocation(dead_too_early, ALL).run().result == FAILED


@pytest.mark.parametrize(("tries", "result", "evidence"), [(2, ABSENT, "no proof"), (3, SEEN, "at last")])
def test_a_flaw_that_needs_luck_is_tried_again(tries, result, evidence, monkeypatch):
    monkeypatch.setattr(Lab, "demand_alive", lambda _: None)
    luck = iter([False, False, True])

    def seldom(lab: Lab) -> str:
        if next(luck):
            raise Seen("at last")
        return "it works"

    finding = Provocation(seldom, ALL, tries).run()
    assert finding.result == result
    assert evidence in finding.evidence
