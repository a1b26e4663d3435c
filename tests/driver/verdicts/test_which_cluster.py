"""A statement reaches only the cluster that was named, whatever has become of its members and their addresses."""

from contextlib import closing, nullcontext

import pytest

from dqshell.cluster.status.cluster_probe import probe
from dqshell.cluster.status.target import Target
from dqshell.commands.framework.kept_options import missing_options
from dqshell.driver import SPARE, Connection, Limits, Listener, ServerInfo, Session
from dqshell.driver.routing import link
from dqshell.driver.routing.advice.next_steps import advice_without_leader
from dqshell.driver.routing.cluster_cache import Remembered
from dqshell.driver.routing.cluster_identity import descends_from, same_cluster
from dqshell.driver.routing.databases import find
from dqshell.driver.routing.known_cluster import KnownCluster
from dqshell.errors.classes import Cancelled, NoLeader, Refused
from dqshell.monitoring.watch import _Watcher
from dqshell.shell_command import UserChoices
from dqshell.system import interrupts
from tests.driver.landscape import Landscape, address, members
from tests.driver.nodes import wait_until
from tests.driver.simulated import NEWEST, OLDEST, Told, held_up
from tests.facts import Facts

INSERT = "INSERT INTO t VALUES (random())"


@pytest.fixture
def land(tmp_path, monkeypatch):
    """Sessions ask for the members after each statement, and no name is looked up."""
    monkeypatch.setattr("socket.getaddrinfo", lambda *_arguments, **_options: [])
    monkeypatch.setattr(link, "_MIN_MEMBERS_SECONDS", -1e9)
    monkeypatch.setattr(link, "_MEMBERS_EVERY_ROUND_TRIPS", -1e9)
    with closing(Landscape(tmp_path)) as landscape:
        landscape.clock.install(monkeypatch)
        yield landscape


def session_on(land, servers, **options):
    """A search in it hears each node once, and awaits no election."""
    if isinstance(servers, str):
        servers = [address(letter) for letter in servers]
    limits = Limits(wait=0.125, idle=0)  # exact in binary, so that the simulated clock reaches its end
    return Session(servers, "db", limits=limits, network=land.network, create=True, **options)


def write(land, servers, **options):
    with session_on(land, servers, **options) as session:
        return session.run(INSERT).node[0]


def view_of(target):
    return probe(target, Listener())


@pytest.mark.parametrize(
    ("known", "listed", "is_same", "descends"),
    [
        ("A", "A", True, False),
        ("A", "A b c", True, False),
        ("A b c", "A b c d e", True, True),
        ("A b c", "b c d", True, True),
        ("A b c", "A b", True, True),
        ("1a 2b 3c", "1a 2b 4d", True, False),
        ("A b", "b", True, True),
        ("A b", "A", False, False),
        ("A b", "A b'", False, False),
        ("1a 2b", "1a", False, False),
        ("1a 2b", "2b", True, True),
        ("1a 2b", "1x 2b", False, False),
        ("1a 2b 3c", "2b", False, True),
        ("A b c", "A", False, False),
        ("A b c", "A b' c'", False, False),
        ("A b c", "b", False, True),
        ("A b c", "c d e", False, True),
        ("A b c", "B", False, False),
        ("1a 2b 3c", "1d 2e 3f", False, False),
        ("1a 2b 3c 4d 5e", "1a 2b", False, True),
        ("", "A", False, False),
    ],
)
def test_the_rule(known, listed, is_same, descends):
    assert same_cluster(members(known), members(listed)) is is_same
    assert descends_from(members(known), members(listed)) is descends


# Each scene has our members, the one that was named, and a decoy on some of their addresses.
DECOYS = [
    pytest.param("A b c d", "b", "D", id="at a dead member"),
    pytest.param("A b c", "b", "A", id="with the id and the address of the first node"),
    pytest.param("A b", "b", "A", id="the same, of two members"),
    pytest.param("A b c", "b", "A x y", id="the same, with members of its own"),
    pytest.param("1a 2b 3c", "b", "1a", id="with ids that were chosen by hand"),
    pytest.param("1a 2b 3c", "b", "1x 2y 3c", id="the same, as a follower"),
    pytest.param("A b c d", "b", "d", id="a member that was recovered alone"),
]


