"""docs/reference/flaws.md gives each flaw the releases that the program gives it, and no other page names releases."""

import re
from pathlib import Path

import pytest

from dqshell.driver.quirks.releases import KINDS, NARROW_KINDS, Releases
from tests.conftest import ROOT
from tests.driver.kinds import FLAWS

from .catalog import PROVOCATIONS, UNPROVOKED

PAGE = ROOT / "docs/reference/flaws.md"
RANGES = FLAWS | {name: flaw.releases for name, flaw in (PROVOCATIONS | UNPROVOKED).items()}
VERSIONS = [f"1.{minor}.{patch}" for minor in range(9, 30) for patch in range(20)]

# A row concerns each release that has one of its flaws.
ROWS = {
    "Mixed databases": "MIXES_DATABASES",
    "Unsafe deletions": "CANNOT_DELETE KEEPS_DELETED_DATABASES",
    "Kept transactions": "KEEPS_TRANSACTIONS CRASHES_ON_KEPT_TRANSACTIONS",
    "Mixed pages": "MIXES_PAGES",
    "Reader crashes": "DIES_OF_READERS DIES_OF_CUT_RESULTS",
    "Stuck results": "HANGS_ON_CUT_RESULTS",
    "Unsafe handovers": "KEEPS_TRANSACTIONS MIXES_PAGES KEEPS_LOST_COMMITS",
    "Kept commits": "KEEPS_LOST_COMMITS KEEPS_REFUSED_COMMITS",
    "Silent leaders": "WAITS_FOR_STATEMENTS",
    "Unsafe copies": "CRASHES_ON_DUMP",
    "Unsafe snapshots": "CRASHES_ON_SHRUNK_SNAPSHOTS",
    "Stalled restarts": "STALLS_AFTER_RESTART",
    "Wide rows": "CRASHES_ON_WIDE_ROWS",
    "Endless results": "REPEATS_LONG_COLUMN_NAMES",
    "Cut texts": "CUTS_TEXTS_AT_NUL",
    "Fatal values": "CRASHES_ON_MISTYPED_DATES CRASHES_ON_MISTYPED_BOOLEANS",
    "Fatal statements": """
        CRASHES_ON_MEMORY_NAMES CRASHES_ON_LONG_NAMES CRASHES_ON_WAL_NAMES COMMITS_UNPARSABLE_SCHEMAS
        CRASHES_ON_ATTACHED_WRITES CRASHES_ON_VACUUM_INTO CRASHES_ON_SETTINGS CRASHES_ON_JOURNAL_MODE
        CRASHES_AFTER_CHECKPOINTS LOSES_SYNCHRONOUS BREAKS_ON_COUNT_CHANGES BREAKS_ON_INCREMENTAL_VACUUM
        BREAKS_ON_OPTIMIZE BREAKS_ON_FTS_OPTIMIZE SHARES_THE_HEAP_LIMIT""",
    "Stale copies": "DUMPS_STALE_COPIES",
    "Lost parameters": "COUNTS_IN_A_BYTE",
    "Confused names": "COMPARES_BEGINNINGS",
    "Fatal pauses": "CRASHES_ON_LATE_READERS",
    "Forgotten results": "FORGETS_RESULTS",
    "No RETURNING": "LOSES_RETURNING",
    "No VACUUM": "CANNOT_SHRINK",
    "Fatal temporary files": "CRASHES_ON_FILES",
    "Blocking statements": "RUNS_ALONE",
    "Wrong NULLs": "MISTYPES_NULL",
    "Kept locks": "KEEPS_LOCK_AFTER_FAIL",
    "Busy checkpoints": "REFUSES_DURING_CHECKPOINTS",
    "Limited messages": "REFUSES_LARGE_MESSAGES",
    "Refused ALTER": "REFUSES_CHECKING_ALTER",
    "Torn commits": "CANNOT_START_IN_LARGE_COMMITS",
    "Overlapping segments": "LEAVES_OVERLAPPING_SEGMENTS",
    "Fixed compression": "READS_ONE_COMPRESSION",
    "Rejected old snapshots": "ABORTS_ON_WAL",
    "Deletable databases": "DELETES_UNDER_EXPLAIN",
}

# The program tries both names, and so needs no range.
ROWS_WITHOUT_A_RANGE = {"The new library name"}

# These concern mainly the author of a client, and not an operator.
FLAWS_WITHOUT_A_ROW = {
    "BEGINS_WRITES_WITH_ROWS",
    "CALLS_BUSY_A_TAIL",
    "CRASHES_ON_EMPTY_REQUESTS",
    "CRASHES_ON_FINALIZED_IDS",
    "CRASHES_ON_UNKNOWN_FORMATS",
    "FAILS_WITHOUT_A_REASON",
    "HIDES_ERRORS_BEHIND_ROWS",
    "LOSES_SPILLED_PAGES",
    "QUEUES_LATER_WRITES",
    "REPORTS_CODES_OF_RAFT",
}

