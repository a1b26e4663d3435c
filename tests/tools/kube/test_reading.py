"""`kube get`, `history`, `top` and `export`, on a cluster and on files."""

import json
import re
import stat
import time
from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml

from dqshell.cluster.status.cluster_view import View
from dqshell.driver import Session
from dqshell.tools.kube import kine
from dqshell.tools.kube.commands.object_history import _old_and_new
from dqshell.tools.kube.kine_findings import health_findings
from dqshell.tools.kube.object_changes import FieldDifference
from dqshell.tools.kube.protobuf import encode_field
from tests.cli.program import Running as Program
from tests.cli.program import command, surroundings, within
from tests.conftest import STEADY_LATENCY_MS, ClusterFactory
from tests.data_directory.build import flip
from tests.facts import Facts
from tests.screen import Screen
from tests.tools.kube.conftest import File, Running
from tests.tools.kube.table import (
    BEGUN,
    ENCRYPTED,
    OLD_PAIR,
    encode,
    key_of,
    lease,
    managed,
    owned_by,
    terminating,
    thing,
)

APPLIED = {"annotations": {"kubectl.kubernetes.io/last-applied-configuration": '{"stringData":{"p":"hunter2"}}'}}
SECRET = thing("Secret", "shop/db", APPLIED, data={"p": "aHVudGVyMg=="})
NAMES = {"plural": "widgets", "kind": "Widget", "shortNames": ["wd"]}
DEFINITION = thing(
    "apiextensions.k8s.io/v1beta1/CustomResourceDefinition",
    "widgets.example.com",
    spec={"group": "example.com", "scope": "Namespaced", "names": NAMES, "version": "v1"},
)


def _map(name: str, manager: str = "", when: float = BEGUN, **data: str) -> dict:
    return thing("ConfigMap", name, {"managedFields": [managed(manager, when)]} if manager else {}, data=data)


def test_get_shows_the_newest_row_of_each_living_key(live: Running) -> None:
    live.put(_map("shop/a", x="1"), _map("shop/gone"), _map("shop-2/a"), _map("default/b"))
    revision = live.put(_map("shop/a", "kubectl", x="2"))
    live.delete(_map("shop/gone"))
    live.write("gap-9", None)
    expected = thing("ConfigMap", "shop/a", {"resourceVersion": str(revision)}, data={"x": "2"})
    assert live.json("get", "cm", "a", "-n", "shop") == expected
    assert live.json("get", "ConfigMaps.v1.", "-n", "shop")["items"] == [expected]
    assert yaml.safe_load(live.kube("get", "-n", "shop", "-o", "yaml").stdout)["items"] == [expected]
    assert live.kube("get", "cm", "-o", "name").stdout == "configmap/b\n"
    assert len(live.json("get")["items"]) == len(json.loads(live.kube("get", "cm", "-A", "-f", "json").stdout)) == 3
    assert "managedFields" in live.json("get", "cm/a", "-n", "shop", "--show-managed-fields")["metadata"]
    assert "undelete" in live.kube("get", "cm", "gone", "-n", "shop", code=1).stderr
    assert "configmaps" in live.kube("get", "confgmaps", code=1).stderr


