"""If a node falls silent during a large copy, no other node is asked for one."""

import pytest

from dqshell.driver import Connection
from dqshell.driver.node import crashes
from dqshell.node_data.copying import dump
from tests.cli.program import within
from tests.conftest import STEADY_LATENCY_MS
from tests.driver.nodes import leader_of
from tests.facts import Facts


@pytest.fixture
def scene(fresh_cluster, monkeypatch, tmp_path):
    """Runs a command during which the first follower that is asked for a copy freezes. Returns who was asked since."""
    cluster = fresh_cluster(3, STEADY_LATENCY_MS)
    servers = "-s", ",".join(cluster.addresses), "--timeout", "2"
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.setattr(dump, "FIRST_BYTE_WAIT_SECONDS", 2.0)
    assert within(*servers, "shop", "CREATE TABLE t (n)").code == 0
    leader = cluster.addresses[leader_of(cluster) - 1]
    asked: list[str] = []
    ask = Connection.dump

    def freeze(self: Connection, name: str):
        if not asked and self.address != leader:
            cluster.pause(cluster.addresses.index(self.address) + 1)
        if asked or self.address != leader:
            asked.append(self.address)
        return ask(self, name)

    def play(*words: str, is_known: bool):
        if is_known:
            assert within(*servers, "compare", "shop").code == 0
        else:
            monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "another user"))
        monkeypatch.setattr(Connection, "dump", freeze)
        return within(*servers, *words), asked

    return play


@pytest.mark.timing
@pytest.mark.slow
@pytest.mark.parametrize(("is_large", "code"), [(True, 4), (False, 1)])
def test_compare_goes_on_only_after_a_small_copy(scene, monkeypatch, is_large, code) -> None:
    if is_large:
        monkeypatch.setattr(crashes, "LARGE_COPY_BYTES", 4096, raising=False)
    done, asked = scene("compare", "shop", is_known=True)
    assert (done.code, len(asked) == 1) == (code, is_large), done


@pytest.mark.timing
@pytest.mark.slow
@pytest.mark.servers(before="1.18.3")
def test_the_leader_is_not_copied_while_the_check_of_the_name_stalls_a_follower(scene, tmp_path) -> None:
    done, asked = scene("backup", "shop", f"{tmp_path}/copy.db", is_known=False)
    assert (done.code, done.stderr, len(asked)) == (4, Facts(asked[0], "did not repeat it on another node"), 1), done
