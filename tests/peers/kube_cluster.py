"""A Kubernetes with its controllers, whose objects are in the table `kine` of a real dqlite.

It runs on k8s-dqlite if that is on PATH, and otherwise on etcd with a bridge to the table.
"""

import shutil
import signal
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory, mkdtemp

from tests.conftest import STEADY_LATENCY_MS, reserved_ports, running_sandbox
from tests.peers.kube_bridge import bridge
from tests.peers.kube_node import running_node
from tests.peers.kubernetes import apiserver, controller_manager, etcd, running

# These need more of etcd's interface than k8s-dqlite has.
GATES = "DetectCacheInconsistency=false,ListFromCacheSnapshot=false,SizeBasedListCostEstimate=false"


class Kubernetes:
    """`address` is that of dqlite. The programs' logs are below `home`, and the volumes below `disk`."""

    def __init__(self, top: Path, launcher: Sequence[str]) -> None:
        self.top = top
        self.disk = top / "volumes"
        self.launcher = list(launcher)
        self.programs = ExitStack()
        self.catch_up: Callable[[], None] = lambda: None  # waits until the table has all that Kubernetes has written

    def install(self) -> None:
        """Start a new, empty cluster in place of the one that runs. Only the files of the volumes stay."""
        self.programs.close()
        self.home = Path(mkdtemp(prefix="cluster-", dir=self.top))
        enter = self.programs.enter_context
        store = self._start_k8s_dqlite() if shutil.which("k8s-dqlite") else self._start_bridge()
        self.kubectl = enter(apiserver(self.home / "api", store, f"--feature-gates={GATES}"))
        enter(controller_manager(self.home / "api", self.kubectl))
        self.node = enter(running_node(self.kubectl, self.disk))

    def _start_k8s_dqlite(self) -> str:
        port = self.programs.enter_context(reserved_ports())
        self.address, listen = f"127.0.0.1:{port}", f"127.0.0.1:{port + 1}"
        data, log = self.home / "data", self.home / "k8s-dqlite.log"
        data.mkdir()
        (data / "init.yaml").write_text(f"Address: {self.address}\n")
        words = ["k8s-dqlite", f"--storage-dir={data}", f"--listen=tcp://{listen}", "--enable-tls=false"]
        self.programs.enter_context(running(words, log, lambda: "listening on" in log.read_text()))
        return f"http://{listen}"

    def _start_bridge(self) -> str:
        enter = self.programs.enter_context
        url = enter(etcd(self.home / "etcd"))
        [self.address] = enter(running_sandbox(1, STEADY_LATENCY_MS, self.launcher)).addresses
        self.catch_up = enter(bridge(url, [self.address], self._paused))
        return url

    @contextmanager
    def _paused(self) -> Iterator[None]:
        """Keep the API server from reading and writing."""
        server = self.kubectl.server
        server.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            server.send_signal(signal.SIGCONT)


@contextmanager
def running_kubernetes(launcher: Sequence[str]) -> Iterator[Kubernetes]:
    # The controller manager erases host paths only below /tmp.
    with TemporaryDirectory(prefix="dqshell-kubernetes-", dir="/tmp") as top:
        cluster = Kubernetes(Path(top), launcher)
        with cluster.programs:
            cluster.install()
            yield cluster
