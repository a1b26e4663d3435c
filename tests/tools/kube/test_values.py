"""Stored values: what is whole is decoded as it was, everything else gets a clear error, and an edit keeps the rest."""

import json
from contextlib import suppress
from random import Random
from typing import Any

import pytest
import yaml
from hypothesis import given
from hypothesis import strategies as st

from dqshell.tools.kube import object_values, printing
from dqshell.tools.kube.object_changes import differences, writer
from dqshell.tools.kube.object_values import Encrypted, decode, label
from dqshell.tools.kube.protobuf import Undecodable, encode_field
from dqshell.tools.kube.value_check import Soundness
from dqshell.tools.kube.writing.declared import POLICY, ObjectState
from dqshell.tools.kube.writing.editing import FINALIZERS, with_field, with_field_of, without_deletion
from tests.tools.kube.memory import as_json
from tests.tools.kube.shop import (
    CATS,
    DATA,
    DISK,
    FREE,
    SHOP,
    TOM,
    WEB,
    config,
    labelled,
    volume,
    with_metadata,
    with_spec,
)
from tests.tools.kube.table import BEGUN, ENCRYPTED, encode, envelope, key_of, managed, terminating, thing

CONTAINER = {"name": "web", "image": "web:1", "ports": [{"containerPort": 80}], "resources": {"limits": {"cpu": "1"}}}
POD = thing(
    "Pod",
    "shop/web-1",
    {"labels": {"a": "", "é": "日本"}, "managedFields": [managed("kubectl", BEGUN)]},
    spec={"containers": [CONTAINER], "priority": -10, "automountServiceAccountToken": False},
    status={},
)
WIDGET = thing("example.com/v1/Widget", "shop/big", spec={"size": 2**53 + 1, "ratio": 0.5})
CBOR = (
    b"\xd9\xd9\xf7\xa4\x44kind\x41W\x44spec\x85\x20\xf9\x38\x00\xf5\xf6\x19\x01\x00\x48metadata\xa0\x4aapiVersion\x41v"
)
HEAD = b'{"apiVersion":"v","kind":"W","metadata":{},"spec":'


@pytest.mark.parametrize("found", [POD, WIDGET])
def test_an_object_comes_out_as_it_was(found: dict[str, Any]) -> None:
    assert decode(encode(found)) == object_values.DecodedObject(found, "")


def test_cbor() -> None:
    assert decode(CBOR).object == {"apiVersion": "v", "kind": "W", "metadata": {}, "spec": [-1, 0.5, True, None, 256]}


def test_unknown_fields_and_kinds_are_reported_each_time() -> None:
    reader = object_values.ValueDecoder()
    for _ in range(2):
        assert "field number 99 of Pod" in reader.decode(encode(POD, encode_field(99, b"new"))).lacks
    found = decode(envelope("new.k8s.io/v1", "Thing", encode_field(1, encode_field(1, b"a")) + encode_field(2, b"")))
    assert found.object["metadata"] == {"name": "a"}
    assert "does not know the kind Thing of new.k8s.io/v1" in found.lacks


@pytest.mark.parametrize("value", [encode(POD)[:-4], encode(WIDGET), CBOR], ids=["protobuf", "json", "cbor"])
def test_a_value_that_is_cut_anywhere_is_refused(value: bytes) -> None:
    decode(value)
    soundness = Soundness()
    assert soundness.is_sound(value) == value.startswith(b"k8s")
    for end in range(len(value)):
        assert not soundness.is_sound(value[:end])
        with pytest.raises(Undecodable):
            decode(value[:end])


