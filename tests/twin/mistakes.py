"""The scenes mistakes/RELEASE/KIND/MAINTENANCE/SEED: the user makes a mistake, or the application is awkward.

Many of them cost a voter by hand, too. What counts is that they cost no more with dqshell. To add a kind, write a
function that calls `stage.maintain()` while the trouble lasts, and name it in KINDS.
"""

import os
import sqlite3
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack, closing, nullcontext, suppress
from dataclasses import dataclass, field
from functools import partial
from itertools import product
from pathlib import Path
from random import Random
from signal import SIGKILL

from dqshell.config.sandbox_file import SandboxNode
from dqshell.errors.classes import SandboxError
from dqshell.sandbox import processes
from dqshell.sandbox.local import Sandbox
from tests.aftermath import check
from tests.aftermath.client import EXEC_SQL, QUERY_SQL, TRANSFER, Client, Failure

from .application import DATABASE, Application, in_background
from .harm import Harmed, absent, counting_losses, measure
from .releases import mixed_cluster
from .scene import Dqshell, Scene

# The maintenance that goes on during a mistake, with dqshell or by hand.
#
# By hand, the administrator changes nothing unless all nodes answer, and moves the leadership only if that is the task
# or if the leader is to go down.

_CODES = (0, 1, 3, 4, 5, 7, 124)  # it may refuse or fail; only the harm counts
_OPTIONS = "--yes --timeout 1 --wait 6"
_STABLE = 0.5  # seconds between two restarts
_TRANSFER = 4.0  # seconds; a node gives up after one election timeout


@dataclass
class Administrator:
    cluster: Sandbox
    dqshell: Dqshell | None
    leader: SandboxNode  # when the scene began
    follower: SandboxNode
    is_strict: bool
    drained: SandboxNode | None = None  # it was to go down and stay so, whether or not it came to that
    stopped: set[SandboxNode] = field(default_factory=set)  # on purpose, and not yet started again

    def drain_leader(self) -> None:
        self._drain(self.leader)

    def drain_follower(self) -> None:
        self._drain(self.follower)

    def transfer(self) -> None:
        if self.dqshell:
            self.dqshell.run(f"transfer {_OPTIONS} --away-from {self.leader.address}", _CODES)
        else:
            self._relieve(self.leader)

    def rolling_restart(self) -> None:
        if self.dqshell:
            self.dqshell.run(f"rolling-restart {_OPTIONS} --stable {_STABLE}", _CODES, self._restart)
            return
        for node in sorted(self.cluster.nodes, key=lambda node: node is self.leader):
            if not self._relieve(node):
                return
            self._restart(node.address)
            time.sleep(_STABLE)

    def _drain(self, node: SandboxNode) -> None:
        self.drained = node
        if self.dqshell:
            line = f"drain {_OPTIONS} {node.address} {'--strict' if self.is_strict else ''}"
            can_go_down = self.dqshell.run(line, _CODES).code == 0
        else:
            can_go_down = self._relieve(node)
        if can_go_down:
            self._stop(node)

    def _relieve(self, node: SandboxNode) -> bool:
        """Take the leadership from a node if it has it. Returns whether the node may go down."""
        if absent(self.cluster, self.cluster.nodes):
            return False
        if not check.leads(self.cluster, node):
            return True
        successor = self.follower if node is self.leader else self.leader
        deadline = time.monotonic() + _TRANSFER
        with suppress(Failure, OSError), Client(self.cluster, node.address, timeout=_TRANSFER) as client:
            client.ask(TRANSFER, successor.id)
        while not check.leads(self.cluster, successor):
            if time.monotonic() > deadline:
                return False
            time.sleep(0.05)
        return True

    def _stop(self, node: SandboxNode) -> None:
        self.stopped.add(node)
        with suppress(SandboxError):  # it has ended by itself
            self.cluster.kill(node.number)  # a node with a query does not stop in an orderly way

    def _restart(self, address: str) -> None:
        node = self.cluster.nodes[self.cluster.addresses.index(address)]
        self._stop(node)
        self.cluster.start(node.number)
        self.stopped.remove(node)


MAINTENANCE = {
    "none": lambda _: None,
    "drain-leader": Administrator.drain_leader,
    "drain-follower": Administrator.drain_follower,
    "transfer": Administrator.transfer,
    "rolling-restart": Administrator.rolling_restart,
}


_TIMEOUT, _WAIT = 1, 5  # seconds; an election takes 1.5 to 3
_DQSHELL = ["-m", "dqshell", "--timeout", str(_TIMEOUT), "--wait", str(_WAIT)]
_PATIENCE = 20.0  # seconds for what takes a few, on a busy machine