@pytest.mark.parametrize(("ours", "named", "decoy"), DECOYS)
class TestDuringAnElection:
    def take_over(self, land, ours, decoy):
        land.run(ours)
        land.run(decoy, members(decoy)[0].address[0], is_decoy=True)
        [taken] = {one.address for one in members(ours)} & {one.address for one in members(decoy)}
        return taken

    def test_a_new_session_sends_nothing_to_the_decoy_and_names_it(self, land, ours, named, decoy):
        taken = self.take_over(land, ours, decoy)
        with pytest.raises(NoLeader) as caught:
            write(land, named)
        assert any(line == Facts(taken, "another cluster") for line in caught.value.report)
        land.run(ours, named, at=named)
        assert (write(land, named), land.decoy.requests) == (named, [])

    @pytest.mark.parametrize("is_strict", [False, True])
    def test_an_open_session_stays_although_it_was_opened_with_that_address(self, land, ours, named, decoy, is_strict):
        land.run(ours, named)
        with session_on(land, [one.address for one in members(ours)], same_cluster_only=is_strict) as session:
            session.run(INSERT)
            land.kill(named)
            self.take_over(land, ours, decoy)
            with pytest.raises(NoLeader):
                session.run(INSERT)
            with pytest.raises(NoLeader), session.elsewhere("db") as other:
                other.run(INSERT)
            assert view_of(Target.of(session)).leader is None
            land.run(ours, named, at=named)
            session.run(INSERT)
        assert (len(land.ours.rows), land.decoy.requests) == (2, [])

    def test_a_probe_describes_our_cluster_and_counts_the_decoy_as_down(self, land, ours, named, decoy):
        taken = self.take_over(land, ours, decoy)
        view = view_of(Target([address(named)], land.network))
        assert view.leader is None
        assert [node.address for node in view.nodes] == [one.address for one in members(ours)]
        assert [node.address for node in view.nodes if node.is_replaced] == [taken]


@pytest.mark.parametrize("is_strict", [False, True])
def test_a_session_follows_its_members_from_one_node_until_all_are_replaced(land, is_strict):
    told = Told()
    land.run("A", "a")
    with session_on(land, "a", same_cluster_only=is_strict, listener=told) as session:
        for listed in "A", "A b c", "A c d", "A d e":
            land.run(listed, "a")
            session.run(INSERT)
        land.kill("bc")
        for given_up, listed, leader in ("a", "d e f", "d"), ("d", "e f g", "g"):
            land.run(given_up.upper(), given_up, is_decoy=True)
            land.run(listed, leader)
            assert session.run(INSERT).node == address(leader)
        land.kill("efg")
        with pytest.raises(NoLeader):
            session.run(INSERT)
    assert (len(land.ours.rows), land.decoy.requests) == (6, [])
    assert not any("ANOTHER" in notice for notice in told.notices)


def test_after_a_pause_a_node_that_leads_no_longer_still_tells_the_members(land):
    land.run("A b c", "a")
    with session_on(land, "a", same_cluster_only=True) as session:
        session.run(INSERT)
        land.kill("bc")
        land.run("A d e", "d")
        session._state.link.connection.last_used -= 60
        assert session.run(INSERT).node == address("d")


@pytest.mark.parametrize(("sql", "rows", "stored"), [("SELECT 5", [(5,)], 0), (INSERT, [], 1)])
def test_an_interrupt_of_the_question_for_the_members_leaves_a_statement_its_result(
    land, monkeypatch, sql, rows, stored
):
    def interrupted(connection):
        connection.close()
        raise Cancelled("interrupted")

    noted = []
    land.run("A b c", "a")
    with session_on(land, "a") as session:
        session.connect()
        monkeypatch.setattr(Connection, "cluster", interrupted)
        monkeypatch.setattr("dqshell.driver.sessions.state.note", lambda: noted.append(True))
        assert (session.run(sql).fetchall(), noted, session.node) == (rows, [True], None)
    assert len(land.ours.rows) == stored


def test_after_an_interrupt_that_came_too_late_the_members_are_not_asked_for(land, hears, monkeypatch):
    """The interrupt would end that question, and with it the connection on which earlier reads can be confirmed."""
    asked = []
    land.run("A", "a")
    with session_on(land, "a") as session:
        session.run(INSERT)
        land.ours.fail(INSERT, held_up().but(then=interrupts.note))
        monkeypatch.setattr(Connection, "cluster", lambda connection: asked.append(connection.address))
        session.run(INSERT)
        assert (interrupts.forget(), asked, session.node) == (True, [], address("a"))
    assert len(land.ours.rows) == 2


