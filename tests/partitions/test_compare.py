"""compare never calls a node different that only lags behind."""

import json

import pytest

from tests.cli.program import within
from tests.partitions.sites import Site, until
from tests.tools.compare.commands.test_compare import SCHEMA, writing


def states(site: Site, *options: str, wait: int = 2) -> dict[str, str]:
    done = within("-s", site.servers, f"--wait={wait}", "--timeout=1", "compare", "library", "-f", "json", *options)
    assert done.code in (0, 1), done
    assert "delete" not in done.stderr.replace("created and deleted", ""), done
    return {one["node"]: one["state"] for one in json.loads(done.stdout)}


@pytest.mark.slow
def test_a_node_whose_copy_grows_is_behind_and_nothing_is_written(site: Site) -> None:
    _, b, c = site.by_role()
    site.fill("library", 0)
    site.slow(c)
    site.fill("library")
    # While TCP resends what the link has dropped, the copy stands still for up to 2.5 s. The last look must be longer.
    assert states(site, wait=9) == {b.address: "same", c.address: "behind"}
    assert within("-s", site.servers, "library", "PRAGMA schema_version").stdout == "1\n"
    site.heal()
    until(lambda: set(states(site).values()) == {"same"}, "C to catch up")


@pytest.mark.slow
@pytest.mark.servers(since="1.18.3")
def test_a_node_that_loses_its_leader_just_before_the_copy_is_behind(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    leader, b, c = site.by_role()
    site.fill("library", 0)
    site.deafen(c)
    site.fill("library", 0)
    until(lambda: not site.named_leader(c), "C to lose its leader")
    monkeypatch.setattr("dqshell.tools.compare.comparison.leader_for", lambda _: leader.address)  # a moment earlier
    assert states(site) == {b.address: "same", c.address: "behind"}


@pytest.mark.slow
def test_a_change_that_waits_behind_others_is_no_difference(site: Site) -> None:
    """The node's copy stands still, and has one old row. A page that alternates makes it look current."""
    _, b, c = site.by_role()
    assert within("-s", site.servers, "library", stdin=f"{SCHEMA} CREATE TABLE log(n);").code == 0
    until(lambda: set(states(site).values()) == {"same"}, "all to have the tables")
    site.slow(c)
    nothing = "PRAGMA user_version = 0;\n" * 500  # 2 MB in the log, and no page changes
    assert (
        within("-s", site.servers, "library", stdin=f"{nothing} UPDATE books SET title = 'new' WHERE id = 7;").code == 0
    )
    assert states(site) == {b.address: "same", c.address: "behind"}
    assert states(site, "--readonly")[c.address] == "unknown"
    with writing(site, "library"):
        assert states(site)[c.address] in ("behind", "unknown")
        assert states(site, "--readonly")[c.address] in ("behind", "unknown")