@dataclass
class Stage:
    cluster: Sandbox
    application: Application
    dqshell: Dqshell | None  # the user's
    administrator: Administrator
    maintenance: str
    chance: Random

    def maintain(self) -> None:
        MAINTENANCE[self.maintenance](self.administrator)

    def prepare(self, script: str) -> None:
        check.on_leader(self.cluster, DATABASE, lambda client: client.execute(script), "prepare the scene")


def _numbers(count: int) -> str:
    return f"WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < {count})"


def _wait_until(condition: Callable[[], object]) -> bool:
    deadline = time.monotonic() + _PATIENCE
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.05)
    return True


# Runaway statements. Each of these takes many minutes, and has no row before its end.
_RUNAWAYS = [
    "SELECT count(*) AS total FROM numbers a, numbers b, numbers c",
    "SELECT max(a.i + b.i + c.i) AS total FROM numbers a JOIN numbers b ON a.i <> b.i JOIN numbers c ON b.i <> c.i",
    "SELECT sum((SELECT count(*) FROM numbers b, numbers c WHERE b.i + c.i > a.i)) AS total FROM numbers a",
    "SELECT count(*) AS total FROM (WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s) SELECT i FROM s)",
]
_QUERY, _VIEW, _WRITE = "{}", "SELECT * FROM report", "INSERT INTO numbers {}"
_SCRIPT = "SELECT n FROM stock WHERE id = 1; " * 3 + "{}; " + "SELECT n FROM stock WHERE id = 2; " * 3
_PROGRAM = f"""
import os, sys
from dqshell import driver, errors
def work(connection):
    connection.execute(sys.argv[2]).fetchall()
try:
    servers, is_plain = os.environ["DQSHELL_SERVERS"], sys.argv[1] == "execute"
    connection = driver.connect(servers, "{DATABASE}", timeout={_TIMEOUT}, wait={_WAIT}, autocommit=is_plain)
    work(connection) if is_plain else driver.run_transaction(connection, work)
except errors.Error as error:
    print("error:", error, file=sys.stderr)
    sys.exit(error.exit_code)
"""


def runaway(words: Sequence[str], stage: Stage, *, statement: str = _QUERY, begins: bool = False) -> None:
    """`words`: the arguments of Python, with {} for the statement. `begins`: they put it into a transaction."""
    query = stage.chance.choice(_RUNAWAYS)
    stage.prepare(f"CREATE TABLE IF NOT EXISTS numbers AS {_numbers(5000)} SELECT i FROM s")
    stage.prepare(f"CREATE VIEW IF NOT EXISTS report AS {query}")
    sql, leader = statement.format(query), stage.administrator.leader
    has_ended = threading.Event()

    def with_dqshell(dqshell: Dqshell, gives_up: threading.Event) -> None:
        codes = [3, 4, 5] if statement == _WRITE else [3, 4]
        dqshell.python([word.format(sql) for word in words], [*codes, -SIGKILL], gives_up=gives_up)
        has_ended.set()

    def by_hand(gives_up: threading.Event) -> None:
        with Client(stage.cluster, leader.address, DATABASE) as client:
            if begins:
                client.execute("BEGIN IMMEDIATE")
            client.send(EXEC_SQL if statement == _WRITE else QUERY_SQL, 0, sql)
            gives_up.wait()

    pid = processes.find(stage.cluster.directory)[leader.home]
    check.on_leader(stage.cluster, DATABASE, stage.application.write, "write before the scene")
    before = _cpu_seconds(pid)
    with in_background(partial(with_dqshell, stage.dqshell) if stage.dqshell else by_hand):
        if not _wait_until(lambda: _cpu_seconds(pid) > before + 0.2) and stage.dqshell:
            stage.dqshell.faults.append("the statement has not kept the leader busy")
        with stage.application.repeating(stage.application.write):  # earlier, its lock could refuse the statement
            stage.maintain()
            # As long as its node leads, dqshell is right to wait, and the user gives up.
            waits = not has_ended.wait(1.5 * _TIMEOUT) and stage.dqshell
            if waits and not _wait_until(lambda: has_ended.is_set() or check.leads(stage.cluster, leader, 0.5)):
                stage.dqshell.faults.append("it goes on, although the node of its statement leads no longer")