@pytest.mark.parametrize(
    ("value", "why"),
    [
        (HEAD + b"[" * 200 + b"]" * 200 + b"}", "nested"),
        (HEAD + b"[" * 200_000, "nested|malformed"),
        (HEAD + b"NaN}", "malformed"),
        (HEAD + b"1e999}", "malformed"),
        (b"\xd9\xd9\xf7" + b"\x81" * 100_000, "nested"),
        (b"\xd9\xd9\xf7\x9b" + b"\xff" * 8, "truncated"),
        (b"k8s\0" + bytes(9_000_000), "limit is 8.0 MB"),
        (envelope("v1", "Pod", encode_field(2, encode_field(2, b"") * 300_000)), "more than 200,000 parts"),
        (envelope("v1", "Pod", encode_field(1, 7)), "wrong type"),
        (envelope("v1", "Pod", encode_field(1, encode_field(8, encode_field(1, 2**62)))), "impossible time"),
        (b'{"health":"true"}', "lacks apiVersion"),
    ],
    ids=range(11),
)
def test_what_is_beyond_the_limits_is_refused(value: bytes, why: str) -> None:
    with pytest.raises(Undecodable, match=why):
        decode(value)


def test_any_damage_is_an_error_of_ours_or_an_object_that_can_be_shown() -> None:
    random = Random(45)
    sound = [encode(POD), encode(terminating(WIDGET)), CBOR, HEAD + b'"\\ud800"}']
    soundness, decoded, checked = Soundness(), 0, 0
    for _ in range(4000):
        value = bytearray(random.choice(sound))
        for _ in range(random.randint(0, 3)):
            at = random.randrange(len(value))
            value[at : at + random.choice([0, 1, 1, 1, 4])] = random.randbytes(random.choice([0, 1, 1, 1, 4]))
        label(bytes(value))
        if soundness.is_sound(bytes(value)):
            assert decode(bytes(value)).lacks == ""
            checked += 1
        with suppress(Undecodable):
            found = decode(bytes(value)).object
            assert json.loads(printing.as_json(found).encode()) == found
            writer(POD, found)
            without_deletion(bytes(value))
            decoded += 1
    assert 300 < checked < decoded < 3000


def test_labels() -> None:
    assert label(encode(POD)) == f"<Pod shop/web-1, {len(encode(POD))} bytes>"
    assert label(ENCRYPTED) == "<encrypted (aescbc, key1), 71 bytes>"
    assert label(encode(POD)[:50]) == "<undecodable: the stored value is truncated, 50 bytes>"
    assert label(b"\1\2") is None
    with pytest.raises(Encrypted):
        decode(ENCRYPTED)


_TEXTS = st.text("01e._:-+xny \n\t#'\"\x85\x1b\u2028é😀", max_size=6) | st.text("ab \n", min_size=90, max_size=120)
_JSON = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False, allow_infinity=False) | _TEXTS,
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(_TEXTS, inner, max_size=3),
    max_leaves=8,
)


@given(st.lists(st.dictionaries(_TEXTS, _JSON, max_size=3), max_size=3))
def test_lists_read_back_as_they_were(objects: list[dict[str, Any]]) -> None:
    assert yaml.safe_load("".join(printing.list_as_yaml(objects)))["items"] == objects
    assert json.loads("".join(printing.list_as_json(objects)))["items"] == objects


@given(_JSON, _JSON)
def test_no_difference_goes_unnoticed(old: Any, new: Any) -> None:
    is_same = json.dumps(old, sort_keys=True) == json.dumps(new, sort_keys=True)
    assert is_same == (not list(differences({"a": old}, {"a": new})))


@pytest.mark.parametrize(("old", "new"), [(1, True), ({"b": None}, {}), ({}, {"b": None}), ([{"name": "a"}], [{}])])
def test_differences_that_python_would_not_see(old: Any, new: Any) -> None:
    assert list(differences({"a": old}, {"a": new}))


# An edit changes one field of a stored value, and keeps every other byte that it can.


LABELS, UNKNOWN_FIELD = ("metadata", "labels"), encode_field(99, b"x")
A = config("a", text="é")

in_both_forms = pytest.mark.parametrize("stored", [encode, as_json])