def test_the_old_list_of_a_removed_node_leads_to_the_present_members(land):
    land.run("A b c", "a")
    with session_on(land, "a", same_cluster_only=True) as session:
        session.run(INSERT)
        land.kill("ab")
        land.run("A c d e", at="c")
        land.run("d e f", "f")
        assert session.run(INSERT).node == address("f")


def test_a_spare_whose_list_is_very_old_still_leads_to_its_cluster(land):
    land.run("c d e s", "d")
    land.run("A b c t s", at="s")
    assert write(land, "s") == "d"
    assert view_of(Target([address("s")], land.network)).leader.address == address("d")


@pytest.mark.parametrize(
    ("now", "leader"), [("A b' c'", "b"), ("b", "b")], ids=["rebuilt at the same addresses", "recovered"]
)
def test_only_a_session_that_allows_it_goes_on_with_the_successor_of_its_cluster(land, now, leader):
    told = Told()
    land.run("A b c", "a")
    with (
        session_on(land, "a", listener=told) as trusting,
        session_on(land, "a", same_cluster_only=True) as strict,
        session_on(land, "a", exactly_once=True) as exact,
    ):
        for session in trusting, strict, exact:
            session.connect()
        land.kill("abc")
        land.run(now, leader, is_decoy=True)
        for session in strict, exact:
            with pytest.raises(Refused, match="belongs to ANOTHER cluster"):
                session.run("SELECT 1")
        assert land.decoy.requests == [], "some servers do not survive a second database"
        assert view_of(Target.of(trusting)).leader.address == address(leader)
        trusting.run(INSERT)
    assert (told.notices[0], len(land.decoy.rows)) == (Facts(address(leader), "ANOTHER cluster"), 1)


@pytest.mark.parametrize(("ours", "is_strict"), [("A b c", False), ("1a 2b 3c", False), ("A b", True)])
def test_a_session_goes_on_with_its_first_node_alone_at_a_named_address(land, ours, is_strict):
    told = Told()
    land.run(ours, "a")
    with session_on(land, "ab", listener=told, same_cluster_only=is_strict) as session:
        session.run(INSERT)
        land.kill("abc")
        land.run(ours.split()[0], "a")
        assert view_of(Target.of(session)).leader.address == address("a")
        session.run(INSERT)
    assert (told.notices[0], len(land.ours.rows)) == (Facts(address("a"), "the members were"), 2)


@pytest.mark.parametrize("kind", [OLDEST, NEWEST], ids=str)
@pytest.mark.parametrize(("ours", "is_strict"), [("A b c", False), ("1a 2b 3c", False), ("A b", True)])
def test_but_not_if_its_database_has_no_tables_there(land, ours, is_strict, kind):
    land.decoy.kind = kind
    land.decoy.sqlite.execute("DROP TABLE t")
    land.run(ours, "a")
    with session_on(land, "ab", same_cluster_only=is_strict) as session:
        session.run(INSERT)
        land.kill("abc")
        land.run(ours.split()[0], "a", is_decoy=True)
        for _ in range(2):
            with pytest.raises(Refused, match="ANOTHER cluster"):
                session.run("CREATE TABLE IF NOT EXISTS t (a)")
        land.run(ours, "b", at="b")
        session.run(INSERT)
    assert (len(land.ours.rows), land.decoy.count("CREATE TABLE")) == (2, 0)


def test_the_library_logs_a_warning_when_it_goes_on(land, caplog):
    land.run("A b c", "a")
    with session_on(land, "a") as session:
        session.run(INSERT)
        land.kill("abc")
        land.run("A", "a")
        session.run(INSERT)
    warnings = [record.getMessage() for record in caplog.records if record.levelname == "WARNING"]
    assert warnings == [Facts(address("a"), "the members were")]