def _cpu_seconds(pid: int) -> float:
    """The time of a process in user mode, which is field 14 in proc_pid_stat(5)."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return int(fields[11]) / os.sysconf("SC_CLK_TCK")


# Large loads. A row fills a page, and a leader with readers aborts after 8,200 pages, so this is enough for two.
_ROWS, _ROWS_AT_ONCE, _ROW_SIZE = 22_000, 500, 2100
_BULK = "CREATE TABLE IF NOT EXISTS bulk(id INTEGER PRIMARY KEY, v)"
_BACKUP, _CSV = "backup.db", "rows.csv"


def load(words: Sequence[str], stage: Stage) -> None:
    stage.prepare(_BULK)
    restores = _BACKUP in words

    def with_dqshell(dqshell: Dqshell, _: threading.Event) -> None:
        unsettled = 1 if restores else 5  # whatever became of its last batch, a restore has failed
        if dqshell.python([*_DQSHELL, *words], (0, 3, 4, 5, 7, 124, unsettled)).code == 0:
            stage.application.loaded["bulk"] = _ROWS

    def segments() -> int:
        """The leader's log gets one more for each 8 MB."""
        return len(list(Path(stage.administrator.leader.home).glob("0*-0*")))

    if stage.dqshell:
        (_make_backup if restores else _make_csv)(stage.dqshell.home)
    # A restore replaces what others have written.
    writer = nullcontext() if restores else stage.application.repeating(stage.application.write)
    loader = partial(with_dqshell, stage.dqshell) if stage.dqshell else partial(_load_by_hand, stage)
    before = segments()
    with _overlapping_reads(stage), writer, in_background(loader):
        _wait_until(lambda: segments() > before)
        stage.maintain()


def _make_backup(directory: Path) -> None:
    with closing(sqlite3.connect(directory / _BACKUP)) as file:
        file.executescript(f"""CREATE TABLE events(id INTEGER PRIMARY KEY, note);
            CREATE TABLE stock(id INTEGER PRIMARY KEY, n, pad); {_BULK};
            {_numbers(_ROWS)} INSERT INTO bulk SELECT i, zeroblob({_ROW_SIZE}) FROM s""")


def _make_csv(directory: Path) -> None:
    with (directory / _CSV).open("w") as file:
        file.writelines(f"{number},{'x' * _ROW_SIZE}\n" for number in range(_ROWS))


def _load_by_hand(stage: Stage, _: threading.Event) -> None:
    """It goes on after a transfer or a planned stop, but not after the loss of its node."""
    cluster, done = stage.cluster, 0
    deadline = time.monotonic() + _PATIENCE
    while done < _ROWS and time.monotonic() < deadline:
        for node in filter(partial(check.leads, cluster), cluster.nodes):
            try:
                with Client(cluster, node.address, DATABASE) as client:
                    while done < _ROWS:
                        rows = f"SELECT {done} + i, zeroblob({_ROW_SIZE}) FROM s"
                        client.execute(f"{_numbers(_ROWS_AT_ONCE)} REPLACE INTO bulk {rows}")
                        done += _ROWS_AT_ONCE
                        deadline = time.monotonic() + _PATIENCE
                        time.sleep(0.05)  # as if the rows were sent; else it ends before the others have begun
            except (Failure, OSError) as error:
                if isinstance(error, OSError) and node not in stage.administrator.stopped:
                    time.sleep(0.2)  # a process that ends closes its sockets one by one
                    if absent(cluster, [node]):
                        return
        time.sleep(0.02)


# Awkward transactions of the application.
_READ, _CHANGE = "SELECT n FROM stock WHERE id = 1", "UPDATE stock SET n = n + 1 WHERE id = 1"


def _begin(client: Client, sql: str) -> None:
    client.execute("BEGIN")
    (client.query if sql == _READ else client.execute)(sql)


def _overlapping_reads(stage: Stage) -> ExitStack:
    """Together they act as one long reader. It takes a new connection to end the node, so there are such, too."""
    gap = threading.Lock()  # a busy node would bring the readers into step, and make a checkpoint in their common gap

    def read(seconds: float, client: Client) -> None:
        with gap:
            with suppress(Failure):  # a new connection has no transaction yet
                client.execute("COMMIT")
            _begin(client, _READ)
        time.sleep(seconds)

    stack = ExitStack()
    for _ in range(3):
        stack.enter_context(stage.application.repeating(partial(read, stage.chance.uniform(0.05, 0.25))))
    stack.enter_context(stage.application.repeating(lambda client: client.query(_READ), reconnects=True))
    return stack


def _overlapping_writes(stage: Stage) -> ExitStack:
    def write(seconds: float, client: Client) -> None:
        stage.application.write(client)  # so a new leader commits while the former one still has a transaction
        _begin(client, _CHANGE)
        time.sleep(seconds)
        client.execute("COMMIT")

    stack = ExitStack()
    for _ in range(2):
        stack.enter_context(stage.application.repeating(partial(write, stage.chance.uniform(0.5, 1.5)), pause=0))
    return stack