@in_both_forms
@pytest.mark.parametrize(
    ("obj", "path", "content", "result"),
    [
        (DISK, POLICY, "Retain", volume(DATA, "Retain")),
        (FREE, POLICY, "Retain", with_spec(FREE, persistentVolumeReclaimPolicy="Retain")),
        (WEB, ("metadata", "generation"), 7, with_metadata(WEB, generation=7)),
        (A, FINALIZERS, ["z", "a"], with_metadata(A, finalizers=["z", "a"])),
        (with_metadata(A, finalizers=["z"]), FINALIZERS, [], A),
        (labelled(A), LABELS, None, A),
        (A, LABELS, None, A),
        (A, ("immutable",), True, A | {"immutable": True}),
    ],
)
def test_an_edited_value_is_as_the_api_server_would_store_it(stored, obj, path, content, result):
    assert with_field(stored(obj), path, content) == stored(result)


@in_both_forms
@pytest.mark.parametrize(("obj", "other"), [(A, labelled(A)), (labelled(A), A)])
def test_a_field_is_taken_from_another_value_also_if_that_lacks_it(stored, obj, other):
    assert with_field_of(stored(obj), LABELS, stored(other | {"data": {}})) == stored(other)


def test_an_unknown_field_stays():
    assert with_field(encode(DISK, UNKNOWN_FIELD), POLICY, "Retain") == encode(volume(DATA, "Retain"), UNKNOWN_FIELD)


@pytest.mark.parametrize("value", [encode(FREE), json.dumps(FREE, indent=1).encode()], ids=["protobuf", "JSON"])
def test_to_remove_a_field_that_is_not_there_changes_nothing(value):
    assert with_field(value, POLICY, None) == value


def test_a_field_that_the_type_lacks_is_not_written():
    assert with_field(encode(A), POLICY, "Retain") == encode(A)


@pytest.mark.parametrize(("obj", "status"), [(CATS, {}), (TOM, {"conditions": [{"type": "Terminating"}]})])
def test_only_a_definition_loses_the_condition_terminating(obj, status):
    during = terminating(obj) | {"status": {"conditions": [{"type": "Terminating"}]}}
    assert without_deletion(as_json(during)) == as_json(obj | {"status": status})


def test_the_same_object_in_json_and_in_protobuf_is_no_difference():
    assert ObjectState(key_of(A), as_json(A)).fingerprint() == ObjectState(key_of(A), encode(A)).fingerprint()


@pytest.mark.parametrize("as_value", [encode, lambda obj: json.dumps(obj).encode()], ids=["as stored", "JSON"])
@pytest.mark.parametrize(
    ("obj", "during"),
    [
        (A, with_metadata(A, finalizers=["foregroundDeletion", "orphan"], deletionGracePeriodSeconds=30)),
        (with_metadata(A, finalizers=["own"]), with_metadata(A, finalizers=["orphan", "own"])),
        (SHOP, SHOP | {"spec": {}, "status": {"phase": "Terminating", "conditions": [{"type": "x"}]}}),
        (
            CATS | {"status": {"conditions": [{"type": "Established"}]}},
            with_metadata(CATS, finalizers=["customresourcecleanup.apiextensions.k8s.io"])
            | {"status": {"conditions": [{"type": "Established"}, {"type": "Terminating"}]}},
        ),
    ],
)
def test_a_cancelled_deletion_leaves_no_trace(obj, during, as_value):
    assert decode(without_deletion(as_value(terminating(during)))).object == decode(as_value(obj)).object


@pytest.mark.parametrize(
    ("value", "other"),
    [
        (encode(A), json.dumps(labelled(A)).encode()),
        (encode(TOM), encode(labelled(TOM) | {"apiVersion": "example.com/v2"})),
        (encode(A), encode(labelled(WEB))),
    ],
)
def test_no_field_is_taken_from_a_value_of_another_form(value, other):
    assert with_field_of(value, ("metadata", "labels"), other) == value
