"""compare never calls a node different that only lags behind."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

import pytest

from tests.cli.program import within
from tests.cli.test_compare import SCHEMA, writing
from tests.partitions.sites import until

if TYPE_CHECKING:
    from tests.partitions.sites import Site


def states(site: Site, *options: str) -> dict[str, str]:
    done = within("-s", site.servers, "--wait", "2", "--timeout", "1", "compare", "library", "-f", "json", *options)
    assert done.code in (0, 1), done
    assert "delete" not in done.stderr.replace("created and deleted", ""), done
    return {one["node"]: one["state"] for one in json.loads(done.stdout)}


@pytest.mark.slow
def test_a_node_whose_copy_grows_is_behind_and_nothing_is_written(site: Site) -> None:
    _, b, c = site.by_role()
    site.fill("library", 0)
    site.slow(c)
    site.fill("library")
    assert states(site) == {b.address: "same", c.address: "behind"}
    assert within("-s", site.servers, "library", "PRAGMA schema_version").stdout == "1\n"
    site.heal()
    until(lambda: set(states(site).values()) == {"same"}, "C to catch up")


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
