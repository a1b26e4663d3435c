"""Maintenance and accidents of three nodes of k8s-dqlite, if that is on PATH. A real API server is the referee."""

import shutil
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from uuid import uuid4

import pytest

from tests.conftest import reserved_ports
from tests.driver.nodes import wait_until
from tests.facts import Facts
from tests.peers.kube_cluster import GATES
from tests.peers.kube_datastore import PATIENCE_SECONDS, SECRETS, Datastore, Watcher
from tests.peers.kubernetes import Api, apiserver
from tests.peers.maintenance import Application, maintain

pytestmark = [
    pytest.mark.peers,
    pytest.mark.slow,
    pytest.mark.timeout(600),
    pytest.mark.skipif(not shutil.which("k8s-dqlite"), reason="k8s-dqlite is optional, and is not on PATH"),
]


class ControlPlane:
    """An API server beside node 0. `confirmed` has the uid of each Secret that it has created, by name."""

    def __init__(self, store: Datastore) -> None:
        self.store = store
        self.confirmed: dict[str, str] = {}
        self._programs = ExitStack()

    def start(self) -> None:
        home, url = self.store.top / uuid4().hex, f"unix://{self.store.socket(0)}"
        self.kubectl = self._programs.enter_context(apiserver(home, url, f"--feature-gates={GATES}"))
        self.watcher = self._programs.enter_context(Watcher(self.kubectl))
        self.check()

    def stop(self) -> None:
        self._programs.close()

    def try_to_create(self, name: str) -> bool:
        with closing(Api(self.kubectl)) as api:
            if secret := api.ask("POST", SECRETS, {"metadata": {"name": name}, "stringData": {"a": "b"}}):
                self.confirmed[name] = secret["metadata"]["uid"]
        return bool(secret)

    def create(self) -> str:
        """Create a Secret, wait until the watcher knows it, and return its name."""
        wait_until(lambda: self.try_to_create(uuid4().hex), "the API server does not write", PATIENCE_SECONDS)
        name = list(self.confirmed)[-1]
        wait_until(lambda: name in self.watcher.names, "the watch has stalled", PATIENCE_SECONDS)
        return name

    @contextmanager
    def writing(self) -> Iterator[None]:
        ended = threading.Event()

        def write() -> None:
            while not ended.wait(0.2):
                self.try_to_create(uuid4().hex)

        with ThreadPoolExecutor() as pool:
            writer = pool.submit(write)
            try:
                yield
            finally:
                ended.set()
            writer.result()

    def check(self) -> None:
        """The watch tells of new objects, and each confirmed one is in the cache and in the table."""
        wait_until(lambda: self.create() in self.watcher.added, "only lists show new objects", PATIENCE_SECONDS)
        assert self.watcher.names >= self.confirmed.keys()
        with closing(Api(self.kubectl)) as api:
            stored = {name: api.ask("GET", f"{SECRETS}/{name}") for name in self.confirmed}  # this bypasses the cache
        assert {name: secret and secret["metadata"]["uid"] for name, secret in stored.items()} == self.confirmed

    @contextmanager
    def unbroken_watch(self) -> Iterator[None]:
        """Check afterwards, and also that the watcher has missed no revision."""
        self.check()
        lists = self.watcher.lists
        yield
        self.check()
        assert self.watcher.lists == lists

    def cut(self, name: str, size: int) -> None:
        sql = f"UPDATE kine SET value = substr(value, 1, {size}) WHERE name = '/registry/secrets/default/{name}'"
        self.store.dqshell("--yes", "-e", sql)
        assert self.kubectl.run("get", "secret", name).returncode != 0


@pytest.fixture(scope="module")
def plane() -> Iterator[ControlPlane]:
    with ExitStack() as stack:
        top = Path(stack.enter_context(TemporaryDirectory(prefix="dqshell-k8s-", dir="/tmp")))
        store = Datastore(top, stack.enter_context(reserved_ports()))
        stack.callback(store.kill, 0, 1, 2)
        for number in range(3):
            store.add(number)
        plane = ControlPlane(store)
        stack.callback(plane.stop)
        plane.start()
        store.wait_for_three_voters()
        yield plane


def test_a_failover(plane: ControlPlane) -> None:
    store = plane.store
    with plane.unbroken_watch(), plane.writing():
        store.dqshell("transfer", store.addresses[1], "--yes")
        name = plane.create()
        store.kill(1)
        assert store.dqshell("kube", "get", "secret", name, "-n", "default", "--wait", "60").stdout == Facts(name)
        assert store.dqshell("health", code=6).stdout == Facts(store.addresses[1])
    store.start(1)
    store.wait_for_three_voters()


def test_each_command_of_maintenance_beside_writes(plane: ControlPlane, tmp_path: Path) -> None:
    store = plane.store
    directories = {address: store.directory(number) for number, address in enumerate(store.addresses)}

    def restart(address: str) -> None:
        store.restart(store.addresses.index(address))

    maintain(Application("microk8s", store.variables, directories, restart, plane.try_to_create), tmp_path)
    plane.check()  # the restart of its own node may make the API server's clients list again
    store.wait_for_three_voters()


def test_a_restore(plane: ControlPlane, tmp_path: Path) -> None:
    backup = str(tmp_path / "backup.db")
    with plane.unbroken_watch():
        deleted, damaged = plane.create(), plane.create()
        plane.store.dqshell("backup", "k8s", backup)
        plane.kubectl("delete", "secret", deleted)
        plane.cut(damaged, 3)
        later = plane.create()
        plane.store.dqshell("kube", "restore", backup, "--yes")
        del plane.confirmed[later]
    assert later not in plane.watcher.names


def test_the_deletion_of_a_damaged_value_reaches_the_watch(plane: ControlPlane) -> None:
    with plane.unbroken_watch():
        name = plane.create()
        plane.cut(name, 100)
        assert "restart" not in plane.store.dqshell("kube", "delete", "secret", name, "-n", "default", "--yes").stderr
        del plane.confirmed[name]
    assert name not in plane.watcher.names


def test_a_value_that_has_lost_its_type_is_gone_after_the_advised_restart(plane: ControlPlane) -> None:
    name = plane.create()
    plane.cut(name, 3)
    done = plane.store.dqshell("kube", "delete", "secret", name, "-n", "default", "--yes")
    assert done.stderr == Facts("snap restart microk8s.daemon-kubelite")
    del plane.confirmed[name]
    plane.stop()
    plane.start()
    assert name not in plane.watcher.names


def test_a_recovery(plane: ControlPlane) -> None:
    store = plane.store
    store.dqshell("transfer", store.addresses[0], "--yes")  # only the leader is sure to have all that was confirmed
    plane.create()
    store.kill(1, 2, 0)
    for number in (1, 2):
        shutil.rmtree(store.directory(number))
    store.dqshell("recover", "--keep", store.addresses[0], "--yes")
    store.start(0)
    plane.check()
    for number in (1, 2):
        store.add(number)
    store.wait_for_three_voters()
    plane.check()
