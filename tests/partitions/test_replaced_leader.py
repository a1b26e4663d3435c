"""No script succeeds with rows from a leader that was replaced without knowing it. Lesser doubts fail no script."""

from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.aftermath import check
from tests.aftermath.client import Client
from tests.cli.program import Running, within
from tests.conftest import UNHURRIED_MS
from tests.facts import Facts
from tests.partitions.sites import Site, until

READ = "SELECT balance FROM account;\n"
LASTING_MS = 1000  # a leader with this latency leads on for 15 s without its followers


@pytest.fixture
def site(new_site: Callable[..., Site]) -> Site:
    """Node 1 leads, and the balance is 100."""
    site = new_site(latency_ms=LASTING_MS)
    with Client(site, site.addresses[0], "shop") as client:
        client.execute("CREATE TABLE account AS SELECT 100 AS balance; CREATE TABLE log (n)")
    return site


def replace_leader(site: Site) -> None:
    """Cut node 1 off. The others are restarted with quick elections, and set the balance to 0."""
    old, *others = site.nodes
    site.deafen(old)
    site.latency_ms = UNHURRIED_MS
    for node in others:
        site.kill(node.number)
        site.start(node.number)
    until(lambda: site.named_leader(others[0]) == site.named_leader(others[1]) != "", "a new leader")
    with Client(site, site.named_leader(others[0]), "shop") as client:
        client.execute("UPDATE account SET balance = 0")
    with Client(site, old.address, "shop") as client:
        assert client.query(READ) == [(100,)]


@pytest.mark.timing
def test_a_first_read_goes_to_the_successor(site: Site) -> None:
    replace_leader(site)
    for servers in site.addresses[0], site.servers:
        for words in ["shop", READ], ["export", "shop", "account"]:
            done = within("-s", servers, *words)
            assert (done.code, done.stdout) == (0, "0\n"), done
    done = within("-s", site.addresses[0], "shop", f"BEGIN; {READ} COMMIT")
    assert (done.code, done.stderr) == (4, Facts("replaced")), done
    assert site.named_leader(site.nodes[0]) == site.addresses[0]


@pytest.mark.timing
@pytest.mark.servers(before="1.18.2", since="1.18.3")  # on 1.18.2, the voters are asked before each read
def test_a_later_read_fails_the_script_which_is_safe_to_repeat_only_if_it_has_changed_nothing(
    site: Site, tmp_path: Path
) -> None:
    (tmp_path / "log.csv").write_text("1\n")
    cases = [  # what runs before the leader is replaced, what follows the old value, and the exit code
        ("", "", 4),
        ("", ".quit 0\n", 4),
        ("BEGIN; INSERT INTO log VALUES (1); ROLLBACK;", "", 4),
        ("INSERT INTO log VALUES (1);", "", 1),
        ("BEGIN; INSERT INTO log VALUES (1); COMMIT;", "", 1),
        ("INSERT INTO log VALUES (1);\n.use shop", "", 1),
        (f".import --csv {tmp_path}/log.csv log", "", 1),
        ("", ".use shop\nINSERT INTO log VALUES (2) RETURNING n;\n", 4),
    ]
    with ExitStack() as stack:
        scripts = []
        for before, _, _ in cases:
            scripts.append(stack.enter_context(Running("-s", site.servers, "shop")))
            scripts[-1].begin(before)
        replace_leader(site)
        for script, (before, after, code) in zip(scripts, cases, strict=True):
            script.say(READ + after)
            done = script.finish()
            assert (done.code, done.stdout) == (code, "100\n"), (before, after, done)
            assert done.stderr == Facts("error", "out of date", site.addresses[0], "replaced")


def test_a_script_goes_on_after_a_handover(site: Site) -> None:
    with Running("-s", site.servers, "shop") as ending, Running("-s", site.servers, "shop") as reading:
        for script in ending, reading:
            script.begin("SELECT 1 FROM log;")
        check.transfer(site, site.nodes[1])
        reading.say(READ)
        assert [(done.code, done.stdout) for done in (ending.finish(), reading.finish())] == [(0, ""), (0, "100\n")]


def test_a_client_that_reaches_only_the_leader_gets_its_rows(site: Site) -> None:
    site.cut_client(*site.nodes[1:])
    done = within("-s", site.servers, "shop", READ)
    assert (done.code, done.stdout, done.stderr) == (0, "100\n", Facts("notice", "out of date")), done
