"""A real kube-apiserver on a real etcd, both on loopback. ./dev peers fetches the programs."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import time
from base64 import b64decode
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.conftest import ROOT, reserved_ports

_PATIENCE = 200  # seconds


def program(name: str) -> str:
    found = shutil.which(name, path=f"{ROOT}/.servers/kubernetes/bin:{os.environ['PATH']}")
    return found or pytest.skip(f"{name} is not installed (./dev peers)")


@contextmanager
def _running(words: list[str], log: Path, is_ready: Callable[[], bool]) -> Iterator[None]:
    with log.open("wb") as file, subprocess.Popen(words, stdout=file, stderr=file) as process:
        try:
            deadline = time.monotonic() + _PATIENCE
            while not is_ready():
                if process.poll() is not None or time.monotonic() > deadline:
                    pytest.fail(f"{words[0]} does not start: {log.read_text()[-2000:]}")
                time.sleep(0.3)
            yield
        finally:
            process.kill()


def _etcdctl(url: str, *words: str) -> subprocess.CompletedProcess[bytes]:
    return subprocess.run([program("etcdctl"), "--endpoints", url, *words], capture_output=True, check=False)


@contextmanager
def etcd(home: Path) -> Iterator[str]:
    """The URL of a new etcd."""
    home.mkdir()
    with reserved_ports() as port:
        url, peer = (f"http://127.0.0.1:{port + offset}" for offset in (0, 1))
        words = [program("etcd"), f"--data-dir={home}/data", f"--initial-cluster=default={peer}"]
        words += [f"--listen-client-urls={url}", f"--advertise-client-urls={url}"]
        words += [f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}"]
        with _running(words, home / "log", lambda: _etcdctl(url, "get", "x").returncode == 0):
            yield url


def etcd_keys(url: str) -> dict[str, tuple[int, bytes, int]]:
    """The revision, the value and the lease of each key."""
    found = json.loads(_etcdctl(url, "get", "--prefix", "/", "-w", "json").stdout).get("kvs", [])
    return {
        b64decode(one["key"]).decode(): (one["mod_revision"], b64decode(one["value"]), one.get("lease", 0))
        for one in found
    }


class Kubectl:
    def __init__(self, home: Path, port: int) -> None:
        self.words = [program("kubectl"), f"--server=https://127.0.0.1:{port}", "--token=secret"]
        self.words += [f"--certificate-authority={home}/apiserver.crt", "--kubeconfig=/dev/null"]
        self.words += [f"--cache-dir={home}/cache"]

    def run(self, *words: str, input: str = "") -> subprocess.CompletedProcess[str]:
        return subprocess.run([*self.words, *words], input=input, capture_output=True, text=True, check=False)

    def __call__(self, *words: str, input: str = "") -> str:
        done = self.run(*words, input=input)
        assert done.returncode == 0, done.stderr
        return done.stdout


@contextmanager
def apiserver(home: Path, store: str, *options: str) -> Iterator[Kubectl]:
    """An API server that keeps its objects at this URL."""
    home.mkdir()
    (home / "tokens").write_text('secret,admin,1,"system:masters"\n')
    subprocess.run(["openssl", "genrsa", "-out", home / "key", "2048"], capture_output=True, check=True)
    with reserved_ports() as port:
        words = [program("kube-apiserver"), f"--etcd-servers={store}", f"--cert-dir={home}", f"--secure-port={port}"]
        words += ["--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none"]
        words += [f"--token-auth-file={home}/tokens", "--authorization-mode=RBAC"]
        words += [f"--service-account-{name}-file={home}/key" for name in ("key", "signing-key")]
        words += ["--service-account-issuer=https://cluster.invalid", "--service-cluster-ip-range=192.0.2.128/25"]
        kubectl = Kubectl(home, port)
        with _running([*words, *options], home / "log", lambda: kubectl.run("get", "--raw=/readyz").returncode == 0):
            yield kubectl