# The sections that may name releases outside the rows of flaws, by their page and heading.
SECTIONS_WITH_RELEASES = {
    ("docs/reference/flaws.md", "Find your release"),
    # What was tested or observed.
    ("README.md", "What was tested"),
    ("docs/reference/compatibility.md", "Releases of dqlite"),
    ("docs/reference/comparison.md", "What differs"),
    ("docs/internals/servers.md", "Evidence"),
    # How a figure was measured.
    ("docs/reference/performance.md", "Method"),
    ("docs/reference/footprint.md", "Copies"),
    ("docs/guides/data.md", "When disk space comes back"),
}

ROW = re.compile(r'^\| <a id="(?P<anchor>.*?)"></a>\*\*(?P<name>.*?)\*\* \| (?P<releases>.*?) \|.*$', re.MULTILINE)
CODE = re.compile(r"^ *```.*?^ *```$|`[^`]*`", re.MULTILINE | re.DOTALL)  # a recorded output, or an example
RELEASE = re.compile(
    r"(?<!-dqlite )(?<!cowsql )(?<![\d.])1\.(?:9|[12]\d)\.\d+"  # go-dqlite and cowsql have similar numbers
    r"|(?<![\w-])(?:lib)?dqlite 1\.\d+"
)


def told() -> dict[str, str]:
    """The releases of each row, by its name."""
    return {row["name"]: row["releases"] for row in ROW.finditer(PAGE.read_text("utf-8"))}


def parsed(text: str) -> Releases:
    match text.removesuffix(".x").split():
        case ["all"]:
            return Releases("", "")
        case ["up", "to", last]:
            return Releases("", last)
        case ["from", first, "on"]:
            return Releases(first, "")
        case [first, "to", last]:
            return Releases(first, last)
        case [only]:
            return Releases(only, only)
    raise ValueError(text)


def versions(ranges: list[Releases]) -> list[str]:
    return [version for version in VERSIONS if Releases(version, version).may(*ranges)]


def sections_with_releases(text: str) -> set[str]:
    _, *parts = re.split(r"(?m)^#+ (.*)$", CODE.sub("", ROW.sub("", text)))
    sections = zip(parts[::2], parts[1::2], strict=True)
    return {heading for heading, body in sections if RELEASE.search(" ".join([heading, *body.split()]))}


@pytest.mark.parametrize("name", ROWS)
def test_a_row_has_the_releases_of_its_flaws(name: str) -> None:
    on_the_page = [parsed(part) for part in told()[name].split(", and ")]
    assert versions(on_the_page) == versions([RANGES[flaw] for flaw in ROWS[name].split()])


def test_each_row_and_each_flaw_is_accounted_for() -> None:
    assert set(told()) == set(ROWS) | ROWS_WITHOUT_A_RANGE
    with_a_row = {flaw for flaws in ROWS.values() for flaw in flaws.split()}
    assert set(RANGES) - with_a_row == FLAWS_WITHOUT_A_ROW


def test_the_anchor_of_a_row_is_its_name() -> None:
    for row in ROW.finditer(PAGE.read_text("utf-8")):
        assert row["anchor"] == row["name"].lower().replace(" ", "-")


def test_the_page_has_the_ranges_that_dqshell_tells_apart() -> None:
    text = " ".join(PAGE.read_text("utf-8").split())
    *older, newest = map(str, KINDS)
    assert f"ranges: {', '.join(older)}, or {newest}." in text
    assert f"into {', and '.join(map(str, NARROW_KINDS))}." in text


def test_other_pages_name_a_flaw_instead_of_its_releases() -> None:
    """The changelog is left out, because it records what was true at its time."""
    pages: list[Path] = [ROOT / "README.md", ROOT / "CONTRIBUTING.md", *ROOT.glob("docs/**/*.md")]
    found = {
        (page.relative_to(ROOT).as_posix(), heading)
        for page in pages
        for heading in sections_with_releases(page.read_text("utf-8"))
    }
    assert found == SECTIONS_WITH_RELEASES


@pytest.mark.parametrize(
    ("text", "is_release"),
    [
        ("From 1.18.3 on, restart it.", True),
        ("Up to libdqlite\n1.16, it crashes.", True),
        ("| 1.11.1 | refused |", True),
        ("The shell of go-dqlite\n1.11.5, k8s-dqlite 1.8 and MicroK8s 1.29.", False),
        ("dqshell 1.1.0 on 127.0.0.1.", False),
        ("```console\nup to 1.11.1\n```", False),
    ],
)
def test_a_release_is_told_from_other_numbers(text: str, is_release: bool) -> None:
    assert sections_with_releases(f"# Title\n\n{text}\n") == ({"Title"} if is_release else set())
