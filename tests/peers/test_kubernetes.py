"""`dqshell kube` with the values of a real API server. kubectl is the referee."""

import json
import re
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
import yaml

from dqshell.driver import Session
from dqshell.tools.kube.object_changes import differences
from dqshell.tools.kube.object_values import PROTOBUF, stand_in
from dqshell.tools.kube.resources import BUILT_IN, split
from tests.cli.program import Finished, within
from tests.conftest import STEADY_LATENCY_MS, running_sandbox
from tests.facts import Facts
from tests.peers.kubernetes import Kubectl, apiserver, etcd, etcd_keys, etcd_put
from tests.tools.kube.conftest import File, file  # noqa: F401
from tests.tools.kube.table import INSERT, NEW_INDEX, SCHEMA, thing

pytestmark = [pytest.mark.peers, pytest.mark.slow]

OBJECTS = list(yaml.safe_load_all((Path(__file__).parent / "objects.yaml").read_text()))


@dataclass
class Old:
    """A Kubernetes on etcd, what it serves, and a dqlite node with the same keys."""

    kubectl: Kubectl
    keys: dict[str, tuple[int, bytes, int]]
    served: dict[str, Any]
    address: str
    store: str

    def kube(self, *words: str) -> Finished:
        done = within("-s", self.address, "kube", *words)
        assert done.code == 0, done
        return done


def _by_name(objects: list[Any]) -> dict[str, Any]:
    return {f"{one['kind']} {one['metadata'].get('namespace')}/{one['metadata']['name']}": one for one in objects}


def _served(kubectl: Kubectl) -> dict[str, Any]:
    resources = set(kubectl("api-resources", "--verbs=watch", "-o", "name").split()) - {"events.events.k8s.io"}
    return _by_name(
        json.loads(kubectl("get", ",".join(resources), "-A", "-o", "json", "--show-managed-fields"))["items"]
    )


def _apply(kubectl: Kubectl, objects: list[Any]) -> None:
    kubectl("apply", "-f", "-", input="\n".join(map(json.dumps, objects)))


@pytest.fixture(scope="module")
def old(tmp_path_factory: pytest.TempPathFactory, launcher: list[str]) -> Iterator[Old]:
    home = tmp_path_factory.mktemp("kubernetes")
    with ExitStack() as stack:
        store = stack.enter_context(etcd(home / "etcd"))
        kubectl = stack.enter_context(apiserver(home / "api", store))
        _apply(kubectl, OBJECTS[:-1])
        kubectl("wait", "--for=condition=Established", "crd", "--all")
        _apply(kubectl, OBJECTS[-1:])
        keys, served = etcd_keys(store), _served(kubectl)
        node = stack.enter_context(running_sandbox(1, STEADY_LATENCY_MS, launcher))
        with Session(node.addresses, "k8s", create=True) as session:
            for sql in (SCHEMA, *NEW_INDEX, "BEGIN"):
                session.run(sql)
            for key, (revision, value, lease) in keys.items():
                session.run(INSERT, (revision, key, 1, 0, 0, 0, 3600 if lease else 0, value, None))
            session.run("COMMIT")
        yield Old(kubectl, keys, served, node.addresses[0], store)


@pytest.mark.parametrize("form", ["json", "yaml"])
def test_get_shows_every_object_as_kubectl_does(old: Old, form: str) -> None:
    done = old.kube("get", "-o", form, "--show-managed-fields", "--show-secrets")
    ours = _by_name((json.loads if form == "json" else yaml.safe_load)(done.stdout)["items"])
    assert done.stderr == ""
    assert len({one["kind"] for one in ours.values()}) >= 42
    revisions = {one["metadata"]["resourceVersion"] for one in ours.values()}
    # The server goes on writing a few objects of its own.
    compared = {name: one for name, one in old.served.items() if one["metadata"]["resourceVersion"] in revisions}
    assert {name: list(differences(one, ours[name])) for name, one in compared.items() if one != ours[name]} == {}
    assert len(compared) >= len(old.served) - 10 > 200
    assert compared.keys() >= _by_name(OBJECTS).keys()


@pytest.mark.parametrize(
    "words", ["deploy web -o yaml", "pod/web-1 -o json", "cm -o json", "all -o name", "wd -o name"]
)
def test_the_text_is_that_of_kubectl(old: Old, words: str) -> None:
    ours, theirs = (
        old.kube("get", "-n", "shop", *words.split()).stdout,
        old.kubectl("get", "-n", "shop", *words.split()),
    )
    assert ours.replace("\\u0085", "\x85") == theirs


def test_kubectl_reads_our_yaml_as_the_same_values(old: Old) -> None:
    ours = old.kube("get", "cm", "settings", "-n", "shop", "-o", "yaml").stdout
    read = json.loads(old.kubectl("create", "--dry-run=client", "-o", "json", "-f", "-", input=ours))
    assert read["data"] == _by_name(OBJECTS)["ConfigMap shop/settings"]["data"]


