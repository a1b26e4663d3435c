"""The table of servers, and which of them answers."""

import re
from itertools import combinations

import pytest

from dqshell.driver import Connection, Session
from dqshell.driver.quirks.releases import (
    KEEPS_TRANSACTIONS,
    KINDS,
    MIXES_DATABASES,
    REFUSES_LARGE_MESSAGES,
    RUNS_ALONE,
    Releases,
    identify,
)
from dqshell.sandbox.local import Sandbox
from tests.conftest import ROOT, server_version
from tests.driver.kinds import FLAWS, kind_of

# The release that each application runs (December 2026).
APPLICATIONS = {
    "Debian 12": "1.11.1",
    "Debian 13": "1.18.1",
    "Debian testing": "1.18.7",
    "Ubuntu 22.04": "1.9.1",
    "Ubuntu 24.04": "1.16.0",
    "MicroK8s 1.28": "1.15.1",
    "MicroK8s 1.29 to 1.33, Canonical Kubernetes 1.32 and 1.33": "1.17.1",
    "MicroK8s and Canonical Kubernetes 1.34 and 1.35, k8sd": "1.18.2",
    "LXD 5.21": "1.17.3",
    "LXD 6.8": "1.18.6",
    "LXD 6.10": "1.18.8",
    "MicroCeph": "1.17.0",
    "MicroCloud, MicroOVN, Juju 4.1": "1.18.7",
    "Incus 6 and 7": "1.15.0",  # cowsql 1.15.9, a fork of this release
}
OLD, MIDDLE, OF_1_18_2 = map(kind_of, ["1.11.1", "1.18.1", "1.18.2"])


def test_every_node_of_a_cluster_tells_what_kind_it_is(cluster: Sandbox) -> None:
    """Debian 12's 1.11.1 reports 1.10.0, and later ones the release itself, or the one before."""
    for address in cluster.addresses:
        with Connection.connect(address) as connection:
            kind = identify(connection)
            version = ".".join(map(str, server_version()))
            assert kind.may(Releases(version, version))
            assert connection.leader().address  # the connection is as good as before


@pytest.mark.servers(since="1.18.3")
def test_a_session_tells_1_18_8_from_the_releases_before_it(cluster: Sandbox, database: str) -> None:
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (a)")
        assert str(session.kind) == ("from 1.18.8 on" if server_version() >= (1, 18, 8) else "1.18.3 to 1.18.7")


@pytest.mark.parametrize(
    ("version", "flaws"),
    [
        ("1.16.0", []),
        ("1.17.2", [MIXES_DATABASES]),
        ("1.17.3", []),
        ("1.17.4", [REFUSES_LARGE_MESSAGES]),
        ("1.17.10", [REFUSES_LARGE_MESSAGES]),
        ("1.18.0", [MIXES_DATABASES]),
        ("1.18.6", []),
        ("1.18.7", [REFUSES_LARGE_MESSAGES]),
    ],
)
def test_the_series_1_17_has_changes_of_later_releases(version: str, flaws: list[Releases]) -> None:
    release = Releases(version, version)
    assert [flaw for flaw in (MIXES_DATABASES, REFUSES_LARGE_MESSAGES) if release.may(flaw)] == flaws


@pytest.mark.parametrize(
    ("difference", "kinds"),
    [
        (MIXES_DATABASES, [MIDDLE]),
        (KEEPS_TRANSACTIONS, [OF_1_18_2]),
        (RUNS_ALONE, [OLD, MIDDLE, OF_1_18_2]),
        (Releases("", ""), [*KINDS]),
    ],
)
def test_a_work_around_ends_with_the_release_that_needs_none(difference: Releases, kinds: list[Releases]) -> None:
    assert [kind for kind in KINDS if kind.may(difference)] == kinds


def test_the_kinds_cover_all_releases_and_every_difference_concerns_one() -> None:
    assert (KINDS[0].first, KINDS[-1].last) == ("", "")
    for name, difference in FLAWS.items():
        assert any(kind.may(difference) for kind in KINDS), name


def test_no_release_is_of_two_kinds() -> None:
    assert not any(one.may(other) for one, other in combinations(KINDS, 2))


@pytest.mark.slow
def test_no_test_depends_on_the_number_of_kinds() -> None:
    """Name a kind with `kind_of`. Unpacking all of them fails as soon as there is one more."""
    unpacking = re.compile(r"^ *\w+(, \w+)+ = (releases\.)?KINDS$", re.MULTILINE)
    assert [path for path in (ROOT / "tests").rglob("*.py") if unpacking.search(path.read_text("utf-8"))] == []


def test_the_manual_has_the_same_applications() -> None:
    """tests/flaws/test_page.py checks the releases of the flaws on that page."""
    page = (ROOT / "docs/reference/flaws.md").read_text("utf-8")
    section = page.split("\n## Find your release\n")[1].split("\n## ")[0]
    assert dict(re.findall(r"(?m)^\| (.*) \| ([\d.]+)", section)) == APPLICATIONS
