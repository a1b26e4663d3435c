"""Every command sends only the requests that it has declared. A proxy in front of each node records them."""

import re
import shlex
import struct
from collections.abc import Iterator
from pathlib import Path

import pytest

from dqshell.commands.framework.catalog import COMMANDS, Action, split
from dqshell.sandbox.local import Sandbox
from dqshell.tools.kube.writing import second_look
from tests.aftermath import check, client, shop
from tests.aftermath.shop import DATABASE
from tests.aftermath.uses import USES, WITHOUT_NODES, Use
from tests.cli.program import ROOT, Finished, within
from tests.commands.examples import FOOTPRINTS
from tests.conftest import STEADY_LATENCY_MS, server_version
from tests.driver.proxy import Wire, through
from tests.facts import Facts

LOCK, WRITE, CREATE, WEIGHT, ROLE, ROLL_CALL, LEADERSHIP, COPY = Action

whole_names = pytest.mark.servers(since="1.15")  # older ones need a copy to show which database a name opens

BY_TYPE = {
    client.EXEC: {LOCK, WRITE},
    client.ADD: {ROLE},
    client.ASSIGN: {ROLE},
    client.REMOVE: {ROLE},
    client.TRANSFER: {LEADERSHIP},
    client.WEIGHT: {WEIGHT},
}
# Whatever is not known to be harmless counts as a write.
HARMLESS = re.compile(
    r"$|BEGIN$|(SELECT|COMMIT|ROLLBACK|SAVEPOINT|RELEASE)\b|WITH\b(?!.*\b(INSERT|UPDATE|DELETE)\b)"
    r"|PRAGMA ([\w.]+$|(cache_spill|foreign_keys|table_info|temp_store)\b)",
    re.DOTALL,
)
ONLY_LOCKS = re.compile(r"BEGIN IMMEDIATE$|CREATE [A-Z ]+ temp\.")

OF_SQL = ("select", "dot-dump", "dot-backup", "script-writes")
ALL_USES = {name: use for name, use in USES.items() if use.face == "command" and not use.words.startswith("sql")}
ALL_USES |= {name: USES[name] for name in OF_SQL}
ALL_USES |= {
    "metrics": Use("health -f prometheus", codes=(0, 6)),
    "sessions-list": Use(f"sessions {DATABASE}"),
    "remove-leader": Use("remove {leader} --yes --force"),
    "assign-leader": Use("assign {leader} standby --yes --force"),
    "rolling-restart": Use(f"rolling-restart --yes --exec true --wait 0.2 --database {DATABASE}", codes=(124,)),
}


def requests_in(data: bytes) -> Iterator[tuple[int, bytes]]:
    offset = 8  # after the handshake
    while offset < len(data):
        words, kind = struct.unpack_from("<IB", data, offset)
        yield kind, data[offset + 8 : offset + 8 + 8 * words]
        offset += 8 + 8 * words


def text_of(body: bytes) -> str:
    return body.partition(b"\0")[0].decode()


def all_actions(requests: list[tuple[int, bytes]]) -> Iterator[Action]:
    """The body of a change of the members begins with the member's id."""
    spares = {body[:8] for kind, body in requests if kind == client.ADD and text_of(body[8:]) == "127.0.0.1:1"}
    for kind, body in requests:
        if kind in (client.ADD, client.REMOVE) and body[:8] in spares:
            yield ROLL_CALL
        else:
            yield from actions_of(kind, body)


def actions_of(kind: int, body: bytes) -> Iterator[Action]:
    yield from BY_TYPE.get(kind, ())
    if kind == client.OPEN and text_of(body) != DATABASE:
        yield CREATE
    if kind == client.DUMP:
        compares_beginnings = server_version() < (1, 15)
        if text_of(body) == DATABASE or (compares_beginnings and DATABASE.startswith(text_of(body))):
            yield COPY
    if kind in (client.EXEC_SQL, client.QUERY_SQL):
        if server_version() == (1, 18, 2) and text_of(body[8:]) == "BEGIN IMMEDIATE; ROLLBACK":
            return  # an exception that docs/reference/footprint.md explains
        for sql in map(str.strip, text_of(body[8:]).split(";")):
            if not HARMLESS.match(sql):
                print(f"not known to be harmless: {sql[:80]}")
                yield from [LOCK] if ONLY_LOCKS.match(sql) else [LOCK, WRITE]


def declared(words: list[str]) -> set[Action]:
    name, rest = split(words)
    with_options = [FOOTPRINTS[f"{name} {word}"] for word in rest if f"{name} {word}" in FOOTPRINTS]
    if with_options or "--dry-run" in rest:
        return set().union(*with_options)
    return FOOTPRINTS.get(name, set())


