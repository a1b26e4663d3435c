"""`self` names the node on this machine, and never another one."""

import subprocess
import sys

import pytest

from dqshell import applications
from dqshell.cluster.status.cluster_view import Node, View
from dqshell.driver.transport import Via
from dqshell.errors import InterfaceError
from tests.addresses import NOBODY, NOBODY_ELSE
from tests.cli.program import within
from tests.config import machines
from tests.facts import Facts

HERE, ALSO_HERE, ELSEWHERE = NOBODY, NOBODY_ELSE, "n1.invalid:1"


def view_of(*addresses):
    return View([Node(address, id) for id, address in enumerate(addresses, 1)])


def refusal(view):
    with pytest.raises(InterfaceError) as caught:
        view.find("self", lenient=True)
    return caught.value.message


def test_it_is_the_member_with_an_address_of_this_machine():
    view = view_of(ELSEWHERE, HERE)
    view.nodes.append(Node(ALSO_HERE))  # a given address that is no member
    assert view.find("self").address == HERE


def test_none_and_several_are_refused():
    assert refusal(view_of(ELSEWHERE)) == Facts("none of its nodes is on this machine", ELSEWHERE)
    assert refusal(view_of(HERE, ALSO_HERE, ELSEWHERE)) == Facts("more than one", HERE, ALSO_HERE)


def test_a_member_with_that_name_or_host_goes_first():
    view = view_of(ELSEWHERE, HERE)
    view.names = lambda: {ELSEWHERE: "self"}
    assert view.find("self").address == ELSEWHERE
    assert view_of("self.invalid:1", HERE).find("self").address == "self.invalid:1"


def test_it_is_no_abbreviation_and_no_member_behind_a_tunnel():
    view = view_of(HERE, "selfish.invalid:1")
    view.via = Via({HERE: "jump.invalid:1", "selfish.invalid:1": "jump.invalid:2"})
    assert refusal(view) == Facts("none of its nodes")


@pytest.mark.parametrize(
    ("name", "path", "text"),
    [
        ("microk8s", f"{machines.MICROK8S}/info.yaml", f"ID: 2\nAddress: {ELSEWHERE}\n"),
        ("microcloud", f"{machines.MICROCLOUD}/daemon.yaml", f"name: m2\naddress: {ELSEWHERE}\n"),
    ],
)
def test_the_files_of_the_application_go_before_addresses(tmp_path, name, path, text):
    machines.microcluster(tmp_path)
    machines.write(tmp_path, path, text)
    view = view_of(HERE, ELSEWHERE)
    view.application = applications.by_name(name).here({"DQSHELL_ROOT": str(tmp_path)})
    assert view.find("self").address == ELSEWHERE
    view.nodes.pop()
    assert refusal(view) == Facts(ELSEWHERE, "not a node of this cluster")
    machines.write(tmp_path, path, "[damaged")
    assert view.find("self").address == HERE


def test_a_machine_that_may_bind_any_address_does_not_have_them_all(free_port):
    one_address = "ip link set lo up && ip address flush lo && ip address add 127.0.0.1/32 dev lo"
    setup = f'{one_address} && echo 1 >/proc/sys/net/ipv4/ip_nonlocal_bind && exec "$@"'
    isolated = ["unshare", "--net", "sh", "-c", setup, "sh"]
    if subprocess.run([*isolated, "true"], capture_output=True, check=False).returncode:
        pytest.skip("this machine allows no network namespace")
    addresses = [HERE, f"127.0.0.2:{free_port}"]
    code = f"from dqshell.cluster.status.this_machine import *; print(*map(is_on_this_machine, {addresses}))"
    assert subprocess.check_output([*isolated, sys.executable, "-c", code], text=True) == "True False\n"


def test_commands_take_it(fresh_cluster, cluster):
    [address] = fresh_cluster(1).addresses
    for words in ("describe", "self"), ("weight", "self", "5"), ("transfer", "self"), ("undrain", "self"):
        done = within("-s", address, *words)
        assert (done.code, done.stdout) == (0, Facts(address))
    done = within("-s", cluster.addresses[0], "drain", "--yes", "self")
    assert (done.code, done.stderr) == (2, Facts("more than one node", *cluster.addresses))