@pytest.mark.parametrize("named", ["a", "b", "abc"])
@pytest.mark.parametrize("steps", [["A b", "A"], ["A"]], ids=["one by one", "between two looks"])
@pytest.mark.parametrize("is_emptied", [False, True])
def test_a_watch_follows_a_shrink_to_the_first_node_while_the_others_run(land, named, steps, is_emptied):
    land.run("A b c", "a")
    with closing(_Watcher(Target([address(one) for one in named], land.network), print)) as watcher:
        for listed in steps:
            watcher.probe_quickly(1.0)
            land.run("A b c", at="bc")
            land.run(listed, "a", is_decoy=is_emptied and listed == "A")
        assert [watcher.probe_quickly(1.0).leader_is_confirmed for _ in range(3)] == [not is_emptied] * 3


def test_a_watch_of_a_cluster_yaml_goes_on_with_its_first_node_alone(land):
    notices, cluster = [], from_yaml("A b c")
    land.run("A b c", "c")
    watcher = _Watcher(Target(cluster.servers, land.network, listed=cluster.listed), notices.append)
    watcher.probe_quickly(1.0)
    land.kill("abc")
    land.run("A", "a")
    assert (watcher.probe_quickly(1.0).leader.address, notices) == (address("a"), [Facts("the members were")])


@pytest.mark.parametrize(("decoy", "named", "is_strict"), [("A", "a", True), ("A", "b", False), ("B", "b", False)])
def test_otherwise_no_session_leaves_members_that_are_only_down(land, decoy, named, is_strict):
    land.run("A b c", "c")
    with session_on(land, named, same_cluster_only=is_strict) as session:
        session.run(INSERT)
        land.kill("abc")
        land.run(decoy, decoy, is_decoy=True)
        with pytest.raises(Refused) as caught:
            session.run(INSERT)
        assert caught.value.message == Facts(address(decoy), "ANOTHER cluster")
        assert caught.value.advice == Facts(f"-s {address(decoy)}")
        assert not any(node.is_online for node in view_of(Target.of(session)).nodes)
        land.run("A b c", "c", at="c")
        session.run(INSERT)
    assert land.decoy.requests == []


def test_a_write_is_refused_if_named_servers_are_electing_a_leader_beside_the_one_that_answers(land):
    land.run("A b c")
    land.run("A", "a", is_decoy=True)
    with pytest.raises(Refused, match="two clusters"):
        write(land, "abc")
    assert land.decoy.rows == []


def test_removed_nodes_that_still_run_may_be_named_beside_the_last_member(land):
    land.run("A b c", at="b")
    land.run("A c", at="c")
    land.run("A", "a")
    assert write(land, "bca") == "a"


def test_a_cluster_yaml_names_its_members_and_not_their_addresses(land):
    listed = {one.id: one.address for one in members("d A b c")}
    land.run("A b c d")
    land.run("D", "d", is_decoy=True)
    with pytest.raises(NoLeader), session_on(land, KnownCluster(listed.values(), listed=listed)) as session:
        session.run("SELECT 1")
    assert view_of(Target(list(listed.values()), land.network, listed=listed)).leader is None
    land.kill("abc")
    with pytest.raises(Refused, match="ANOTHER"):
        write(land, KnownCluster(listed.values(), listed=listed))
    assert land.decoy.requests == []


def test_a_cluster_yaml_with_other_ids_than_all_its_nodes_have_still_works(land):
    listed = {one.id: one.address for one in members("1a 2b 3c")}
    land.run("a b c", "b")
    assert write(land, KnownCluster(listed.values(), listed=listed), same_cluster_only=True) == "b"


def from_yaml(words, names=""):
    """The cluster of a cluster.yaml with these members, which it may call by other `names`."""
    listed = {one.id: one.address for one in members(words)}
    listed.update(zip(list(listed), map(address, names), strict=False))
    return KnownCluster(listed.values(), listed=listed)


@pytest.mark.parametrize(("ours", "decoy"), [("A b c", "A"), ("1a 2b 3c", "1a 2d 3e")])
def test_a_cluster_yaml_with_host_names_works_while_a_follower_is_down(land, monkeypatch, ours, decoy):
    hosts = dict(zip("xyz", "abc", strict=True))
    monkeypatch.setattr(
        "socket.getaddrinfo", lambda host, port, **_: [(0, 0, 0, "", (hosts.get(host[0], host[0]), port))]
    )
    land.run(ours, "a", at="abxy")
    assert write(land, from_yaml(ours, "xyz"), same_cluster_only=True) == "a"
    land.kill("abxy")
    land.run(decoy, "a", at="ax", is_decoy=True)
    with pytest.raises(Refused, match="ANOTHER"):
        write(land, from_yaml(ours, "xyz"))
    assert land.decoy.requests == []


