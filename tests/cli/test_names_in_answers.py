"""The answer of a change names a node as its application does. The nodes are plain ones, with LXD's table."""

from functools import partial

from tests.cli.program import within
from tests.conftest import STEADY_LATENCY_MS
from tests.facts import Facts


def test_a_change_answers_with_the_names_of_the_nodes(fresh_cluster):
    cluster = fresh_cluster(3, STEADY_LATENCY_MS, 1)
    run = partial(within, "-s", ",".join(cluster.addresses), "-C", "lxd", "--transport", "tcp", "--yes")
    rows = ", ".join(f"('m{number}', '{address}')" for number, address in enumerate(cluster.addresses, 1))
    script = f"""CREATE TABLE nodes (id INTEGER PRIMARY KEY, name, address); CREATE TABLE nodes_roles (node_id, role);
        INSERT INTO nodes (name, address) VALUES {rows}"""
    assert within("-s", cluster.addresses[0], "db.bin", script).code == 0
    called = {number: f"m{number} ({address})" for number, address in enumerate(cluster.addresses, 1)}
    old = cluster.addresses.index(within("-s", cluster.addresses[0], "leader").stdout.strip()) + 1
    new = old % 3 + 1

    assert run("transfer", f"m{new}", "--dry-run").stdout == Facts(called[old], called[new])
    assert run("transfer", f"m{new}").stdout == f"{called[new]} leads now, instead of {called[old]}.\n"
    assert run("transfer", f"m{new}").stdout == f"{called[new]} leads already\n"
    assert run("drain", "m4").stdout == Facts(called[4], f"undrain {cluster.addresses[3]}")
    assert run("remove", "--force", "m4").stdout == Facts(f"{called[4]} is no longer a member")
