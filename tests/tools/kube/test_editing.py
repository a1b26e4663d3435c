"""An edit changes one field of a stored value, and keeps every other byte that it can."""

from __future__ import annotations

import json

import pytest

from dqshell.tools.kube.protobuf import encode_field
from dqshell.tools.kube.writing.declared import POLICY, ObjectState
from dqshell.tools.kube.writing.editing import FINALIZERS, with_field, with_field_of, without_deletion
from tests.tools.kube.memory import as_json
from tests.tools.kube.shop import CATS, DATA, DISK, FREE, TOM, WEB, config, labelled, volume, with_metadata, with_spec
from tests.tools.kube.table import encode, key_of, terminating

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
