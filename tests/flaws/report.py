"""Hold what the provocations find against the ranges of releases, and print it."""

from collections.abc import Sequence

from dqshell.driver import Session
from dqshell.driver.quirks.releases import Releases
from tests.conftest import server_version

from .catalog import Unprovoked
from .lab import DATABASE, Lab
from .provocation import ABSENT, FAILED, SEEN, Provocation

WRONG = "WRONG"

# Some releases report the version of an earlier one (include/dqlite.h).
_REPORTED_BY = {
    "1.9.0": ("1.9.0", "1.9.1"),
    "1.10.0": ("1.10.0", "1.11.0", "1.11.1"),
    "1.14.0": ("1.14.0", "1.15.0", "1.15.1"),
    "1.16.5": ("1.16.5", "1.16.6"),
    "1.17.1": ("1.17.1", "1.17.2"),
    "1.18.0": ("1.18.0", "1.18.1"),
}
_LINE = "{:<6} {:<32} {:<6} {:<6} {}"


def measure(provocations: Sequence[Provocation], unprovoked: Sequence[Unprovoked] = ()) -> int:
    """Print a line for each flaw, as soon as it is known. Returns the exit code."""
    reported = ".".join(map(str, server_version()))
    versions = versions_behind(reported)
    kind = _kind()
    marked: dict[str, list[str]] = {WRONG: [], FAILED: []}
    print(f'libdqlite {" or ".join(versions)}, which dqshell takes for "{kind}"')
    if not all(kind.may(Releases(version, version)) for version in versions):
        marked[WRONG].append("the kind that dqshell takes it for")

    print("\n" + _LINE.format("", "flaw", "table", "found", "evidence"))
    for provocation in provocations:
        claim, (result, evidence) = table_says(provocation.releases, versions), provocation.run()
        mark = _mark(claim, result)
        print(_LINE.format(mark, provocation.name, claim, "?" if mark == FAILED else result, evidence), flush=True)
        if mark:
            marked[mark].append(provocation.name)

    if unprovoked:
        print("\nNot provoked:")
    for one in unprovoked:
        print(f"\n{one.name} (table: {table_says(one.releases, versions)})\n  {one.flaw} {one.source}\n  {one.why_not}")

    print(f"\n{len(provocations)} tried, {len(unprovoked)} not provoked.")
    if marked[WRONG]:
        print(f"The table is {WRONG} about: {', '.join(marked[WRONG])}")
    if marked[FAILED]:
        print(f"The steps have {FAILED}, so nothing is known about: {', '.join(marked[FAILED])}")
    return 1 if any(marked.values()) else 0


def versions_behind(reported: str) -> Sequence[str]:
    return _REPORTED_BY.get(reported, (reported,))


def table_says(releases: Releases, versions: Sequence[str]) -> str:
    """Whether a build that is one of these versions has a flaw: yes, no, or either."""
    answers = {"yes" if Releases(version, version).may(releases) else "no" for version in versions}
    return answers.pop() if len(answers) == 1 else "either"


def _mark(claim: str, result: str) -> str:
    if result == FAILED:
        return FAILED
    return WRONG if (claim, result) in (("yes", ABSENT), ("no", SEEN)) else ""


def _kind() -> Releases:
    """A session knows most about its leader after a statement."""
    with Lab() as lab:
        lab.with_table()
        with Session(lab.cluster.addresses, DATABASE) as session:
            session.run("SELECT * FROM t").fetchall()
            return session.kind
