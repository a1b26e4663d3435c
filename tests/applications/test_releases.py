"""The tables of newer releases are understood, and what is still unknown shows as not checked."""

import sqlite3
from contextlib import closing

import pytest

from dqshell.applications.juju import JUJU
from dqshell.applications.lxd import INCUS, LXD
from dqshell.cluster.maintenance import reboot_gate
from dqshell.cluster.planning.policy import Policy
from dqshell.cluster.status.application_health import judge
from dqshell.cluster.status.application_members import Membership, add_states, tables_of, tables_sql
from dqshell.errors import Refused
from tests.applications.test_health import certificates  # noqa: F401
from tests.cluster.views import voters
from tests.facts import Facts

NODES = """
    CREATE TABLE nodes (id, name, address, schema DEFAULT 84, api_extensions DEFAULT 5, state DEFAULT 0,
        heartbeat DEFAULT '2100-01-01');
    INSERT INTO nodes (id, name, address) SELECT column1, 'm' || column1, 'n' || column1 || '.invalid:1'
        FROM (VALUES (1), (2), (3));
"""
CONTROLLERS = """
    CREATE TABLE controller_node (controller_id, life_id, dqlite_node_id, dqlite_bind_address);
    INSERT INTO controller_node VALUES
        ('0', 0, '1', 'n1.invalid'), ('1', 0, '2', 'n2.invalid'), ('2', 0, '3', 'n3.invalid');
"""


def examined(application, script):
    """The findings about these tables beside three sound voters, and their view."""
    with closing(sqlite3.connect(":memory:")) as database:
        database.executescript(script)
        tables = tables_of(database.execute(tables_sql(application.member_tables)).fetchall())
        members = [application.member(row) for row in database.execute(application.members_sql(tables))]
    view = voters(3).view
    view.application = application
    add_states(view, members)
    return judge(view, Membership(application, tables, members)), view


class Admin:
    def __init__(self, view):
        self.view = view
        self.known_members = view.members


def strict_drain_of_the_last(view):
    reboot_gate.check_the_others(Admin(view), view.members()[-1])


@pytest.mark.parametrize(("state", "words"), [(2, "is evacuated"), (3, "is being evacuated"), (4, "is being restored")])
def test_incus_has_three_states_of_evacuation(state, words):
    found, view = examined(INCUS, f"{NODES} UPDATE nodes SET state = {state} WHERE id = 2")
    assert (found.problems, found.warnings, len(found.evacuated)) == ([], [Facts("m2", words)], 1)
    assert ("cluster restore" in found.warnings[0].step) == (state == 2)
    assert Policy().members(view)[1].avoided == Facts(words)
    with pytest.raises(Refused, match=words):
        strict_drain_of_the_last(view)


@pytest.mark.parametrize(("application", "state"), [(LXD, "3"), (INCUS, "5"), (INCUS, "'draining'")])
def test_an_unknown_state_is_not_checked_and_stops_only_a_strict_drain(application, state):
    found, view = examined(application, f"{NODES} UPDATE nodes SET state = {state} WHERE id = 2")
    assert (found.problems, found.warnings) == ([], [])
    assert Facts("m2", state, "does not know") in found.unchecked
    assert Policy().members(view)[1].avoided == ""
    with pytest.raises(Refused, match="does not know"):
        strict_drain_of_the_last(view)


@pytest.mark.parametrize(
    ("column", "words"), [("state", "in service"), ("heartbeat", "online"), ("schema", "versions")]
)
def test_a_column_that_has_gone_is_not_checked(column, words):
    assert Facts(words) not in examined(LXD, NODES)[0].unchecked
    found, _ = examined(LXD, f"{NODES} ALTER TABLE nodes RENAME {column} TO other")
    assert (found.problems, Facts(words) in found.unchecked) == ([], True)


def test_an_old_lxd_without_evacuation_is_in_service():
    strict_drain_of_the_last(examined(LXD, f"{NODES} ALTER TABLE nodes RENAME state TO pending")[1])


@pytest.mark.slow
def test_lxd_links_certificates_to_identities_since_6_8(certificates):  # noqa: F811
    valid, expired = certificates
    script = f"""{NODES}
        CREATE TABLE identities (id, type, name, identifier, metadata DEFAULT '');
        CREATE TABLE certificates (id, fingerprint, certificate, creation_date DEFAULT '');
        CREATE TABLE identities_certificates (identity_id, certificate_id);
        INSERT INTO identities (id, type, name, identifier) VALUES
            (1, 3, 'm1', 'new'), (2, 3, 'm2', 'b'), (3, 3, 'm3', 'lost'), (4, 2, 'm3', 'client');
        INSERT INTO certificates (id, fingerprint, certificate) VALUES
            (5, 'old', '{expired}'), (6, 'new', '{valid}'), (7, 'b', '{expired}'), (8, 'client', '{expired}');
        INSERT INTO identities_certificates VALUES (1, 5), (1, 6), (2, 7), (4, 8);
    """
    found, _ = examined(LXD, script)
    assert (found.problems, found.unchecked) == ([Facts("m2", "expired")], [Facts("certificate of m3")])
    for change in "RENAME TO links", "RENAME certificate_id TO other":
        found, _ = examined(LXD, f"{script} ALTER TABLE identities_certificates {change}")
        assert (found.problems, found.unchecked) == ([], [Facts("certificate", "m1", "m2", "m3")])


@pytest.mark.parametrize("more", ["", "ALTER TABLE controller_node DROP COLUMN dqlite_bind_address"])
@pytest.mark.parametrize(
    ("row", "problems", "warnings", "unknown"),
    [
        ("2, NULL, NULL", [], [], False),
        ("1, NULL, NULL", [], [Facts("controller-3", "is being removed")], False),
        ("1, '4', 'n4.invalid'", [], [Facts("controller-3", "is being removed")], False),
        ("7, NULL, NULL", [], [], True),
        ("0, NULL, NULL", [Facts("controller-3", "is pending")], [], False),
        ("0, '4', 'n4.invalid'", [Facts("controller-3", "dqlite does not")], [], False),
    ],
)
def test_the_life_of_a_controller_of_juju(row, problems, warnings, unknown, more):
    found, _ = examined(JUJU, f"{CONTROLLERS} INSERT INTO controller_node VALUES ('3', {row}); {more}")
    assert (found.problems, found.warnings) == (problems, warnings)
    assert (Facts("controller-3", "does not know") in found.unchecked) == unknown


def test_a_removed_controller_that_still_votes_is_a_problem():
    found, _ = examined(JUJU, f"{CONTROLLERS} UPDATE controller_node SET life_id = 2 WHERE controller_id = '2'")
    assert found.problems == [Facts("dqlite lists n3.invalid:1")]
