"""`kube top` names the outages that people report, each with its cure, and says what it has checked."""

import shlex
from random import Random
from typing import Any

import pytest

from dqshell.errors import Error
from dqshell.tools.kube import current_values, verdict
from dqshell.tools.kube.commands import top
from dqshell.tools.kube.object_values import decode
from dqshell.tools.kube.protobuf import encode_field
from dqshell.tools.kube.value_check import Soundness
from tests.facts import Facts
from tests.tools.kube.conftest import File, Kubernetes, Running
from tests.tools.kube.table import BEGUN, ENCRYPTED, encode, envelope, lease, managed, stamp, terminating, thing

SECRET = thing("Secret", "shop/db", data={"p": "aHVudGVyMg=="})


def _texts(table: Kubernetes) -> list[str]:
    return [f"{cause['finding']} {cause['advice']}" for cause in table.json("top")["verdict"]]


def _is_quiet(table: Kubernetes) -> bool:
    return _texts(table) == [Facts("No problems were found")]


def _ending(name: str, **messages: str) -> dict[str, Any]:
    """A namespace that has been Terminating since 500 s after BEGUN, with these conditions."""
    conditions = [{"type": type, "status": "True", "message": message} for type, message in messages.items()]
    conditions.append({"type": "NamespaceDeletionContentFailure", "status": "False", "message": "all is well"})
    return terminating(thing("Namespace", name, status={"phase": "Terminating", "conditions": conditions}))


def _put_api(table: Kubernetes, name: str, available: str) -> None:
    condition = {"type": "Available", "status": available, "lastTransitionTime": stamp(BEGUN)}
    service = thing("apiregistration.k8s.io/v1beta1/APIService", name, status={"conditions": [condition]})
    table.write(f"/registry/apiregistration.k8s.io/apiservices/{name}", encode(service))


def test_a_quiet_verdict_says_what_was_checked_and_what_was_not(file: File) -> None:
    file.put(lease(BEGUN), SECRET)
    file.write("/registry/configmaps/shop/a", ENCRYPTED)
    found = file.json("top")
    assert found["verdict"] == [{"finding": Facts("No problems were found", *found["checked"]), "advice": None}]
    assert "readability of 2 values" in found["checked"]
    assert found["unchecked"] == [Facts("needs a recent lease of the controller manager"), Facts("1 encrypted value")]
    assert file.kube("top").stdout.count("\nnot checked: ") == 2


def test_the_tables_come_before_the_values_are_read(file: File, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: object) -> None:
        raise Error("no values")

    monkeypatch.setattr(top, "check_values", fail)
    file.put(SECRET)
    assert "secrets shop/db" in file.kube("top", code=1).stdout


def test_a_namespace_that_waits_for_an_api(file: File) -> None:
    message = "1 failing: unable to retrieve the complete list of server APIs: metrics.k8s.io/v1beta1: stale"
    file.put(lease(BEGUN + 510), *[_ending(name, NamespaceDeletionDiscoveryFailure=message) for name in "ab"])
    _put_api(file, "v1.apps", "True")
    _put_api(file, "v1beta1.metrics.k8s.io", "False")
    [text] = _texts(file)
    assert text == Facts("v1beta1.metrics.k8s.io", "namespaces wait", "a and b")
    assert text.endswith(" kubectl delete apiservice v1beta1.metrics.k8s.io")
    _put_api(file, "v1beta1.metrics.k8s.io", "True")
    assert _texts(file)[0].endswith(" kubectl get apiservices")


def test_an_api_that_is_unavailable_for_long(file: File) -> None:
    _put_api(file, "v1.stats.example.com", "False")
    file.put(lease(BEGUN + 60))
    assert _is_quiet(file)
    file.put(lease(BEGUN + 900))
    assert _texts(file) == [Facts("kubectl delete apiservice v1.stats.example.com")]


def test_a_namespace_that_waits_for_a_finalizer_is_judged_as_of_the_last_lease(file: File) -> None:
    file.put(_ending("shop", NamespaceFinalizersRemaining="example.com/keep in 1 resource"), SECRET)
    file.put(lease(BEGUN + 530))
    assert _is_quiet(file)
    file.put(lease(BEGUN + 5000))
    [text] = _texts(file)
    assert text == Facts("shop", "example.com/keep")
    assert "all is well" not in text
    assert "db" in file.kube(*shlex.split(text.partition(" kube ")[2])).stdout