class Site:
    """A cluster with the tables of shop.py, and a user with a new home directory."""

    def __init__(self, cluster: Sandbox, files: Path, home: Path) -> None:
        self.cluster = cluster
        leader = check.leader(cluster)
        follower = cluster.nodes[leader.number % 3]
        self.places = {"leader": leader.address, "follower": follower.address, "id": follower.id, "files": files}
        self.variables = {
            "DQSHELL_SERVERS": ",".join(cluster.addresses),
            "DQSHELL_DATABASE": DATABASE,
            "DQSHELL_CREATE": "",
            "XDG_STATE_HOME": str(home),
        }

    def words(self, line: str) -> list[str]:
        return shlex.split(line.format(**self.places))

    def record(self, line: str, stdin: str = "", **variables: str) -> tuple[Finished, list[Action]]:
        sent: dict[Wire, bytearray] = {}
        pass_on = Wire._pass

        def note(wire: Wire, data: bytes, side: str) -> None:
            if side == "client":
                sent.setdefault(wire, bytearray()).extend(data)
            pass_on(wire, data, side)

        with pytest.MonkeyPatch.context() as patch, through(self.cluster.addresses):
            patch.setattr(Wire, "_pass", note)
            done = within(*self.words(line), stdin=stdin, **self.variables | variables)
        return done, list(all_actions([request for data in sent.values() for request in requests_in(bytes(data))]))


@pytest.fixture(scope="module")
def nodes(launcher: list[str]) -> Iterator[Sandbox]:
    with check.cluster_in_memory(3, launcher, latency_ms=STEADY_LATENCY_MS) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def files(tmp_path_factory: pytest.TempPathFactory) -> Path:
    directory = tmp_path_factory.mktemp("shop")
    shop.write_files(directory)
    return directory


@pytest.fixture
def site(nodes: Sandbox, files: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Site:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(second_look, "REACTION_WAIT_SECONDS", 0.0)
    monkeypatch.setattr("dqshell.node_data.copying.followers.ELECTION_TIMEOUT_SECONDS", 0.0)
    monkeypatch.setattr("dqshell.applications.DATABASES", ())  # or the name would be taken for that of Juju's
    check.readmit(nodes)
    check.on_leader(nodes, DATABASE, shop.fill, "make the tables")
    return Site(nodes, files, tmp_path)


def test_every_command_is_run_here() -> None:
    used = {split(shlex.split(use.words))[0] for use in ALL_USES.values()}
    assert {name for name in COMMANDS if name.split()[0] not in WITHOUT_NODES} - used == {"kube", "plan"}


@pytest.mark.sampled(3)
@pytest.mark.parametrize("name", ALL_USES)
def test_a_command_does_only_what_it_has_declared(name: str, site: Site, tmp_path: Path, monkeypatch) -> None:
    use = ALL_USES[name]
    for line in filter(None, ["-e 'SELECT 1'", use.before]):
        assert site.record(line)[0].code == 0
    command = COMMANDS[split(site.words(use.words))[0]].load()
    variants = ["--readonly", ""]
    if any(option.name == "dry_run" for option in command.options):
        variants = ["--dry-run", "--dry-run --readonly", *variants]
    for number, options in enumerate(variants):
        (tmp_path / str(number)).mkdir()
        monkeypatch.chdir(tmp_path / str(number))
        line = f"{use.words} {options}"
        done, actions = site.record(line, use.input)
        allowed, codes = declared(site.words(line)), {0, *use.codes}
        if "--dry-run" in options and name == "dot-backup":  # nothing may leave the copy of a rehearsal
            codes = {7}
        if "--readonly" in options:
            allowed, codes = allowed & {COPY}, {*codes, 7}
        assert (done.code in codes, set(actions) - allowed) == (True, set()), f"{line}: {done}"


@pytest.mark.sampled(3)
@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("-e 'SELECT count(*) FROM t'", set()),
        (f"export {DATABASE} model", set()),
        ("-e '.dump model'", set()),
        pytest.param(f"restore --dry-run --force {{files}}/shop.db {DATABASE}", set(), marks=whole_names),
        ("health --write", {LOCK, WRITE, ROLL_CALL}),
        ("health --write -q", {LOCK, WRITE}),
        ("drain {follower} --yes", {ROLL_CALL, WEIGHT}),
        ("weight {follower} 2", {WEIGHT}),
        ("assign {leader} standby --yes --force", {LOCK, LEADERSHIP, ROLE, ROLL_CALL}),
    ],
)
def test_the_usual_case_does_exactly_this(line: str, expected: set[Action], site: Site) -> None:
    site.record("-e 'SELECT 1'")
    done, actions = site.record(line)
    assert (done.code, set(actions)) == (0, expected), done


def test_compare_usually_only_copies(fresh_cluster, files: Path, tmp_path: Path) -> None:
    """In the shared cluster, other tests drop tables. That looks like a VACUUM, after which the roll is called."""
    cluster = fresh_cluster(3, STEADY_LATENCY_MS)
    check.on_leader(cluster, DATABASE, shop.fill, "make the tables")
    done, actions = Site(cluster, files, tmp_path).record("compare")
    assert (done.code, set(actions)) == (0, {COPY}), done


