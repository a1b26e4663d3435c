"""The real programs of Kubernetes, and etcd, all on loopback. ./dev peers fetches the programs."""

import json
import os
import re
import shutil
import ssl
import subprocess
import time
from base64 import b64decode
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from http.client import HTTPResponse, HTTPSConnection
from pathlib import Path
from typing import Any

import pytest

from tests.conftest import ROOT, reserved_ports

_TOKEN = "secret"
_PATIENCE = 200  # seconds


def program(name: str) -> str:
    found = shutil.which(name, path=f"{ROOT}/.servers/kubernetes/bin:{os.environ['PATH']}")
    return found or pytest.skip(f"{name} is not installed (./dev peers)")


@contextmanager
def running(words: list[str], log: Path, is_ready: Callable[[], bool]) -> Iterator[subprocess.Popen[bytes]]:
    """A server, from when it is ready."""
    with log.open("wb") as file, subprocess.Popen(words, stdout=file, stderr=file) as process:
        try:
            deadline = time.monotonic() + _PATIENCE
            while not is_ready():
                if process.poll() is not None or time.monotonic() > deadline:
                    pytest.fail(f"{words[0]} does not start: {_last_words(log)}")
                time.sleep(0.3)
            yield process
        finally:
            if process.poll() is not None:  # its log is deleted with the test's folder
                print(f"{words[0]} ended early, with code {process.returncode}:\n{_last_words(log)}")
            process.kill()


def _last_words(log: Path) -> str:
    """The start of Go's report of a crash, which has the cause, or else the end of the log."""
    text = log.read_text(errors="replace")
    crash = re.search(r"^(panic:|fatal error:|F\d{4} )", text, re.MULTILINE)
    return text[crash.start() :][:3000] if crash else text[-3000:]


def _etcdctl(url: str, *words: str, input: bytes = b"") -> subprocess.CompletedProcess[bytes]:
    command = [program("etcdctl"), "--endpoints", url, *words]
    return subprocess.run(command, input=input, capture_output=True, check=False)


@contextmanager
def etcd(home: Path) -> Iterator[str]:
    """The URL of a new etcd."""
    home.mkdir()
    with reserved_ports() as port:
        url, peer = (f"http://127.0.0.1:{port + offset}" for offset in (0, 1))
        words = [program("etcd"), f"--data-dir={home}/data", f"--initial-cluster=default={peer}"]
        words += [f"--listen-client-urls={url}", f"--advertise-client-urls={url}"]
        words += [f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}"]
        with running(words, home / "log", lambda: _etcdctl(url, "get", "x").returncode == 0):
            yield url


def etcd_put(url: str, key: str, value: bytes) -> None:
    _etcdctl(url, "put", key, input=value).check_returncode()


def etcd_keys(url: str) -> dict[str, tuple[int, bytes, int]]:
    """The revision, the value and the lease of each key."""
    found = json.loads(_etcdctl(url, "get", "--prefix", "/", "-w", "json").stdout).get("kvs", [])
    return {
        b64decode(one["key"]).decode(): (one["mod_revision"], b64decode(one["value"]), one.get("lease", 0))
        for one in found
    }


class Kubectl:
    server: subprocess.Popen[bytes]

    def __init__(self, home: Path, port: int) -> None:
        self.url = f"https://127.0.0.1:{port}"
        self.certificate = home / "apiserver.crt"
        self.words = [program("kubectl"), f"--server={self.url}", f"--token={_TOKEN}"]
        self.words += [f"--certificate-authority={self.certificate}", "--kubeconfig=/dev/null"]
        self.words += [f"--cache-dir={home}/cache"]

    def run(self, *words: str, input: str = "") -> subprocess.CompletedProcess[str]:
        command = [*self.words, *words]  # by itself, it would wait a week for a deletion
        return subprocess.run(command, input=input, capture_output=True, text=True, timeout=_PATIENCE, check=False)

    def __call__(self, *words: str, input: str = "") -> str:
        done = self.run(*words, input=input)
        assert done.returncode == 0, done.stderr
        return done.stdout


class Api(HTTPSConnection):
    """A connection to kubectl's server. Starting kubectl costs too much for what is asked all the time."""

    def __init__(self, kubectl: Kubectl) -> None:
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        tls.load_verify_locations(kubectl.certificate)
        super().__init__(kubectl.url.removeprefix("https://"), context=tls)

    def respond(self, method: str, path: str, body: Any = None) -> HTTPResponse:
        form = "merge-patch+json" if method == "PATCH" else "json"
        headers = {"Authorization": f"Bearer {_TOKEN}", "Content-Type": f"application/{form}"}
        self.request(method, path, body and json.dumps(body), headers)
        return self.getresponse()

    def ask(self, method: str, path: str, body: Any = None) -> Any:
        """The answer to a request, or None if it failed."""
        response = self.respond(method, path, body)
        text = response.read()
        return json.loads(text) if response.status < 300 else None


@contextmanager
def apiserver(home: Path, store: str, *options: str) -> Iterator[Kubectl]:
    """An API server that keeps its objects at this URL."""
    home.mkdir()
    (home / "tokens").write_text(f'{_TOKEN},admin,1,"system:masters"\n')
    subprocess.run(["openssl", "genrsa", "-out", home / "key", "2048"], capture_output=True, check=True)
    with reserved_ports() as port:
        words = [program("kube-apiserver"), f"--etcd-servers={store}", f"--cert-dir={home}", f"--secure-port={port}"]
        words += ["--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none"]
        words += [f"--token-auth-file={home}/tokens", "--authorization-mode=RBAC"]
        words += [f"--service-account-{name}-file={home}/key" for name in ("key", "signing-key")]
        words += ["--service-account-issuer=https://cluster.invalid", "--service-cluster-ip-range=192.0.2.128/25"]
        kubectl = Kubectl(home, port)
        words += options
        with running(words, home / "log", lambda: kubectl.run("get", "--raw=/readyz").returncode == 0) as server:
            kubectl.server = server
            yield kubectl


@contextmanager
def controller_manager(home: Path, kubectl: Kubectl) -> Iterator[None]:
    """The controllers of the API server that has its files in `home`. Their `kubeconfig` is put there."""
    server = {"server": kubectl.url, "certificate-authority": str(kubectl.certificate)}
    config = {
        "clusters": [{"name": "test", "cluster": server}],
        "users": [{"name": "test", "user": {"token": _TOKEN}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        "current-context": "test",
    }
    (home / "kubeconfig").write_text(json.dumps(config))
    words = [program("kube-controller-manager"), f"--kubeconfig={home}/kubeconfig", "--secure-port=0"]
    words += [f"--service-account-private-key-file={home}/key", f"--root-ca-file={kubectl.certificate}"]
    words += [f"--flex-volume-plugin-dir={home}/plugins", "--kube-api-qps=200", "--kube-api-burst=400"]
    # No kubelet renews the node's lease, and a busy machine must not cost the controllers theirs.
    words += ["--controllers=*,-node-lifecycle-controller"]
    words += ["--leader-elect-lease-duration=120s", "--leader-elect-renew-deadline=100s"]
    # What the volume controller would do within 15 s, it does before a test has stopped looking.
    words += ["--pvclaimbinder-sync-period=2s"]
    with running(words, home / "controllers.log", lambda: kubectl.run("get", "sa", "default").returncode == 0):
        yield