@pytest.mark.parametrize("names", ["abc", "xyz"])
def test_one_random_id_in_an_outdated_cluster_yaml_proves_the_cluster(land, names):
    land.run("c d e", "d", at="cdez")
    cluster = from_yaml("A b c", names)
    assert write(land, cluster, same_cluster_only=True) == "d"
    assert view_of(Target(cluster.servers, land.network, listed=cluster.listed)).leader.address == address("d")


@pytest.mark.parametrize(("ours", "decoy"), [("A b c", "A d e"), ("1a 2b 3c", "3c 4d 5e")])
def test_no_other_id_proves_it(land, ours, decoy):
    land.run(decoy, "d", is_decoy=True)
    with pytest.raises(Refused, match="ANOTHER"):
        write(land, from_yaml(ours))
    assert land.decoy.requests == []


def test_a_member_of_a_cluster_yaml_that_was_recovered_alone_gets_no_write_beside_the_others(land):
    land.run("A b c")
    land.run("c", "c", is_decoy=True)
    with pytest.raises((NoLeader, Refused)):
        write(land, from_yaml("c A b"))
    assert land.decoy.rows == []


def test_a_decoy_is_not_asked_whether_a_database_exists(land):
    land.run("A b c", "a")
    land.run("B", "b", is_decoy=True)
    assert find("db", address("a"), members("A b c"), land.network) == "db"
    assert land.decoy.requests == []


def test_a_command_that_removes_the_last_other_member_still_knows_the_first_node(land):
    land.run("A b", "a")
    target = Target([address("b")], land.network)
    view_of(target)
    target.cluster.forget(members("b")[0].id)
    land.run("A", "a")
    assert view_of(target).leader.address == address("a")


@pytest.mark.parametrize("is_rebuilt", [False, True])
def test_a_session_on_the_other_member_knows_the_first_node_alone_if_that_has_kept_running(land, is_rebuilt):
    land.run("A b", "b")
    with session_on(land, "b", same_cluster_only=True) as session:
        session.run(INSERT)
        wait_until(session.cluster.witness.answers, "the session has no connection to the first node")
        land.kill("b")
        land.run("A", "a", is_decoy=is_rebuilt)
        assert (view_of(Target.of(session)).leader is None) is is_rebuilt
        with pytest.raises(Refused) if is_rebuilt else nullcontext():
            session.run(INSERT)
    assert (len(land.ours.rows), land.decoy.requests) == (1 if is_rebuilt else 2, [])


def test_a_node_that_may_have_been_removed_is_no_reason_for_a_recovery(land):
    land.run("A b", at="b")
    land.run("A", "a")
    advice = advice_without_leader(view_of(Target([address("b")], land.network)).outage())
    assert (advice, "recover" in advice) == (Facts("removed", f"-s {address('a')}"), False)
    with pytest.raises(NoLeader) as caught:
        write(land, "b")
    assert caught.value.advice == Facts("removed", f".connect {address('a')}")


def test_the_advised_recovery_does_not_keep_a_spare_whose_address_a_decoy_has(land):
    land.run("A b c d", at="b")
    land.nodes[address("b")].members[3] = ServerInfo(members("d")[0].id, address("d"), SPARE)
    land.run("D", "d", is_decoy=True)
    with pytest.raises(NoLeader):
        write(land, "b")
    advice = view_of(Target([address("b")], land.network)).outage().way_back(lost=(), faulty=(), sound=())
    assert ("recover" in advice, address("d") in advice) == (True, False)


def test_a_spare_leads_to_a_cluster_that_lists_it_although_all_others_were_replaced(land):
    land.run("1a 2b 3c", at="c")
    land.run("4a 5b 3c", "a", at="ab")
    assert write(land, "c") == "a"


@pytest.mark.parametrize("servers", ["abd", "dab"])
def test_a_named_decoy_gets_no_write_while_a_named_member_means_another_node_there(land, servers):
    land.run("A b c d", at="b")
    land.run("D", "d", is_decoy=True)
    with pytest.raises((NoLeader, Refused)):
        write(land, servers)
    view = view_of(Target([address(letter) for letter in servers], land.network))
    assert (view.leader, land.decoy.rows) == (None, [])


