"""What `kube export` keeps, changes and leaves out, and that it says so. tests/peers applies it to a real cluster."""

import json
import socket
import ssl
from contextlib import closing, nullcontext, suppress
from pathlib import Path
from threading import Thread
from typing import Any

import pytest
import yaml

from dqshell.cli.main import run
from dqshell.tools.kube.etcd import Etcd
from dqshell.tools.kube.served_resources import LAST_APPLIED
from tests.certificates import make
from tests.facts import Facts
from tests.limits import LIMIT
from tests.memory import console, said
from tests.tools.kube.conftest import File
from tests.tools.kube.table import BEGUN, managed, stamp, terminating, thing

RBAC = "rbac.authorization.k8s.io/v1"


def exported(file: File, tmp_path: Path, *words: str) -> tuple[dict[str, Any], list[str]]:
    """The manifests by name, in the order in which kubectl applies them, and the messages."""
    done = file.kube("export", str(tmp_path / "out"), *words)
    found = [one for path in sorted((tmp_path / "out").iterdir()) for one in yaml.safe_load_all(path.read_text())]
    return {one["metadata"]["name"]: one for one in found}, done.stderr.splitlines()


def _service(name: str, address: str, metadata: dict[str, Any] | None = None, **fields: Any) -> dict[str, Any]:
    spec = {"clusterIP": address, "clusterIPs": [address], "ports": [{"port": 53}]}
    return thing("Service", name, metadata, spec=spec, **fields)


def _volume(name: str, claim: str, **spec: Any) -> dict[str, Any]:
    namespace, claim = claim.split("/")
    spec |= {"persistentVolumeReclaimPolicy": "Delete", "claimRef": {"namespace": namespace, "name": claim, "uid": "1"}}
    return thing("PersistentVolume", name, spec=spec)


