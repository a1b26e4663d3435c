"""When a leader is asked to hand over although that may harm it, and what the commands then say.

tests/cluster/test_write_locks.py has the same on real nodes.
"""

import pytest

from dqshell.cluster.leadership import old_leader
from dqshell.driver import SPARE, ServerInfo
from dqshell.driver.quirks.restart_marker import RestartMark, set_mark, split_weight
from dqshell.wire import messages
from tests.cli.conftest import on_sim
from tests.driver import simulated
from tests.driver.simulated import BUSY, CRASH, END, IO_ERROR, N1, N2, N3, NEWEST, SILENCE, STUCK, V1_18_1, V1_18_2
from tests.facts import Facts

__all__ = ["on_sim"]


class Scene:
    """Simulated nodes that also hand over, take a temporary spare, and that may differ in their `releases`.

    transfers  for each one, the old leader, and the database whose lock the asking connection had
    hung_up    how many connections the nodes have closed because of a request that they could not decode
    freezes    a leader answers nothing once it has handed over
    """

    def __init__(self, sim, program):
        self.sim = sim
        self.program = program
        self.releases = dict.fromkeys([N1, N2, N3], V1_18_2)
        self.transfers = []
        self.hung_up = 0
        self.freezes = False

    def serve(self, stream, frame, usually):
        sim = self.sim
        if self.freezes and self.transfers and stream._address == N1:
            stream._coming.append(SILENCE)
        elif frame.type == messages.Transfer.type:
            has_lock = stream.database is not None and stream.database.in_transaction
            self.transfers.append((sim.leader, stream._name if has_lock else None))
            sim.leader = sim.members[messages.decode_request(frame).id - 1].address
            stream._coming.append(SILENCE if self.freezes else messages.encode(messages.Empty()))
        elif frame.type in (messages.Add.type, messages.Remove.type):
            request = messages.decode_request(frame)
            added = [ServerInfo(request.id, request.address, SPARE)] if isinstance(request, messages.Add) else []
            sim.members = [*sim.members[:3], *added]
            stream._coming.append(messages.encode(messages.Empty()))
        elif frame.type == messages.Open.type and 0 not in frame.body:
            self.hung_up += 1
            stream._coming.append(END)
        else:
            usually(stream, frame)

    def know(self, *databases):
        for database in databases:
            self.sim.connect(database).execute("CREATE TABLE IF NOT EXISTS t (a)")
            assert self.program("health", "--write", database).code == 0

    def block(self, after=0, seconds=60):
        """Somebody else has the lock for longer than we wait, `after` we got it so many times."""
        self.sim.fail("BEGIN IMMEDIATE", *[None] * after, BUSY.but(then=lambda: self.sim.clock.sleep(seconds)))

    def write(self, *databases):
        for database in databases:
            self.sim.connect(database).execute("INSERT INTO t VALUES (random())")

    def run(self, *words):
        return self.program("-q", *words, "--yes")

    @property
    def marked(self):
        return [node for node, weight in self.sim.weights.items() if split_weight(weight)[1]]


@pytest.fixture
def scene(sim, on_sim, monkeypatch, tmp_path):
    scene = Scene(sim, on_sim)
    sim.kind = V1_18_2
    serve = simulated._Stream._serve
    monkeypatch.setattr(simulated._Stream, "_serve", lambda stream, frame: scene.serve(stream, frame, serve))
    monkeypatch.setattr("dqshell.driver.quirks.releases._kind_of", lambda one: (scene.releases[one.address], ""))
    for variable in "XDG_STATE_HOME", "XDG_CACHE_HOME":
        monkeypatch.setenv(variable, str(tmp_path / "home"))
    return scene


@pytest.mark.slow
def test_the_node_itself_releases_the_lock_under_which_it_hands_over(scene):
    scene.know("db")
    done = scene.run("drain", "--strict", N3)
    assert (done.stdout, done.stderr) == (Facts("can go down"), "")
    assert (scene.transfers, scene.hung_up, scene.marked) == ([(N1, "db")], 1, [])