def _long(sql: str, stage: Stage) -> ExitStack:
    """One transaction outlasts the maintenance."""
    stack = ExitStack()
    client = stack.enter_context(Client(stage.cluster, stage.administrator.leader.address, DATABASE))
    _begin(client, sql)

    @stack.callback
    def commit() -> None:
        with suppress(Failure, OSError):
            client.execute("COMMIT")

    return stack


def transactions(awkward: Callable[[Stage], ExitStack], stage: Stage) -> None:
    """The user only tries one write. It comes last, so that a new leader commits before the transactions end."""
    with awkward(stage), stage.application.repeating(stage.application.write):
        time.sleep(stage.chance.uniform(0.2, 0.6))
        stage.maintain()
        if stage.dqshell:
            stage.dqshell.python([*_DQSHELL, DATABASE, "--busy-timeout", "1", _CHANGE], (0, 1, 3, 4, 5))
        else:
            for node in filter(partial(check.leads, stage.cluster), stage.cluster.nodes):
                with suppress(Failure, OSError), Client(stage.cluster, node.address, DATABASE, _WAIT) as client:
                    client.execute(_CHANGE)
        time.sleep(0.5)


_SQL = [*_DQSHELL, DATABASE]
KINDS: dict[str, Callable[[Stage], None]] = {
    "runaway-argument": partial(runaway, [*_SQL, "{}"]),
    "runaway-script": partial(runaway, [*_SQL, _SCRIPT]),
    "runaway-keep-going": partial(runaway, [*_SQL, "--keep-going", _SCRIPT]),
    "runaway-watch": partial(runaway, [*_SQL, ".watch 0.2 {}"]),
    "runaway-view": partial(runaway, [*_SQL, "{}"], statement=_VIEW),
    "runaway-export": partial(runaway, [*_DQSHELL, "export", DATABASE, "--query", "{}"]),
    "runaway-library": partial(runaway, ["-c", _PROGRAM, "execute", "{}"]),
    "runaway-run-transaction": partial(runaway, ["-c", _PROGRAM, "run_transaction", "{}"], begins=True),
    "runaway-exactly-once": partial(runaway, [*_SQL, "--exactly-once", "--yes", "{}"], statement=_WRITE),
    "runaway-transaction": partial(runaway, [*_SQL, "--transaction", "{}"], statement=_WRITE, begins=True),
    "load-restore": partial(load, ["restore", "--force", "--yes", _BACKUP, DATABASE]),
    "load-import": partial(load, ["import", DATABASE, _CSV, "--table", "bulk"]),
    "load-dot-import": partial(load, [DATABASE, f".import --csv {_CSV} bulk"]),
    "long-write": partial(transactions, partial(_long, _CHANGE)),
    "long-read": partial(transactions, partial(_long, _READ)),
    "overlapping-writes": partial(transactions, _overlapping_writes),
    "overlapping-reads": partial(transactions, _overlapping_reads),
}

# Consecutive seeds go through all pairs. They are shuffled, so that a short campaign has some of each sort.
PAIRS = list(product(KINDS, MAINTENANCE))
Random(0).shuffle(PAIRS)


def scene(title: str, release: str, seed: int) -> Scene:
    turn, index = divmod(seed, len(PAIRS))
    kind, maintenance = PAIRS[index]
    play = partial(_play, release, kind, maintenance, seed, knows_database=(turn + index) % 2 == 0)
    return Scene(f"mistakes/{title}/{kind}/{maintenance}/{seed}", play, twins=3, expects_harm=True)


def _play(
    release: str, kind: str, maintenance: str, seed: int, dqshell: Dqshell | None, *, knows_database: bool
) -> None:
    """`knows_database`: the administrator's dqshell has used the database before, and so can take its write lock."""
    chance = Random(seed)
    with mixed_cluster(release, release, release) as cluster, counting_losses(cluster):
        application = Application(cluster, 2)
        colleague = None
        if dqshell:
            dqshell.variables["DQSHELL_SERVERS"] = ",".join(cluster.addresses)
            colleague = dqshell.elsewhere()
            if knows_database and maintenance != "none":
                colleague.run(f"{DATABASE} 'SELECT 1'")
        leader = check.leader(cluster)
        follower = chance.choice([node for node in cluster.nodes if node is not leader])
        administrator = Administrator(cluster, colleague, leader, follower, is_strict=chance.random() < 0.5)
        KINDS[kind](Stage(cluster, application, dqshell, administrator, maintenance, chance))
        if harm := measure(cluster, application, administrator.drained):
            raise Harmed(harm)
