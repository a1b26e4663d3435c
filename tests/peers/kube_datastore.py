"""Three nodes of the k8s-dqlite on PATH, in the directories of MicroK8s, and a client that watches an API server."""

import json
import shutil
import socket
import subprocess
import threading
from contextlib import closing, suppress
from http.client import HTTPException
from pathlib import Path

import yaml

from tests.certificates import make
from tests.cli.program import Finished, within
from tests.driver.nodes import wait_until
from tests.peers.conftest import OWN_SOCKETS, start_process
from tests.peers.kubernetes import Api, Kubectl

PATIENCE_SECONDS = 120
SECRETS = "/api/v1/namespaces/default/secrets"


class Datastore:
    """The nodes have the numbers 0 to 2. dqshell runs on the machine of node 0. `top` must be a short path."""

    def __init__(self, top: Path, port: int) -> None:
        self.top = top
        self.addresses = [f"127.0.0.{31 + number}:{port}" for number in range(3)]
        self.variables = {"DQSHELL_ROOT": str(top / "0")}
        self._port = port
        self._pair = make(top, "k8s", "DNS:k8s")
        self._running: dict[int, subprocess.Popen[bytes]] = {}

    def directory(self, number: int) -> Path:
        return self.top / f"{number}/var/snap/microk8s/current/var/kubernetes/backend"

    def socket(self, number: int) -> str:
        return f"{self.top}/{number}/kine.sock:{self._port}"  # as in MicroK8s, the name looks like an address

    def add(self, number: int) -> None:
        """Start a node with an empty directory. Node 0 founds the cluster, and the others join it."""
        directory = self.directory(number)
        directory.mkdir(parents=True)
        shutil.copy(self._pair.cert, directory / "cluster.crt")
        shutil.copy(self._pair.key, directory / "cluster.key")
        settings = {"Address": self.addresses[number], "Cluster": self.addresses[:1] if number else []}
        (directory / "init.yaml").write_text(yaml.safe_dump(settings))
        self.start(number)

    def start(self, number: int) -> None:
        log = self.top / f"{number}.log"
        words = ["k8s-dqlite", f"--storage-dir={self.directory(number)}", f"--listen=unix://{self.socket(number)}"]
        process = self._running[number] = start_process(words, log, **OWN_SOCKETS)

        def listens() -> bool:
            assert process.poll() is None, log.read_text()[-3000:]
            with socket.socket(socket.AF_UNIX) as client:
                return client.connect_ex(self.socket(number)) == 0

        wait_until(listens, f"node {number} does not start", PATIENCE_SECONDS)

    def restart(self, number: int) -> None:
        self._running[number].terminate()
        self._running[number].wait(PATIENCE_SECONDS)
        self.start(number)

    def kill(self, *numbers: int) -> None:
        for number in numbers:
            if process := self._running.pop(number, None):
                process.kill()
                process.wait()

    def wait_for_three_voters(self) -> None:
        """Wait until each node's own list has them. Before that, a restarted node may not find the others."""

        def roles(number: int) -> list[int]:
            return [node["Role"] for node in yaml.safe_load((self.directory(number) / "cluster.yaml").read_text())]

        wait_until(lambda: all(roles(number) == [0] * 3 for number in range(3)), "a voter is missing", PATIENCE_SECONDS)

    def dqshell(self, *words: str, code: int = 0) -> Finished:
        done = within("-C", "microk8s", *words, **self.variables)
        assert done.code == code, done
        return done


class Watcher(threading.Thread):
    """Follows the Secrets as a controller does. A context manager.

    names    the Secrets that exist, as far as it knows
    added    those of which a watch has told it, and not only a list
    lists    how often it has had to list them, because it had no revision from which a watch could go on
    """

    def __init__(self, kubectl: Kubectl) -> None:
        super().__init__()
        self.names: set[str] = set()
        self.added: set[str] = set()
        self.lists = 0
        self._kubectl = kubectl
        self._revision = ""
        self._ended = threading.Event()

    def __enter__(self) -> Watcher:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._ended.set()
        self.join()

    def run(self) -> None:
        while not self._ended.wait(0.1):
            with suppress(OSError, HTTPException), closing(Api(self._kubectl)) as api:
                if self._revision:
                    self._watch(api)
                else:
                    self._list(api)

    def _list(self, api: Api) -> None:
        if found := api.ask("GET", f"{SECRETS}?resourceVersion=0"):  # from the server's cache
            self.lists += 1
            self.names = {item["metadata"]["name"] for item in found["items"]}
            self._revision = found["metadata"]["resourceVersion"]

    def _watch(self, api: Api) -> None:
        with api.respond("GET", f"{SECRETS}?watch=1&timeoutSeconds=3&resourceVersion={self._revision}") as response:
            for event in map(json.loads, response):
                if event.get("type", "ERROR") == "ERROR":
                    self._revision = ""
                    return
                metadata = event["object"]["metadata"]
                self._revision = metadata["resourceVersion"]
                if event["type"] == "ADDED":
                    self.added.add(metadata["name"])
                    self.names.add(metadata["name"])
                elif event["type"] == "DELETED":
                    self.names.discard(metadata["name"])
