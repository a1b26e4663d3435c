"""Decoding: what is whole comes out as it was, and everything else gets a clear error."""

from __future__ import annotations

import json
from contextlib import suppress
from random import Random
from typing import Any

import pytest
import yaml
from hypothesis import given
from hypothesis import strategies as st

from dqshell.tools.kube import printing, values
from dqshell.tools.kube.changes import differences, writer
from dqshell.tools.kube.protobuf import Undecodable, encode_field
from dqshell.tools.kube.soundness import Soundness
from dqshell.tools.kube.values import Encrypted, decode, label
from dqshell.tools.kube.writing.editing import without_deletion
from tests.tools.kube.table import BEGUN, ENCRYPTED, encode, envelope, managed, terminating, thing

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
    assert decode(encode(found)) == values.DecodedObject(found, "")


def test_cbor() -> None:
    assert decode(CBOR).object == {"apiVersion": "v", "kind": "W", "metadata": {}, "spec": [-1, 0.5, True, None, 256]}


def test_unknown_fields_and_kinds_are_reported_each_time() -> None:
    reader = values.ValueDecoder()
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
