"""`health` compares this member's certificate with those that its application lists. tests/peers has LXD itself."""

import sqlite3
from contextlib import closing

from tests.facts import Facts
from tests.monitoring.machine import fingerprint, pem


def about_it(texts):
    return [text for text in texts if "server.crt" in text]


def test_a_replaced_certificate_is_found_in_the_tables_and_else_in_local_db(machine):
    machine.install("incus")
    found = machine.health()
    assert (found["state"], about_it(found["unchecked"])) == ("green", [])
    facts = fingerprint(machine.replace_certificate())[:12], "systemctl", "back", "incus cluster remove"
    assert machine.health()["problems"] == [Facts("its database", *facts)]

    for node in machine.cluster.nodes:
        machine.cluster.kill(node.number)
    listed = f"m1 is listed with {fingerprint(machine.pair)[:12]}"
    assert about_it(machine.health()["problems"]) == [Facts("local.db", listed, *facts)]


def test_a_renamed_member_keeps_its_certificate(machine):
    machine.install("lxd")
    machine.sql("UPDATE nodes SET name = 'renamed' WHERE id = 1")
    found = machine.health()
    assert (found["state"], about_it(found["unchecked"])) == ("green", [])


def test_the_tables_count_more_than_an_old_local_copy(machine):
    machine.install("lxd")
    machine.sql(f"UPDATE certificates SET certificate = '{pem(machine.replace_certificate())}' WHERE name = 'm1'")
    assert machine.health()["state"] == "green"


def test_without_a_list_it_is_not_checked(machine):
    machine.install("lxd")
    machine.sql("DROP TABLE certificates")
    for sql, reason in ("DELETE FROM certificates", "no list"), ("DROP TABLE certificates", "cannot be read"):
        with closing(sqlite3.connect(machine.directory / "database/local.db")) as local, local:
            local.execute(sql)
        found = machine.health()
        assert (found["state"], about_it(found["unchecked"])) == ("green", [Facts(reason)])