def test_addresses_that_people_rely_on_stay_and_the_others_are_named(file: File, tmp_path: Path) -> None:
    applied = {"annotations": {LAST_APPLIED: json.dumps({"spec": {"clusterIP": "192.0.2.12"}})}}
    file.put(
        _service("kube-system/coredns", "192.0.2.10"),
        _service("shop/chosen", "192.0.2.11", {"managedFields": [managed("helm", 0, {"f:spec": {"f:clusterIP": {}}})]}),
        _service("shop/applied", "192.0.2.12", applied),
        _service("a/web", "192.0.2.13", status={"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}),
        thing("ConfigMap", "shop/uses", data={"url": "http://192.0.2.13/"}),
        thing("ConfigMap", "shop/other", data={"url": "http://192.0.2.130", "dns": "192.0.2.10"}),
    )
    manifests, told = exported(file, tmp_path)
    addresses = [(name, one["spec"].get("clusterIP")) for name, one in manifests.items() if "spec" in one]
    assert addresses == [("coredns", "192.0.2.10"), ("applied", "192.0.2.12"), ("chosen", "192.0.2.11"), ("web", None)]
    assert Facts("warning", "a/web", "192.0.2.1") in told
    assert Facts("warning", "shop/uses", "192.0.2.13") in told
    assert "shop/other" not in str(told)


def test_what_has_finished_does_not_run_again(file: File, tmp_path: Path) -> None:
    certain = {"conditions": [{"type": "SuccessCriteriaMet", "status": "True"}]}
    file.put(
        *(thing("Pod", f"shop/{phase}", status={"phase": phase}) for phase in ("Succeeded", "Failed", "Running")),
        thing("batch/v1/Job", "shop/ending", status=certain),
        thing("batch/v1/Job", "shop/counted", spec={"completions": 2}, status={"succeeded": 2}),
        thing("batch/v1/Job", "shop/half", spec={"completions": 2}, status={"succeeded": 1, "startTime": stamp(BEGUN)}),
        thing("example.com/v1/Restore", "shop/once", status={"phase": "Completed"}),
    )
    manifests, told = exported(file, tmp_path)
    assert manifests.keys() == {"Running", "half", "once"}
    assert Facts("warning", "run again", "jobs shop/half") in told
    assert Facts("warning", "operators", "shop/once") in told


def test_volumes_are_retained_and_a_missing_one_is_named(file: File, tmp_path: Path) -> None:
    file.put(_volume("disk", "shop/gone"), terminating(_volume("going", "shop/data")))
    file.put(thing("PersistentVolumeClaim", "shop/data", spec={"volumeName": "going"}))
    manifests, told = exported(file, tmp_path)
    assert manifests["disk"]["spec"] == {
        "persistentVolumeReclaimPolicy": "Retain",
        "claimRef": {"namespace": "shop", "name": "gone"},
    }
    assert Facts("Retain", "disk") in told
    assert Facts("warning", "shop/data", "Pending") in told


def test_a_namespace_comes_with_what_it_needs(file: File, tmp_path: Path) -> None:
    account = {"kind": "ServiceAccount", "name": "web", "namespace": "shop"}
    file.put(
        *(thing("Namespace", name) for name in ("shop", "other")),
        thing("PersistentVolumeClaim", "shop/data", spec={"volumeName": "disk"}),
        _volume("disk", "shop/data", storageClassName="fast"),
        _volume("released", "shop/gone"),
        _volume("foreign", "other/data"),
        thing("example.com/v1/Widget", "shop/big", spec={"secret": {"namespace": "other", "name": "token"}}),
        *(thing("apiextensions.k8s.io/v1/CustomResourceDefinition", f"{a}.example.com") for a in ("widgets", "toys")),
        *(thing(f"{RBAC}/ClusterRole", name) for name in ("reader", "writer")),
        thing(f"{RBAC}/RoleBinding", "shop/reads", roleRef={"kind": "ClusterRole", "name": "reader"}),
        thing(f"{RBAC}/ClusterRoleBinding", "everywhere", subjects=[account]),
    )
    file.write("/registry/storageclasses/fast", json.dumps(thing("storage.k8s.io/v1/StorageClass", "fast")).encode())
    manifests, told = exported(file, tmp_path, "-n", "shop")
    needed = {"disk", "released", "fast", "widgets.example.com", "reader"}
    assert manifests.keys() == {"shop", "data", "big", "reads"} | needed
    assert all(Facts("also includes", name) in told for name in needed)
    assert Facts("warning", "clusterrolebindings everywhere") in told
    assert Facts("warning", "shop/big", "other/token") in told


INVISIBLE = "\u202e\u2066\u200b\ufeff\x9b\x1b\U000e0041"


@pytest.mark.parametrize(
    "words",
    [f"{command} {form}" for command in ("get", "history") for form in ("", "-o yaml", "-o json", "-f json", "-f csv")],
)
def test_no_invisible_character_reaches_a_terminal(file: File, words: str) -> None:
    texts = {f"a{char}": f"one{char}\ntwo\n" for char in INVISIBLE} | {"plain": f"a{INVISIBLE[0]}b"}
    for data in ({}, texts):
        file.put(thing("example.com/v1/Widget", f"shop/a{INVISIBLE}", data=data, status={"phase": INVISIBLE}))
    environment = console(on_terminal=True).environment
    assert run(["kube", *words.split(), *file.words], environment) == 0
    shown = said(environment.stdout)
    assert "shop" in shown
    assert not set(INVISIBLE) & set(shown)
    if words.startswith("get -o"):
        assert (json.loads if "json" in words else yaml.safe_load)(shown)["items"][0]["data"] == texts
    elif "json" in words:
        assert json.loads(shown)[0]["name"] == f"a{INVISIBLE}"


# Every Python accepts the same certificates of etcd.


@pytest.mark.parametrize("trusted", ["root", "intermediate", "other"])
def test_an_authority_needs_no_key_usage_and_need_not_be_a_root(tmp_path, trusted):
    root = make(tmp_path, "root", authority=True)
    authority = root
    if trusted != "root":
        authority = make(tmp_path, trusted, issuer=root, authority=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*make(tmp_path, "etcd", "IP:127.0.0.1", issuer=root if trusted == "other" else authority))

    def serve():
        with suppress(OSError), context.wrap_socket(server.accept()[0], server_side=True) as connection:
            connection.recv(1)

    with socket.create_server(("127.0.0.1", 0)) as server:
        thread = Thread(target=serve, daemon=True)
        thread.start()
        outcome = pytest.raises(ssl.SSLCertVerificationError) if trusted == "other" else nullcontext()
        with closing(Etcd(f"https://127.0.0.1:{server.getsockname()[1]}", authority.cert, None, None)) as etcd, outcome:
            etcd._connection.connect()
        thread.join(LIMIT)
