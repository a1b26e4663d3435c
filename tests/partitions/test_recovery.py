"""`recover`, and the advice to run it, where each node has a machine of its own."""

import json
import re
import shlex
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.cli.program import Finished, within
from tests.facts import Facts
from tests.partitions.sites import CLIENT, Site, host


def on(site: Site, number: int, *words: str, **variables: str) -> Finished:
    with site.switch.machines[host(site.nodes[number - 1])].entered():
        return within(*words, **variables)


def recover_last(site: Site, *words: str, **variables: str) -> Finished:
    node = site.nodes[-1]
    return on(site, node.number, "recover", node.home, "--keep", node.address, *words, **variables)


def test_beside_a_majority_only_a_drill_is_allowed(site: Site, tmp_path: Path) -> None:
    first, second, own = site.addresses
    site.kill(3)
    for option in "--yes", "--dry-run":
        done = recover_last(site, option)
        assert (done.code, done.stderr) == (7, Facts("not done", "still running", "--move")), done
    assert not list(Path(site.directory).glob("node3.*"))

    archive = str(tmp_path / "archive")
    assert within("archive", site.nodes[2].home, archive).code == 0
    words = ["recover", archive, "--yes", "--keep", own]
    move = ["--move", f"{own}={CLIENT}:9001"]
    assert within(*words).code == 7
    assert within(*words, *move, "--keep", first).code == 7  # the copy would call that member
    done = within(*words, *move)
    assert (done.code, done.stdout) == (0, Facts("Leave", first, second)), done
    assert "delete" not in done.stdout.lower()
    [found] = json.loads(within("inspect", "-f", "json", archive).stdout)
    assert [member["address"] for member in found["members"]] == [f"{CLIENT}:9001"]

    forced = recover_last(site, "--yes", "--force", "--keep", first)
    assert (forced.code, "Delete" in forced.stdout) == (0, False)
    undone = on(site, 3, "recover", "--undo", "--yes", site.nodes[2].home)
    assert (undone.code, undone.stderr) == (0, Facts("the cluster is running"))


def test_it_asks_with_the_certificates_or_says_that_it_could_not(new_site: Callable[..., Site], tmp_path: Path) -> None:
    site = new_site(tls=True)
    site.kill(3)
    blind = recover_last(site, "--dry-run")
    assert (blind.code, blind.stdout) == (0, Facts("gave no usable answer", "the program that listens", "-C")), blind

    config = tmp_path / "config.toml"
    config.write_text(f"[clusters.prod]\nservers = '{site.servers}'\ncert = '{site.cert}'\nkey = '{site.key}'\n")
    assert recover_last(site, "--yes", "-C", "prod", DQSHELL_CONFIG=str(config)).code == 7
    shutil.copy(site.cert, f"{site.nodes[2].home}/cluster.crt")
    shutil.copy(site.key, f"{site.nodes[2].home}/cluster.key")
    assert recover_last(site, "--yes").code == 7


@pytest.mark.slow
def test_a_stopped_node_is_told_from_one_that_is_cut_off(site: Site) -> None:
    site.kill(3)
    site.kill(2)
    site.deafen(site.nodes[0])
    done = recover_last(site, "--yes")
    assert done.code == 0, done
    assert done.stderr == Facts(
        f"no node seems to run at {site.addresses[1]}", f"could not reach {site.addresses[0]}", "cut off"
    )


@pytest.mark.slow
def test_two_survivors_that_both_run_the_advised_command_choose_the_same_voter(
    new_site: Callable[..., Site], tmp_path: Path
) -> None:
    site = new_site(5)
    for node in site.nodes:
        site.kill(node.number)
    survivors = site.nodes[3:]
    for node in survivors:
        site.start(node.number)
    said = [on(site, node.number, "-s", node.address, "health").stdout for node in survivors]
    assert said == [Facts(f"only once, on the machine of {survivors[0].address}")] * 2
    [command] = {re.findall("`dqshell (recover .*?)`", text)[0] for text in said}
    for node in survivors:
        site.kill(node.number)

    voters = set()
    for node in survivors:
        copies = {
            f"DIR{number}": str(shutil.copytree(one.home, tmp_path / f"{node.number}-{number}"))
            for number, one in enumerate(survivors, 1)
        }
        words = [copies.get(word, word) for word in shlex.split(command)]
        [result] = json.loads(on(site, node.number, *words, "--yes", "-f", "json").stdout)
        voter = result["after"]["members"][0]["address"]
        assert (Facts("Copy", "back", voter) in result["next_steps"]) == (voter != node.address)
        voters.add(voter)
    assert len(voters) == 1


def test_a_move_that_another_machine_has_done_is_found_at_the_new_address(site: Site) -> None:
    for node in site.nodes:
        site.kill(node.number)
    moved = {node.address: f"{host(node)}:9002" for node in site.nodes}
    words = ["recover", "--yes", "--keep", site.servers, *(f"--move={old}={new}" for old, new in moved.items())]
    assert on(site, 1, *words, site.nodes[0].home).code == 0
    site.nodes[0].address = moved[site.addresses[0]]
    site.start(1)
    done = on(site, 2, *words, site.nodes[1].home)
    assert (done.code, done.stderr) == (7, Facts("still running", "another machine")), done


def test_a_stopped_node_gets_no_change_beside_a_majority(site: Site, tmp_path: Path) -> None:
    assert within("-s", site.servers, "--yes", "shop", "CREATE TABLE t(a)").code == 0
    node = site.by_role()[0]  # it certainly has the table
    site.kill(node.number)
    change = ["--yes", "shop", "INSERT INTO t VALUES (1)", "--directory"]
    done = on(site, node.number, *change, node.home)
    assert (done.code, done.stderr) == (7, Facts("not done", "still running")), done
    assert within("shop", "SELECT count(*) FROM t", "--directory", node.home).stdout == "0\n"
    done = within(*change, str(shutil.copytree(node.home, tmp_path / "copy")))
    assert (done.code, done.stderr) == (0, Facts("warning", "still running")), done