def test_finished_pods_are_counted_by_their_phase_alone(file: File, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(verdict, "_NOTABLE_FINISHED_PODS", 30)
    misleading = {"labels": {"Failed": "Succeeded"}}
    for number, phase in enumerate(["Running", "Succeeded", "Pending", "Failed", "Unknown"] * 14):
        padding = {"nodeName": "n" * (20 - len(phase))}  # so that all have the same length
        file.put(thing("Pod", f"shop/p{number:02}", misleading, spec=padding, status={"phase": phase}))
    file.put(thing("Pod", "shop/bare"))
    assert _is_quiet(file)
    file.put(*[thing("Pod", f"other/{name}", status={"phase": "Failed"}) for name in "abc"])
    assert _texts(file) == [Facts("31 pods have finished", "28 of them", "kubectl delete pods -n shop")]


def test_many_events_or_other_objects(file: File, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(verdict, "_NOTABLE_OBJECTS_PER_RESOURCE", 6)
    for number in range(6):
        assert _is_quiet(file)
        file.put(thing("Event", f"n{number}/e"), thing("ConfigMap", f"shop/m{number}"))
    assert _texts(file) == [Facts("6 events", "kubectl delete events --all -A"), Facts("6 configmaps")]


def test_clear_text_after_encryption_was_switched_on(live: Running, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(current_values, "_ROWS_PER_QUERY", 2)
    first, second = (f"/registry/secrets/shop/{name}" for name in "ab")
    for name in (first, second, first):
        live.write(name, encode(SECRET))
    assert _is_quiet(live)
    live.write(first, ENCRYPTED)
    assert _texts(live) == [Facts("clear text", "shop/a", "shop/b", "kubectl annotate secrets")]
    live.write(second, ENCRYPTED)
    live.compact()
    assert _texts(live) == [Facts("shop/a", "shop/b", "kubectl annotate secrets")]
    live.write(first, ENCRYPTED)
    live.write(second, None)
    [text] = _texts(live)
    assert text == Facts("shop/a", "shop/b", "Compaction removes", "backups")
    assert "kubectl" not in text
    live.compact()
    assert _is_quiet(live)


def test_a_few_free_megabytes_are_no_reason_to_vacuum(file: File) -> None:
    file.run("CREATE TABLE gone AS SELECT zeroblob(12000000)", ())
    file.run("DROP TABLE gone", ())
    assert _is_quiet(file)


def test_the_advice_on_compaction_has_the_option_that_every_k8s_dqlite_knows(file: File) -> None:
    file.run("UPDATE sqlite_sequence SET seq = 50000", ())
    file.put(SECRET)
    [text] = _texts(file)
    assert text == Facts("--debug")
    assert "--log-level" not in text


@pytest.mark.parametrize("odd", ['{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"é"}}', None])
def test_values_that_are_no_blobs_do_not_shift_their_neighbours(live: Running, odd: str | None) -> None:
    live.write("/registry/configmaps/shop/odd", odd)  # type: ignore[arg-type]
    live.put(SECRET)
    undecodable = [one["key"] for one in live.json("top")["undecodable"]]
    assert undecodable == ([] if odd else ["/registry/configmaps/shop/odd"])


def test_damage_is_found_in_a_value_that_has_the_shape_of_sound_ones() -> None:
    random = Random(55)
    container = {"name": "web", "resources": {"limits": {"cpu": "1"}}, "ports": [{"containerPort": 8080}]}
    pod = thing("Pod", "shop/a", {"managedFields": [managed("kubelet", BEGUN)]}, spec={"containers": [container]})
    far = encode_field(1, encode_field(8, encode_field(1, 250_000_000_000)))  # nearly the last possible time
    for sound in (encode(pod), envelope("v1", "Pod", far)):
        soundness = Soundness()
        assert all(soundness.is_sound(sound) for _ in range(100))
        assert soundness._fits_a_shape(sound)
        passed = 0
        for at in [*range(len(sound))] * 8:
            value = sound[:at] + bytes([sound[at] ^ 1 << random.randrange(8)]) + sound[at + 1 :]
            if soundness.is_sound(value):
                assert decode(value).lacks == ""
                passed += 1
        assert 0 < passed < len(sound) * 8