def test_the_rarer_effects_of_add_and_remove_are_declared(site: Site) -> None:
    site.record("-e 'SELECT 1'")
    for line, expected in (
        ("add {leader} --role standby --yes --force", LEADERSHIP),
        ("drain {leader} --yes --force", WEIGHT),
        ("remove {leader} --yes --force", WEIGHT),
    ):
        done, actions = site.record(line)
        assert (done.code, expected in actions, set(actions) - declared(site.words(line))) == (0, True, set()), done


@whole_names
@pytest.mark.parametrize("is_configured", [True, False])
@pytest.mark.parametrize(
    ("line", "copies"),
    [("sql DB 'SELECT 1'", 0), ("size DB", 0), ("backup DB copy.db", 1)],
)
def test_a_name_that_is_vouched_for_costs_no_copy(line: str, copies: int, is_configured: bool, site: Site) -> None:
    if not is_configured:
        del site.variables["DQSHELL_DATABASE"]
    if not is_configured or server_version() < (1, 18, 2):  # a wrong name would harm those, so it is checked once
        assert site.record(f"health --write {DATABASE}")[0].code == 0
    done, actions = site.record(line.replace("DB", DATABASE))
    assert (done.code, actions.count(COPY) <= copies) == (0, True), done


def test_a_configured_name_that_is_wrong_is_still_noticed(fresh_cluster, tmp_path: Path) -> None:
    variables = {"DQSHELL_SERVERS": fresh_cluster(1).addresses[0], "XDG_STATE_HOME": str(tmp_path)}
    assert within("shop2020", "CREATE TABLE t (a)", **variables).code == 0
    done = within("-e", "INSERT INTO t VALUES (1)", **variables, DQSHELL_DATABASE="shop", DQSHELL_CREATE="")
    assert (done.code, done.stderr) == (1, Facts("there is no database 'shop'")), done
    assert "restart" not in done.stderr, done


@pytest.mark.servers(before="1.18.3")
@pytest.mark.parametrize("line", ["--no-create -e 'SELECT 1'", "-s {leader} report", "transfer --yes"])
def test_a_configured_name_is_not_opened_on_trust_here(line: str, site: Site) -> None:
    assert CREATE not in site.record(line, DQSHELL_DATABASE="mistyped")[1]


PROBES = "health", "health -f prometheus", "health --write", "report", "size"


@pytest.mark.servers(before="1.18.3")
@pytest.mark.parametrize("name", ["mistyped", "k8s"])
def test_looking_opens_no_wrong_name(name: str, site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("dqshell.applications.DATABASES", ("k8s",))
    lines = [*PROBES, f"health {name}", "compare"] + ["kube get pods"] * (name != "k8s")
    assert [line for line in lines if CREATE in site.record(line, DQSHELL_DATABASE=name)[1]] == []


@pytest.mark.parametrize("line", PROBES)
def test_looking_checks_a_right_name_only_once(line: str, site: Site) -> None:
    site.record(line)
    done, actions = site.record(line)
    assert (done.code, COPY in actions) == (0, False), done


def test_the_manual_and_the_help_show_what_is_declared() -> None:
    shown = {}
    for line in (ROOT / "docs/reference/footprint.md").read_text().splitlines():
        names, *cells = line.strip("|").split("|")
        if len(cells) == len(Action):
            actions = {action for action, cell in zip(Action, cells, strict=True) if cell.strip() == "yes"}
            shown |= dict.fromkeys(re.findall("`(.+?)`", names), actions)
    assert shown == FOOTPRINTS, "run ./dev man"
    assert "With --prove, it may take the write lock and move the leadership." in " ".join(
        within("health", "-h").stdout.split()
    )


def test_the_manual_accounts_for_each_command_that_is_not_in_its_table() -> None:
    opening = (ROOT / "docs/reference/footprint.md").read_text("utf-8").partition("\n| command |")[0]
    harmless, *others = [set(re.findall("`(.+?)`", item)) for item in re.findall(r"(?m)^- .*(?:\n  .*)*", opening)]
    on_files = set().union(*others)
    named = harmless | on_files
    assert (named - COMMANDS.keys(), harmless & on_files, named & FOOTPRINTS.keys()) == (set(), set(), set())

    # A name such as `sandbox` stands for its subcommands, too. `kube` does nothing without one.
    unlisted = COMMANDS.keys() - FOOTPRINTS.keys() - {"kube"}
    assert {name for name in unlisted if not named & {name, name.split()[0]}} == set()
    assert {use for use in FOOTPRINTS if use in COMMANDS and use.split()[0] in named} == set()

    # The proxy does not see a change of files. But a command that has a dry run evidently changes something.
    changing = {name for name in unlisted if any(option.name == "dry_run" for option in COMMANDS[name].load().options)}
    assert changing <= on_files
    assert set(re.findall(r"`([\w -]+ --dry-run)`", opening)) == {use for use in FOOTPRINTS if "--dry-run" in use}
