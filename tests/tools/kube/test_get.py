"""`kube get` and `kube history` show objects as kubectl would, and say what they cannot show."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from dqshell.commands.kube.history import _old_and_new
from dqshell.tools.kube.changes import FieldDifference
from tests.cli.program import within
from tests.facts import Facts
from tests.tools.kube.conftest import File
from tests.tools.kube.table import ENCRYPTED, encode, key_of, terminating, thing

TWO = {"containers": [{"name": "web"}, {"name": "log"}]}
CRASHING = [{"name": "web", "ready": True}, {"name": "log", "state": {"waiting": {"reason": "CrashLoopBackOff"}}}]


def definition(group: str, **spec: object) -> dict:
    names = {"plural": "widgets", "kind": "Widget"}
    spec = {"group": group, "scope": "Namespaced", "names": names, **spec}
    return thing("apiextensions.k8s.io/v1beta1/CustomResourceDefinition", f"widgets.{group}", spec=spec)


def test_the_status_of_each_kind_is_shown(file: File) -> None:
    statuses = {
        "CrashLoopBackOff, 1/2 ready": thing(
            "Pod", "n/a", spec=TWO, status={"phase": "Running", "containerStatuses": CRASHING}
        ),
        "Evicted, 0/2 ready": thing("Pod", "n/b", spec=TWO, status={"phase": "Failed", "reason": "Evicted"}),
        "Terminating, waits for guard": terminating(thing("Pod", "n/c", {"finalizers": ["guard"]})),
        "1/3 ready": thing("apps/v1/Deployment", "n/d", spec={"replicas": 3}, status={"readyReplicas": 1}),
        "0/2 ready": thing("apps/v1/DaemonSet", "n/e", status={"desiredNumberScheduled": 2}),
        "1/4 complete": thing("batch/v1/Job", "n/f", spec={"completions": 4}, status={"succeeded": 1}),
        "@daily, suspended": thing("batch/v1/CronJob", "n/g", spec={"schedule": "@daily", "suspend": True}),
        "ClusterIP None": thing("Service", "n/h", spec={"type": "ClusterIP", "clusterIP": "None"}),
        "NotReady": thing("Node", "i", status={"conditions": [{"type": "Ready", "status": "False"}]}),
    }
    file.put(*statuses.values())
    file.write("/registry/secrets/n/j", ENCRYPTED)
    rows = json.loads(file.kube("get", "-A", "-f", "json").stdout)
    expected = {one["metadata"]["name"]: status for status, one in statuses.items()}
    assert {row["name"]: row["status"] for row in rows} == {**expected, "j": "encrypted"}


def test_a_stored_definition_is_shown_in_the_form_of_v1(file: File) -> None:
    column = {"name": "Size", "type": "integer"}
    file.put(
        definition(
            "example.com",
            version="v2",
            subresources={"status": {}},
            additionalPrinterColumns=[{**column, "JSONPath": ".spec.size"}],
            preserveUnknownFields=False,
            conversion={"strategy": "Webhook", "webhookClientConfig": {"url": "u"}, "conversionReviewVersions": ["v1"]},
        )
    )
    shown = file.json("get", "crd", "widgets.example.com")
    assert shown["apiVersion"] == "apiextensions.k8s.io/v1"
    assert shown["spec"].keys() == {"group", "scope", "names", "versions", "conversion"}
    [version] = shown["spec"]["versions"]
    assert (version["name"], version["subresources"]) == ("v2", {"status": {}})
    assert version["additionalPrinterColumns"] == [{**column, "jsonPath": ".spec.size"}]
    webhook = {"clientConfig": {"url": "u"}, "conversionReviewVersions": ["v1"]}
    assert shown["spec"]["conversion"] == {"strategy": "Webhook", "webhook": webhook}


@pytest.mark.parametrize(
    ("served", "preferred"), [("v2beta1 v2 v10 x", "v10"), ("x v3alpha1 v2beta1 v2beta2", "v2beta2")]
)
def test_an_object_whose_version_is_no_longer_served_gets_the_preferred_one(file: File, served, preferred) -> None:
    versions = [
        {"name": "v1", "served": False, "storage": True},
        *({"name": name, "served": True} for name in served.split()),
    ]
    file.put(definition("example.com", versions=versions), thing("example.com/v1/Widget", "n/w"))
    assert file.json("get", "widget", "w", "-n", "n")["apiVersion"] == f"example.com/{preferred}"


def test_a_name_of_two_resources_is_ambiguous(file: File) -> None:
    file.put(definition("example.com", version="v1"), definition("example.org", version="v1"))
    assert file.kube("get", "widgets", code=2).stderr == Facts("widgets.example.com", "widgets.example.org")


def test_an_empty_list_names_the_namespace_only_if_it_was_searched(file: File) -> None:
    assert file.kube("get", "pods", "-n", "shop").stderr == Facts("no objects found in the namespace shop")
    assert "shop" not in file.kube("get", "nodes", "-n", "shop").stderr
    done = file.kube("history", "pods", "-n", "shop", "-o", "yaml")
    assert (done.stdout, done.stderr) == ("[]\n", Facts("no changes found in the namespace shop"))


def test_history_says_what_it_cannot_read_and_what_compaction_has_removed(file: File) -> None:
    revision = file.put(thing("ConfigMap", "n/a"))
    file.compact()
    file.write("/registry/secrets/n/b", ENCRYPTED)
    done = file.kube("history", "-A")
    assert done.stdout == Facts("created secrets n/b", "cannot be read")
    assert done.stderr == Facts("compaction", f"revision {revision}")


def test_long_values_are_shortened_around_the_place_where_they_differ() -> None:
    _, old, new = _old_and_new(FieldDifference(("data",), "a" * 99 + "OLD" + "z" * 99, "a" * 99 + "NEW"), 80)
    assert ("aOLDz" in old, "aNEW" in new, max(len(old), len(new)) < 80) == (True, True, True)


def test_an_unpacked_backup_of_dbctl_has_objects_but_no_history(tmp_path: Path) -> None:
    stored = thing("ConfigMap", "n/a", data={"x": "1"})
    (tmp_path / "0.key").write_text(key_of(stored))
    (tmp_path / "0.data").write_bytes(encode(stored))
    shown = within("kube", "get", "cm", "a", "-n", "n", "-o", "json", "--directory", str(tmp_path))
    assert json.loads(shown.stdout) == stored
    refused = within("kube", "history", "--directory", str(tmp_path))
    assert (refused.code, refused.first) == (2, Facts("has no history"))