def test_no_key_is_lost_between_two_queries(file: File, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(kine, "_ROWS_PER_QUERY", 3)
    monkeypatch.setattr(kine, "_FETCHED_ROWS", 2)
    for version in range(11):
        file.put(*[_map(f"shop/m{number:02}", v=str(version)) for number in range(20) if version <= number * 7 % 11])
    found = {one["metadata"]["name"]: int(one["data"]["v"]) for one in file.json("get")["items"]}
    assert found == {f"m{number:02}": number * 7 % 11 for number in range(20)}
    [(rows, size)] = file.run("SELECT count(*), total(length(value)) + total(length(old_value)) FROM kine", ())
    top = file.json("top")
    assert (top["objects"], top["rows"], top["bytes"]) == (20, rows, size)
    assert [one["revision"] for one in file.json("history")] == list(range(3, rows + 1))


def test_custom_resources_go_by_the_names_in_their_definition(file: File) -> None:
    widget = thing("example.com/v1/Widget", "shop/big")
    file.put(DEFINITION, widget)
    for name in ("wd", "Widget", "widgets.example.com", "widgets.v1.example.com"):
        assert file.kube("get", name, "-n", "shop", "-o", "name").stdout == "widget.example.com/big\n"
    file.delete(DEFINITION)
    assert file.json("get", "widget", "big", "-n", "shop")["kind"] == "Widget"


def test_the_data_of_secrets_show_only_on_request(file: File) -> None:
    file.put(thing("Secret", "shop/db"), SECRET)
    for words in (["get", "-o", "yaml"], ["history"], ["history", "-o", "json"], ["history", "-f", "csv"]):
        hidden, shown = (file.kube(*words, *more).stdout for more in ([], ["--show-secrets"]))
        for secret in ("hunter2", "aHVudGVyMg"):
            assert secret in shown
            assert secret not in hidden


def test_what_cannot_be_read_is_named_and_the_rest_is_shown(file: File, tmp_path: Path) -> None:
    file.write("/registry/secrets/shop/cut", encode(SECRET)[:100])
    file.write("/registry/secrets/shop/locked", ENCRYPTED)
    file.write("/registry/secrets/shop/new", encode(thing("Secret", "shop/new"), encode_field(77, b"x")))
    done = file.kube("get", "secrets", "-A", "-o", "json", "-q", code=1)
    assert [one.get("encrypted") for one in json.loads(done.stdout)["items"]] == ["aescbc, key1", None]
    assert "shop/cut cannot be decoded" in done.stderr
    alone = file.kube("get", "secret", "cut", "-n", "shop", "-o", "json", "-q", code=1)
    assert (alone.stdout, alone.stderr) == ("", Facts("shop/cut cannot be decoded"))
    assert "field number 77 of Secret" in done.stderr
    top = file.json("top")
    assert [one["key"] for one in top["undecodable"]] == ["/registry/secrets/shop/cut"]
    assert top["encrypted"] == top["partly_unknown"] == {"secrets": 1}
    assert "dqshell kube delete secrets cut -n shop\n" in file.kube("top").stdout
    assert file.kube("export", str(tmp_path / "out"), code=1).stderr.count("warning: secrets shop/") == 3


def test_history_has_fields_programs_and_the_times_of_leases(file: File) -> None:
    file.put(lease(BEGUN), _map("shop/a", "helm", x="1", y="1"), lease(BEGUN + 10))
    file.put(_map("shop/a", "kubectl-edit", BEGUN + 12, x="2"), lease(BEGUN + 20))
    file.delete(_map("shop/a"))
    file.put(lease(BEGUN + 30))
    found = file.json("history")
    assert [(one["change"], one["by"]) for one in found] == [
        ("created", "helm"),
        ("changed", "kubectl-edit"),
        ("deleted", None),
    ]
    assert (found[1]["before"], found[1]["after"]) == ({"data.x": "1", "data.y": "1"}, {"data.x": "2", "data.y": None})
    assert [one["time"][17:19] for one in found] == [f"{(BEGUN + at) % 60:02}" for at in (0, 12, 25)]
    assert file.json("history", "cm", "a", "-n", "shop", "--last", "2") == found[1:]
    assert file.json("history", "--since", f"@{BEGUN + 11}") == found[1:]
    assert {one["by"] for one in file.json("history", "leases", "-A")} == {"node-1"}
    assert len(file.json("history", "--all")) == 7


def test_top_finds_the_busy_key_and_its_writer(file: File) -> None:
    file.put(lease(BEGUN), _map("big/blob", v="x" * 500_000))
    file.put(*[_map("shop/hot", "operator", BEGUN + number // 60, v=str(number)) for number in range(599)])
    file.put(lease(BEGUN + 10))
    top = file.json("top")
    assert (top["keys_by_rows"][0]["rows"], top["keys_by_bytes"][0]["key"]) == (599, "/registry/configmaps/big/blob")
    assert top["writers"][0] == {"name": "operator", "writes": 599}
    assert top["writes_per_second"] == 60.1
    assert "operator makes 100%" in top["verdict"][0]["finding"]
    advised = top["verdict"][1]["advice"].partition("dqshell kube ")[2].split()
    assert file.kube(*advised).stdout.count("changed configmaps shop/hot by operator") == 10
    assert "writer,operator" in file.kube("top", "-f", "csv").stdout


@pytest.mark.parametrize(
    ("lag", "minutes", "is_behind"),
    [
        (31_647, None, True),
        (31_647, 4, True),
        (15_000, 4, False),
        (2_000, 60, True),
        (2_000, None, False),
        (500, 600, False),
    ],
)
def test_a_compaction_that_has_fallen_behind(live: Running, lag: int, minutes: int | None, is_behind: bool) -> None:
    live.compact()
    if minutes:
        live.put(lease(BEGUN))
    live.run("UPDATE sqlite_sequence SET seq = ?", (lag - 200,))
    if minutes:
        live.put(lease(BEGUN + minutes * 60))
    live.run("UPDATE sqlite_sequence SET seq = ?", (lag + 1,))
    live.put(_map("shop/a"))
    connection = SimpleNamespace(query=live.session.run)
    problems = health_findings(connection, View([])).problems
    assert [f"{lag:,} revisions behind" in problem.text for problem in problems] == [True] * is_behind
    live.compact()
    assert health_findings(connection, View([])).problems == []


@pytest.mark.slow
def test_watching_reports_new_writes(live: Running) -> None:
    with Program("kube", "top", "--watch", "0.1", *live.words) as program:
        assert json.loads(program.stdout.readline())["revision"] == 2
        live.put(lease(time.time()))
        look = next(one for one in map(json.loads, program.stdout) if one["revision"] == 3)
    assert look["writers"] == {"node-1": 1}
    assert look["writes_per_second"] > 0


def test_export_is_private_and_leaves_out_what_the_cluster_makes(file: File, tmp_path: Path) -> None:
    owner = thing("apps/v1/Deployment", "shop/web", status={"replicas": 1})
    file.put(owner, thing("apps/v1/ReplicaSet", "shop/web-1", owned_by(owner)), SECRET, lease(BEGUN))
    file.put(terminating(_map("shop/going")), thing("Secret", "shop/owned", owned_by(owner)))
    out = tmp_path / "out"
    file.kube("export", str(out))
    assert {stat.S_IMODE(one.stat().st_mode) for one in (out, *out.iterdir())} == {0o700, 0o600}
    found = [one for path in sorted(out.iterdir()) for one in yaml.safe_load_all(path.read_text())]
    assert [one["metadata"] for one in found] == [
        {"name": name, "namespace": "shop"} for name in ("db", "owned", "web")
    ]
    assert found[0]["data"] == SECRET["data"]
    assert "status" not in found[2]
    file.kube("export", str(out), code=7)


def test_a_key_cannot_lead_the_export_out_of_its_directory(file: File, tmp_path: Path) -> None:
    file.write("/registry/../../x/a", encode(_map("a")))
    file.kube("export", str(tmp_path / "out" / "in"))
    assert [one.parent.name for one in (tmp_path / "out").rglob("*.yaml")] == ["in"]


def test_mistakes_get_a_message(live: Running, file: File, free_port: int) -> None:
    live.run("ALTER TABLE kine DROP COLUMN old_value", ())
    assert "no table kine" in live.kube("get", code=1).first
    assert "--at needs" in live.kube("get", "--at", "5", code=2).first
    assert "--at needs" in file.kube("get", "--at", "5", code=2).first
    assert "no table kine" in within("kube", "get", *live.servers, "--database", "without-kine").first
    assert "cannot reach etcd" in file.kube("export", "--etcd", f"http://127.0.0.1:{free_port}", code=3).first
    for words in (
        ["export"],
        ["export", "--etcd", "ftp://etcd.invalid"],
        ["get", "pod", "a", "-A"],
        ["top", "--watch"],
    ):
        file.kube(*words, code=2)
    assert within("kube", "gett", *live.servers).code == 2


def test_a_database_called_kube_takes_sql_after_the_word_sql(live: Running) -> None:
    assert within(*live.servers, "sql", "kube", "SELECT 7").stdout == "7\n"


@pytest.mark.slow
def test_the_screen_shows_the_writers_and_outlives_the_cluster(fresh_cluster: ClusterFactory, tmp_path: Path) -> None:
    node = fresh_cluster(1, STEADY_LATENCY_MS)
    with Session(node.addresses, "k8s", create=True) as session:
        live = Running(session)
        words = command("kube", "top", "--watch", "0.1", "--wait", "0.1", *live.servers)
        with Screen(words, surroundings(TERM="xterm"), tmp_path, columns=80) as screen:

            def expect(text: str) -> None:
                screen.wait_for(lambda: any(text in line for line in screen.lines), text)

            expect("revision 2;")
            live.put(lease(time.time()))
            expect("leases kube-node-lease/node-1")
            node.kill(1)
            expect("no leader")
            node.start(1)
            expect("revision 3;")


def test_a_time_after_the_damaged_end_of_a_log_is_refused(fresh_cluster: ClusterFactory, live: Running) -> None:
    node, begun = fresh_cluster(1, STEADY_LATENCY_MS), int(time.time()) - 30
    with Session(node.addresses, live.session.database, create=True) as session:
        table = Running(session, OLD_PAIR)
        table.put(lease(begun), _map("shop/a", v="early"), lease(begun + 5))
        table.put(_map("shop/a", v="overwritten"))
        table.put(lease(begun + 10), _map("shop/a", v="late"), lease(begun + 20))
    node.stop(1)
    [segment] = [one for one in Path(node.directory).rglob("0*-0*") if b"overwritten" in one.read_bytes()]
    flip(segment, segment.read_bytes().index(b"overwritten"))
    source = "--database", live.session.database, "--directory", node.directory
    words = "kube", "get", "cm", "a", "-n", "shop", "-o", "json", *source, "--at"
    before, after, newest = within(*words, f"@{begun + 5}"), within(*words, f"@{begun + 20}"), within(*words[:-1])
    assert (before.code, "damaged" in before.stderr) == (0, False)
    assert (after.code, after.stdout, after.stderr) == (2, "", Facts("the log is damaged"))
    assert (newest.code, json.loads(newest.stdout)["data"]) == (1, {"v": "early"})
    for writes in ["restore", node.directory], ["undelete", "cm", "a", "--directory", node.directory]:
        assert live.kube(*writes, "--yes", code=1).stderr == Facts("nothing was changed", "damaged")


def test_a_time_is_certain_only_if_no_object_has_changed_between_two_leases(fresh_cluster: ClusterFactory) -> None:
    node, begun = fresh_cluster(1, STEADY_LATENCY_MS), int(time.time()) - 60
    with Session(node.addresses, "k8s", create=True) as session:
        live = Running(session, OLD_PAIR)
        live.put(_map("shop/a", v="1"), lease(begun), lease(begun + 10), _map("shop/a", v="2"), lease(begun + 20))
    words = "kube", "get", "cm", "a", "-n", "shop", "-o", "json", "-q", "--directory", node.directory, "--at"
    for seconds, value in (5, "1"), (10, "1"), (25, "2"):
        done = within(*words, f"@{begun + seconds}")
        assert (done.code, done.stderr, json.loads(done.stdout)["data"]) == (0, "", {"v": value})
    for seconds in 11, 19:
        done = within(*words, f"@{begun + seconds}")
        assert (done.code, done.stdout, done.stderr) == (7, "", Facts("uncertain"))
    [entry] = re.findall(r"--at (\d+)", done.stderr)
    assert json.loads(within(*words, entry).stdout)["data"] == {"v": "1"}


# `kube get` and `kube history` show objects as kubectl would, and say what they cannot show.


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