def test_a_cluster_yaml_does_not_lead_to_a_new_cluster_at_the_address_of_its_first_node(land):
    listed = {one.id: one.address for one in members("A b c")}
    land.run("b c d", "b")
    land.run("A", "a", is_decoy=True)
    assert write(land, KnownCluster(listed.values(), listed=listed)) == "b"
    land.kill("bcd")
    with pytest.raises(Refused, match="ANOTHER"):
        write(land, KnownCluster(listed.values(), listed=listed))
    assert land.decoy.requests == []


def test_suggested_commands_no_longer_name_a_server_that_has_left():
    cluster = KnownCluster([address("a")], members("A b"))
    given = UserChoices("nodes", {"servers": address("a")})
    given.known_cluster = cluster
    assert missing_options(given, ["nodes"]) == ["-s", address("a")]
    cluster.follow(members("b c"))
    assert missing_options(given, ["nodes"]) == ["-s", f"{address('b')},{address('c')}"]


@pytest.mark.parametrize("kept", ["1a", "2b"])
def test_a_watch_stays_while_a_member_answers_and_then_goes_on_with_a_recovered_node(land, kept):
    notices, letter = [], kept[1]
    land.run("1a 2b 3c", "c")
    watcher = _Watcher(Target([address(one) for one in "abc"], land.network), notices.append)
    watcher.probe_quickly(1.0)
    land.kill("ab")
    land.run("1a 2b 3c", at="c")
    land.run(kept, letter)
    assert (watcher.probe_quickly(1.0).leader, notices) == (None, [])
    land.kill("c")
    assert watcher.probe_quickly(1.0).leader.address == address(letter)
    land.run(f"{kept} 4d 5e", letter)
    watcher.probe_quickly(1.0)
    land.run("1a 2b 3c", at="c")
    assert (watcher.probe_quickly(1.0).leader.address, notices) == (address(letter), [Facts("ANOTHER cluster")])


class TestRememberedMembers:
    @pytest.fixture(autouse=True)
    def _remember(self, land, tmp_path):
        land.network.remembered = Remembered(str(tmp_path / "members"))

    def is_found(self, land, servers):
        has_leader = view_of(Target([address(letter) for letter in servers], land.network)).leader is not None
        try:
            write(land, servers)
        except NoLeader:
            assert not has_leader
            return False
        assert has_leader
        return True

    @pytest.mark.parametrize("named", ["c", "t"], ids=["by its address", "through a tunnel"])
    def test_a_dead_server_leads_to_its_cluster_only_while_it_is_a_member(self, land, named):
        land.run("A b c", "a", at="abct")
        write(land, named)
        land.kill("ct")
        assert self.is_found(land, named)
        land.run("A b", "a")
        assert not self.is_found(land, named)

    @pytest.mark.parametrize("named", ["c", "t"], ids=["by its address", "through a tunnel"])
    def test_a_removed_server_is_not_noted_for_its_former_cluster(self, land, named):
        land.run("A b c", "a", at="ct")
        land.run("A b", "a")
        assert self.is_found(land, named), "it still runs"
        land.kill("ct")
        assert not self.is_found(land, named)

    def test_a_server_that_was_seen_in_another_cluster_does_not_lead_to_one_that_still_lists_it(self, land):
        land.run("A b c", "a")
        write(land, "a")
        land.run("C", "c", is_decoy=True)
        write(land, "c")
        land.run("A b c d", "a", at="abd")
        write(land, "a")
        land.kill("c")
        assert not self.is_found(land, "c")

    def test_a_decoy_at_a_remembered_address_gets_nothing(self, land):
        land.run("A b c", "a")
        write(land, "b")
        land.kill("abc")
        land.run("A", "a", is_decoy=True)
        assert (self.is_found(land, "b"), land.decoy.requests) == (False, [])

    def test_a_recovery_ends_them(self, land):
        land.run("A b c", "a", at="abct")
        assert (write(land, "c"), write(land, "t")) == ("a", "a")
        land.kill("ct")
        land.network.remembered.end(members("c"))
        write(land, "a")
        assert (self.is_found(land, "c"), self.is_found(land, "t")) == (False, False)
