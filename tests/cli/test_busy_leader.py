"""The manual's advice for maintenance while another client's statement keeps a real leader busy."""

import pytest

from tests.aftermath.client import QUERY_SQL
from tests.cli.shop import BRIEFLY, ENDLESS, shop
from tests.cluster.reboots import Machines, term_of
from tests.facts import Facts

__all__ = ["shop"]

pytestmark = [pytest.mark.slow, pytest.mark.timing, pytest.mark.servers(since="1.18.3")]


@pytest.fixture
def busy(shop):
    with shop.client() as client:
        client.send(QUERY_SQL, 0, ENDLESS)
        shop.write()
        yield shop


def test_a_follower_goes_down_without_an_election(busy):
    follower, term = busy.followers[0], term_of(busy.cluster)
    done = busy.run("drain", follower, DQSHELL_DATABASE="shop")
    assert (done.code, done.stdout) == (0, Facts("can go down")), done
    busy.kill(follower)
    busy.write()
    busy.start(follower)
    assert (busy.run("undrain", follower).code, term_of(busy.cluster)) == (0, term)
    busy.restart(busy.leader)
    assert busy.agreed() == [(1,), (1,)]


def test_a_rolling_restart_stops_only_at_the_leader_and_goes_on_after_the_advised_restart(busy, tmp_path):
    machines = Machines(tmp_path, lambda address, _: busy.restart(address))
    words = *busy.servers, "--database", "shop"
    done = machines.rolling_restart(*words, "--wait", "8")
    assert (done.code, done.stderr) == (1, Facts(f"{busy.leader} has not answered", "kill -9", "again")), done
    assert set(machines.asked) == set(busy.followers)
    busy.write()

    busy.restart(busy.leader)
    done = machines.rolling_restart(*words)
    assert (done.code, sorted(machines.asked)) == (0, sorted(busy.cluster.addresses)), done
    assert busy.agreed() == [(1,), (1,)]


def test_a_leader_with_an_endless_write_hands_over_only_with_unsafe_and_is_reported(shop):
    transfer = "-q", "transfer", "--yes", "--database", "shop", *BRIEFLY
    with shop.transaction() as client:
        client.send(QUERY_SQL, 0, ENDLESS)
        assert (shop.run(*transfer).code, shop.leader_now()) == (7, shop.leader)
        done = shop.run(*transfer, "--unsafe")
        shop.restart(shop.leader)
    assert done.stderr == Facts(f"{shop.leader} has not answered", "kill -9", "may have damaged"), done
    assert shop.agreed() == []
