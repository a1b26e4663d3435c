"""When a leader is asked to hand over although that may harm it, and what the commands then say.

tests/cli/test_old_leader.py has the same on real nodes.
"""

from __future__ import annotations

import pytest

from dqshell.cluster.leadership import old_leader
from dqshell.driver.node.restart_marker import RestartMark, set_mark, split_weight
from dqshell.wire import messages
from tests.cli.conftest import on_sim
from tests.driver import simulated
from tests.driver.simulated import BUSY, END, IO_ERROR, N1, N2, N3, NEWEST, SILENCE, STUCK, V1_18_1, V1_18_2
from tests.facts import Facts

__all__ = ["on_sim"]


class Scene:
    """Simulated nodes that also hand over, and that may differ in their `releases`.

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
        elif frame.type == messages.Open.type and 0 not in frame.body:
            self.hung_up += 1
            stream._coming.append(END)
        else:
            usually(stream, frame)

    def know(self, *databases):
        for database in databases:
            self.sim.connect(database).execute("CREATE TABLE IF NOT EXISTS t (a)")
            assert self.program("health", "--write", database).code == 0

    def block(self, after=0, then=bool):
        """Somebody else has the lock when we ask for it, `after` we got it so many times."""
        self.sim.fail("BEGIN IMMEDIATE", *[None] * after, BUSY.but(then=lambda: (then(), self.sim.clock.sleep(6))))

    def write(self, *databases):
        for database in databases:
            self.sim.connect(database).execute("INSERT INTO t VALUES (random())")

    def run(self, *words):
        return self.program("-q", *words, "--yes")

    @property
    def marked(self):
        return [node for node, weight in self.sim.weights.items() if split_weight(weight)[1] is RestartMark.CUT_RESULT]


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


def test_the_node_itself_releases_the_lock_under_which_it_hands_over(scene):
    scene.know("db")
    done = scene.run("drain", "--strict", N3)
    assert (done.stdout, done.stderr) == (Facts("can go down"), "")
    assert (scene.transfers, scene.hung_up, scene.marked) == ([(N1, "db")], 1, [])


@pytest.mark.parametrize(
    ("words", "code"), [(["drain", N3], 0), (["drain", "--strict", N3], 7), (["health", "--prove"], 7)]
)
@pytest.mark.parametrize(
    "obstacle", ["the name of your database", "transaction", "second database", "busy timeout", "error"]
)
def test_no_check_moves_the_leadership_without_the_lock(scene, words, code, obstacle):
    remedy = "DQSHELL_DATABASE"
    if obstacle != "the name of your database":
        remedy = "fix the cause" if obstacle == "error" else "run the command again when"
        scene.know("db", "other")
    if obstacle in ("busy timeout", "error"):
        scene.sim.fail("BEGIN IMMEDIATE", None, IO_ERROR if obstacle == "error" else STUCK)
    scene.block(after=obstacle == "second database")
    done = scene.run(*words)
    assert (done.code, done.stderr) == (code, Facts("not proven", remedy))
    assert (scene.transfers, scene.marked, scene.sim.is_locked, "can go down" in done.stdout) == ([], [], False, False)
    assert bool(scene.sim.weights.get(N3)) == (words == ["drain", N3])


@pytest.mark.parametrize("is_one_lost", [False, True])
def test_a_blocked_write_may_be_the_fault_of_a_follower_that_every_commit_needs(scene, is_one_lost):
    scene.know("db")
    scene.block()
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


@pytest.mark.parametrize("words", [["remove", N3], ["assign", N3, "spare"], ["rolling-restart", N3]])
def test_without_a_database_no_check_is_planned(scene, words):
    done = scene.run(*words, "--dry-run")
    assert (done.code, done.stdout + done.stderr) == (0, Facts("not proven", "the name of your database"))
    assert "move the leadership" not in done.stdout


def test_a_marked_leader_gets_no_new_connection_and_no_check(scene):
    scene.know("db")
    with scene.sim.network.connect(N1) as connection:
        set_mark(connection, RestartMark.CUT_RESULT)
    scene.sim.requests.clear()
    assert scene.run("drain", N3).stderr == Facts(f"restart {N1}")
    assert (scene.transfers, scene.sim.count("OPEN")) == ([], 0)


@pytest.mark.parametrize(
    ("in_use", "transfers"), [(["db"], [(N1, "db")]), (["other"], [(N1, "other")]), (["db", "other"], [])]
)
def test_of_several_databases_only_one_may_be_in_use(scene, in_use, transfers):
    scene.know("db", "other")
    scene.sim.fail("BEGIN IMMEDIATE", BUSY.but(then=lambda: scene.write(*in_use)))
    done = scene.program("drain", "--yes", N3, DQSHELL_DATABASE="db")
    assert (scene.transfers, "can go down" in done.stdout) == (transfers, bool(transfers))


@pytest.mark.parametrize("words", [["transfer", N2], ["drain", "--strict", N1]])
def test_a_transfer_that_is_needed_marks_the_node_on_which_it_leaves_a_transaction(scene, words):
    scene.know("db")
    scene.block()
    done = scene.run(*words)
    assert (done.code, done.stderr, scene.marked) == (0, Facts("may crash", f"restart {N1}"), [N1])
    assert (scene.program("health").code, scene.run("transfer", N1).code) == (6, 7)


def test_a_transfer_without_a_database_warns_but_marks_nothing(scene):
    done = scene.run("transfer", N2)
    assert (done.code, done.stderr, scene.marked) == (0, Facts("crash or damage data", "the name of your database"), [])


def test_the_drain_of_a_leader_spares_the_next_one(scene):
    scene.know("db")
    scene.block(after=2)
    assert (scene.run("drain", N1).stdout, scene.transfers) == (Facts("not proven"), [(N1, "db")])


@pytest.mark.parametrize(("flawed", "code"), [(N1, 7), (N2, 0), (N3, 0)])
def test_in_a_mixed_cluster_the_release_of_the_node_that_hands_over_counts(scene, flawed, code):
    scene.releases = {**dict.fromkeys(scene.releases, V1_18_1), flawed: V1_18_2}
    assert scene.run("drain", "--strict", N3).code == code


@pytest.mark.parametrize("kind", [V1_18_1, NEWEST], ids=str)
@pytest.mark.parametrize("work", ["long write", "many writes", "interrupted query"])
def test_a_newer_leader_keeps_the_leadership_while_it_is_seen_to_be_busy(scene, monkeypatch, kind, work):
    scene.know("db")
    scene.releases[N1] = kind
    if work == "interrupted query":
        monkeypatch.setattr(old_leader, "is_discarding", lambda: True)
    else:
        scene.block(then=lambda: work == "many writes" and scene.write("db"))
    is_spared = kind is NEWEST and work != "many writes"
    expected = (Facts("not proven"), 0) if is_spared else (Facts("can go down"), 1)
    assert (scene.run("drain", N3).stdout, len(scene.transfers)) == expected


def test_on_a_newer_leader_an_open_transaction_does_not_make_a_strict_drain_refuse(scene):
    scene.know("db")
    scene.releases[N1] = NEWEST
    scene.block()
    assert (scene.run("drain", "--strict", N3).code, len(scene.transfers)) == (0, 1)


@pytest.mark.parametrize(("words", "code"), [(["transfer", N2], 0), (["drain", N3], 7)])
def test_a_leader_that_falls_silent_when_it_hands_over_is_reported(scene, words, code):
    scene.releases[N1] = NEWEST
    scene.freezes = True
    done = scene.run(*words)
    assert (done.code, done.stderr) == (code, Facts(f"{N1} has not answered", "busy", "kill -9"))
    assert "could not take" not in done.stderr


@pytest.mark.parametrize("words", [["transfer"], ["drain", N1], ["health", "--prove"]])
@pytest.mark.parametrize(
    ("known", "configured", "named"),
    [(["db"], "", []), (["db", "other"], "", ["other"]), (["db", "other"], "db", []), (["db"], "missing", ["missing"])],
)
def test_a_transfer_says_once_which_of_several_databases_it_waits_for(scene, words, known, configured, named):
    scene.know(*known)
    scene.releases = dict.fromkeys(scene.releases, NEWEST)
    assert "the handover" not in scene.program("transfer", DQSHELL_DATABASE=configured).stderr  # it is refused
    done = scene.program(*words, "--yes", DQSHELL_DATABASE=configured)
    assert [line for line in done.stderr.splitlines() if "the handover" in line] == [Facts(repr(one)) for one in named]


def note_locks(scene):
    """The list to which each transfer adds the databases that are locked then."""
    locks, serve = [], scene.serve
    streams = set()

    def noting(stream, frame, usually):
        streams.add(stream)
        if frame.type == messages.Transfer.type:
            locks.append([one._name for one in streams if one.database is not None and one.database.in_transaction])
        serve(stream, frame, usually)

    scene.serve = noting
    return locks


@pytest.mark.parametrize(
    "words",
    [
        ["transfer", "--yes"],
        ["drain", "--yes", N3],
        ["health", "--prove", "--yes"],
        ["other", "-e", "SELECT 1", "-e", ".transfer --yes"],
    ],
    ids=" ".join,
)
@pytest.mark.parametrize(("in_use", "locked"), [([], "other"), (["db"], "db"), (["db", "other"], "other")])
def test_a_transfer_locks_the_database_that_gets_writes(scene, words, in_use, locked):
    scene.know("db", "other")
    scene.releases = dict.fromkeys(scene.releases, NEWEST)
    locks = note_locks(scene)
    scene.sim.fail("BEGIN IMMEDIATE", BUSY.but(then=lambda: scene.write(*in_use)))
    assert (scene.program(*words).code, locks[0]) == (0, [locked])


def test_a_long_write_in_any_known_database_spares_a_newer_leader_and_is_awaited_once(scene):
    scene.know("db", "other")
    scene.releases = dict.fromkeys(scene.releases, NEWEST)
    scene.block(after=1)
    begins = scene.sim.count("BEGIN IMMEDIATE")
    assert (scene.run("drain", N3).stderr, scene.transfers) == (Facts("a long write transaction is open in 'db'"), [])
    assert scene.sim.count("BEGIN IMMEDIATE") - begins == 3  # one for each database, and the lock of the other


@pytest.mark.parametrize(("words", "hands_over"), [(["drain", "--yes", N3], False), (["transfer", "--yes"], True)])
def test_a_rollback_is_announced_only_if_the_leader_hands_over(scene, words, hands_over):
    scene.know("db", "other")
    scene.releases = dict.fromkeys(scene.releases, NEWEST)
    scene.block(after=1)
    said = scene.program(*words).stderr
    assert (bool(scene.transfers), said == Facts("'db'", "roll that transaction back")) == (hands_over, hands_over)


def test_a_configured_database_is_the_only_one_that_a_transfer_opens(scene):
    scene.know("db", "other")
    scene.releases = dict.fromkeys(scene.releases, V1_18_1)
    locks, opened = note_locks(scene), scene.sim.count("OPEN")
    assert scene.program("transfer", "--yes", DQSHELL_DATABASE="db").code == 0
    assert (locks, scene.sim.count("OPEN") - opened) == ([["db"]], 1)


def test_the_prompt_prefers_the_configured_database_to_one_that_was_opened_later(scene):
    scene.know("db", "other")
    scene.releases = dict.fromkeys(scene.releases, NEWEST)
    locks = note_locks(scene)
    done = scene.program("-e", ".use other", "-e", "SELECT 1", "-e", ".transfer --yes", DQSHELL_DATABASE="db")
    assert locks == [["db"]], done