@pytest.mark.parametrize("form", ["json", "yaml"])
def test_kubectl_reads_escaped_characters_as_they_were(old: Old, file: File, form: str) -> None:  # noqa: F811
    hidden = "\u202e\u2066\u200b\u200d\ufeff\xad\x9b\u2028\U000e0041"
    data = {f"{ord(char)}-{len(text)}": text for char in hidden for text in (char, f"\\{char} a\n" * 40)}
    file.put(thing("ConfigMap", "shop/hidden", data=data))
    ours = file.kube("get", "cm", "hidden", "-n", "shop", "-o", form).stdout
    assert ours.isascii()
    assert json.loads(old.kubectl("create", "--dry-run=client", "-o", "json", "-f", "-", input=ours))["data"] == data


def test_the_names_of_resources_are_those_of_the_server(old: Old) -> None:
    ours = {one.full_name: one for one in BUILT_IN.values()}
    for line in old.kubectl("api-resources", "--verbs=watch", "--no-headers").splitlines():
        plural, *short, version, is_namespaced, kind = line.split()
        group = version.rpartition("/")[0]
        if group not in ("example.com", "events.k8s.io"):
            resource = ours[f"{plural}.{group}".rstrip(".")]
            assert (resource.kind, resource.is_namespaced) == (kind, is_namespaced == "true")
            assert [",".join(resource.aliases)] == (short or [""])


def test_the_server_decodes_what_a_tombstone_has_in_place_of_a_damaged_value(old: Old) -> None:
    samples = {
        key._replace(namespace="elsewhere", name="cut"): value
        for name, (_, value, _) in old.keys.items()
        if (key := split(name)) and key.namespace and value.startswith(PROTOBUF)
    }
    for key, value in samples.items():
        etcd_put(old.store, key.resource.key(key.namespace, key.name), stand_in(key, value[:80]))
    names = [f"{key.resource.full_name}/cut" for key in samples]
    assert len(old.kubectl("get", "-n", "elsewhere", "-o", "name", *names).split()) == len(samples) > 20


def test_a_new_cluster_takes_the_export_by_the_printed_steps(old: Old, tmp_path: Path) -> None:
    steps = old.kube("export", str(tmp_path / "out")).stdout.splitlines()[1:]
    with etcd(tmp_path / "etcd") as store, apiserver(tmp_path / "api", store) as kubectl:
        for step in steps:
            kubectl(*step.split()[2:])
        new = _served(kubectl)
    for name in _by_name(OBJECTS):
        if name.split()[0] in ("Node", "CSINode", "Lease", "Event"):
            assert name not in new
            continue
        was, now = (dict(served[name], metadata=None, status=None) for served in (old.served, new))
        if name.split()[0] in ("Job", "Service"):  # they have a new uid in their selector, or a new address
            was, now = (one["spec"].get("ports") or one["spec"].get("template", {}).get("spec") for one in (was, now))
        assert now == was, name
    assert new["Service shop/fixed"]["spec"]["clusterIP"] == "192.0.2.138"


def test_a_new_cluster_takes_the_export_of_one_namespace(old: Old, tmp_path: Path) -> None:
    done = old.kube("export", str(tmp_path / "out"), "-n", "shop")
    assert Facts("warning", "validatingwebhookconfigurations check") in done.stderr.splitlines()
    with etcd(tmp_path / "etcd") as store, apiserver(tmp_path / "api", store) as kubectl:
        for step in done.stdout.splitlines()[1:]:
            kubectl(*step.split()[2:])
        # The server refuses the widget without its definition, and the pod without its priority class.
        assert len(kubectl("get", "-n", "shop", "widget/big", "pod/web-1", "-o", "name").split()) == 2


def test_etcd_takes_a_large_value_once_it_has_the_advised_limit(
    file: File,  # noqa: F811
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    # etcd itself refuses the second one, and gRPC the third.
    values = {"/registry/a": bytes(1_500_000), "/registry/b": bytes(1_700_000), "/registry/c": bytes(3 * 2**20 - 50)}
    for key, value in values.items():
        file.write(key, value)
    with etcd(tmp_path / "small") as store:
        done = file.kube("export", "--etcd", store, code=1)
        assert (re.findall(r"/registry/\w", done.stderr), etcd_keys(store)) == (["/registry/c", "/registry/b"], {})
    [limit] = re.findall(r"--max-request-bytes=(\d+)", done.stderr)
    monkeypatch.setenv("ETCD_MAX_REQUEST_BYTES", limit)
    with etcd(tmp_path / "large") as store:
        file.kube("export", "--etcd", store)
        assert {key: value for key, (_, value, _) in etcd_keys(store).items()} == values


def test_etcd_gets_every_key_with_its_lifetime(old: Old, tmp_path: Path) -> None:
    with etcd(tmp_path / "etcd") as store:
        assert f"has {len(old.keys)} keys" in old.kube("export", "--etcd", store).stdout
        copied = etcd_keys(store)
        again = within("-s", old.address, "kube", "export", "--etcd", store)
        assert (again.code, etcd_keys(store)) == (7, copied)
    was, now = ({key: (value, bool(lease)) for key, (_, value, lease) in keys.items()} for keys in (old.keys, copied))
    assert now == was
    assert any(has_lease for _, has_lease in now.values())