@pytest.mark.parametrize("kind", [V1_18_2, NEWEST], ids=str)
@pytest.mark.parametrize("words", [["drain", "--strict", "--unsafe", N3], ["health", "--prove"], ["transfer"]], ids=str)
@pytest.mark.parametrize("obstacle", ["no database", "transaction", "second database", "busy timeout", "error"])
def test_the_leadership_does_not_move_without_the_lock(scene, kind, words, obstacle):
    scene.releases = dict.fromkeys(scene.releases, kind)
    if obstacle != "no database":
        scene.know("db", "other")
    if obstacle in ("busy timeout", "error"):
        scene.sim.fail("BEGIN IMMEDIATE", None, *[IO_ERROR if obstacle == "error" else STUCK] * 20)
    scene.block(after=obstacle == "second database")
    done = scene.run(*words)
    why = {"no database": "knows no database", "error": "disk I/O error"}.get(obstacle, "held the write lock")
    assert (done.code, done.stderr) == (7, Facts(why))
    assert (scene.transfers, any(scene.sim.weights.values()), scene.sim.is_locked) == ([], False, False)


@pytest.mark.parametrize("is_one_lost", [False, True])
def test_a_blocked_write_may_be_the_fault_of_a_follower_that_every_commit_needs(scene, is_one_lost):
    scene.know("db")
    scene.block(seconds=6)
    if is_one_lost:
        scene.sim.down.add(N3)
    said = scene.run("health", "--write", "db", "-f", "json").stdout
    assert said == Facts("blocked all writes")
    assert (f"First run `dqshell health` on the machine of {N2}" in said) == is_one_lost


@pytest.mark.parametrize("form", ["json", "prometheus"])
def test_health_still_reports_if_it_cannot_prove(scene, form):
    done = scene.run("health", "--prove", "-f", form)
    assert (done.code, done.stdout) == (7, Facts("green" if form == "json" else "dqlite_healthy"))


def test_health_names_the_voters_that_the_user_keeps_out_of_the_check(scene, tmp_path):
    scene.know("db")
    (tmp_path / "config.toml").write_text(f"[clusters.prod]\nnever_lead = {[N2, N3]}\n")
    done = scene.program("-C", "prod", "health", "--prove", "--yes", DQSHELL_CONFIG=str(tmp_path / "config.toml"))
    assert (done.code, done.stdout) == (0, Facts(f"whether {N2} can commit", f"whether {N3} can commit")), done


@pytest.mark.parametrize("words", [["remove"], ["drain"], ["rolling-restart"]])
@pytest.mark.parametrize(("node", "code"), [(N1, 7), (N3, 0)])
def test_without_a_database_a_dry_run_is_refused_only_if_it_has_a_handover(scene, words, node, code):
    done = scene.run(*words, node, "--dry-run")
    assert (done.code, "knows no database" in done.stderr) == (code, node == N1), done


@pytest.mark.slow
def test_a_marked_leader_gets_no_new_connection_and_no_check(scene):
    scene.know("db")
    with scene.sim.network.connect(N1) as connection:
        set_mark(connection, RestartMark.CUT_RESULT)
    scene.sim.requests.clear()
    assert scene.run("drain", "--strict", N3).stderr == Facts(f"{N1} is marked for a restart")
    assert (scene.transfers, scene.sim.count("OPEN")) == ([], 0)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("in_use", "transfers"), [(["db"], [(N1, "db")]), (["other"], [(N1, "other")]), (["db", "other"], [])]
)
def test_of_several_databases_only_one_may_be_in_use(scene, in_use, transfers):
    scene.know("db", "other")
    scene.sim.fail("data_version", None, None, BUSY.but(then=lambda: scene.write(*in_use)))
    done = scene.program("drain", "--strict", "--yes", N3, DQSHELL_DATABASE="db")
    assert (scene.transfers, "can go down" in done.stdout) == (transfers, bool(transfers))


@pytest.mark.parametrize("words", [["transfer", N2], ["drain", "--strict", N1]])
def test_an_unsafe_transfer_marks_the_node_on_which_it_leaves_a_transaction(scene, words):
    scene.know("db")
    scene.block()
    done = scene.run(*words, "--unsafe")
    assert (done.code, done.stderr, scene.marked) == (0, Facts("may have damaged", f"Restart {N1}"), [N1])
    assert (scene.program("health").code, scene.run("transfer", N1).code) == (6, 7)


def test_an_unsafe_transfer_without_a_database_marks_the_node(scene):
    done = scene.run("transfer", "--unsafe", N2)
    assert (done.code, done.stderr, scene.marked) == (0, Facts("knows no database"), [N1])


def test_the_strict_drain_of_a_leader_spares_the_next_one(scene):
    scene.know("db")
    scene.block(after=2)
    done = scene.run("drain", "--strict", "--unsafe", N1)
    assert (done.code, done.stderr, scene.transfers) == (7, Facts("the leadership has moved"), [(N1, "db")])


@pytest.mark.parametrize(("flawed", "code"), [(N1, 7), (N2, 0), (N3, 0)])
def test_in_a_mixed_cluster_the_release_of_the_node_that_hands_over_counts(scene, flawed, code):
    scene.releases = {**dict.fromkeys(scene.releases, V1_18_1), flawed: V1_18_2}
    assert scene.run("drain", "--strict", N3).code == code


@pytest.mark.parametrize(("words", "code"), [(["drain", "--strict", N3], 7), (["transfer"], 0)])
def test_an_interrupted_query_that_still_runs_prevents_only_optional_handovers(scene, monkeypatch, words, code):
    scene.know("db")
    scene.releases[N1] = NEWEST
    monkeypatch.setattr(old_leader, "is_discarding", lambda: True)
    assert (scene.run(*words).code, len(scene.transfers)) == (code, 0 if code else 1)


@pytest.mark.parametrize("fault", [None, CRASH.but(deposes=False), BUSY], ids=["lock", "error", "transaction"])
def test_an_older_leader_hands_over_with_or_without_the_lock(scene, fault):
    scene.know("db")
    scene.releases = dict.fromkeys(scene.releases, V1_18_1)
    scene.sim.fail("BEGIN IMMEDIATE", *[fault and fault.but(then=lambda: scene.sim.clock.sleep(1))] * 9)
    locks = note_locks(scene)
    done = scene.program("transfer", "--yes")
    assert (done.code, locks, scene.marked, scene.sim.is_locked) == (0, [[] if fault else ["db"]], [], False)
    is_waited_for = round(scene.sim.clock.elapsed) == 5
    assert (done.stderr == Facts("'db'", "roll that transaction back")) == is_waited_for == (fault is BUSY)


@pytest.mark.parametrize(("words", "code"), [(["transfer", N2], 0), (["drain", "--strict", N3], 7)])
def test_a_leader_that_falls_silent_when_it_hands_over_is_reported(scene, words, code):
    scene.know("db")
    scene.releases[N1] = NEWEST
    scene.freezes = True
    done = scene.run(*words)
    assert (done.code, done.stderr) == (code, Facts(f"{N1} has not answered", "busy", "kill -9"))
    assert "could not take" not in done.stderr


def note_locks(scene):
    """The list to which each transfer adds the databases that are locked then."""
    locks, serve = [], scene.serve
    streams = set()

    def noting(stream, frame, usually):
        streams.add(stream)
        if frame.type == messages.Transfer.type:
            locks.append(sorted(one._name for one in streams if one.database and one.database.in_transaction))
        serve(stream, frame, usually)

    scene.serve = noting
    return locks


@pytest.mark.parametrize(
    "words",
    [
        ["transfer", "--yes"],
        ["drain", "--yes", N1],
        ["health", "--prove", "--yes"],
        ["other", "-e", "SELECT 1", "-e", ".transfer --yes"],
    ],
    ids=" ".join,
)
def test_a_newer_leader_hands_over_under_the_locks_of_all_known_databases(scene, words):
    scene.know("db", "other")
    scene.releases = dict.fromkeys(scene.releases, NEWEST)
    locks = note_locks(scene)
    scene.sim.fail("BEGIN IMMEDIATE", None, BUSY.but(then=lambda: scene.sim.clock.sleep(1)))
    assert (scene.program(*words).code, locks[0], scene.marked) == (0, ["db", "other"], [])


def test_on_an_older_leader_a_configured_database_is_the_only_one_that_a_transfer_opens(scene):
    scene.know("db", "other")
    scene.releases = dict.fromkeys(scene.releases, V1_18_1)
    locks, opened = note_locks(scene), scene.sim.count("OPEN")
    assert scene.program("transfer", "--yes", DQSHELL_DATABASE="db").code == 0
    assert (locks, scene.sim.count("OPEN") - opened) == ([["db"]], 1)


def test_the_prompt_prefers_the_configured_database_to_one_that_was_opened_later(scene):
    scene.know("db", "other")
    locks = note_locks(scene)
    done = scene.program("-e", ".use other", "-e", "SELECT 1", "-e", ".transfer --yes", DQSHELL_DATABASE="db")
    assert locks == [["db"]], done
