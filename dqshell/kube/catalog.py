"""Know the resources of one cluster, and show its objects as the API server would serve them."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from copy import copy
from dataclasses import dataclass, replace
from difflib import get_close_matches
from functools import cached_property

from ..errors import InterfaceError, ProgrammingError
from .kine import END, Kine, NewestRow
from .protobuf import Object, Undecodable
from .resources import BUILT_IN, DEFINITIONS, INTERNAL, ROOT, ObjectKey, Resource, resource_at, split
from .values import LARGEST, decode, dig, peek, records, too_large

LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"

_VERSION = re.compile(r"v(\d{1,9})(?:(alpha|beta)(\d{1,9}))?")

# The fields at the top of a definition in v1beta1, and their names in each of its versions in v1.
_SHARED_BY_VERSIONS = {
    "validation": "schema",
    "subresources": "subresources",
    "additionalPrinterColumns": "additionalPrinterColumns",
    "selectableFields": "selectableFields",
}


@dataclass(frozen=True)
class Stored:
    """An object in the table. If it cannot be read, `object` is empty, and `problem` says why. `lacks`: see Decoded."""

    key: ObjectKey
    head: NewestRow
    object: Object
    lacks: str = ""
    problem: Undecodable | None = None


class ObjectCatalog:
    """The resources and objects in one table `kine`. All methods raise Error."""

    def __init__(self, kine: Kine) -> None:
        self.kine = kine

    @cached_property
    def _custom(self) -> dict[str, Resource]:
        """The resources of all definitions, by path."""
        found = (_defined(peek(value)) for _, value in self.kine.with_values(self.kine.heads(DEFINITIONS.prefix)))
        return {one.path: one for one in found if one.plural}

    def _present(self) -> Iterator[Resource]:
        """Yield the resources that have keys. It takes one query for each."""
        least = ROOT
        while name := self.kine.first_key(least, ROOT + END):
            key = split(name)
            if key:
                yield replace(key.resource, is_namespaced=bool(key.namespace))
                least = key.resource.prefix + END  # behind all keys of this resource
            else:
                least = name + "\x01"  # just behind this key

    def at(self, path: str) -> Resource:
        return BUILT_IN.get(path) or self._custom.get(path) or resource_at(path)

    def named(self, word: str) -> list[Resource]:
        """The resource with this name, or those of a category such as "all". As for kubectl, built-in ones win."""
        if word.lower() == "events.events.k8s.io":  # both groups serve the same objects
            word = "events"
        if found := [one for one in BUILT_IN.values() if one.is_called(word)]:
            return found[:1]
        known = [*BUILT_IN.values(), *self._custom.values()]
        if category := [one for one in known if word.lower() in one.categories]:
            return category
        found = [one for one in known if one.is_called(word)]
        if not found:  # its definition is deleted, or the resource is newer than our list
            known += self._present()
            as_plural = re.sub(r"(\.|$)", r"s\1", word, count=1)  # keys tell only the plural
            found = [one for one in known if one.is_called(word) or one.is_called(as_plural)]
        if len(found) > 1:
            raise InterfaceError(f"{word!r} is ambiguous", advice=f"Use {' or '.join(one.name for one in found)}.")
        if not found:
            near = get_close_matches(word.lower(), {one.plural for one in known}, 2)
            advice = f"Did you mean {' or '.join(near)}?" if near else "`dqshell kube top` lists the largest ones."
            raise ProgrammingError(f"there is no resource {word!r}", advice=advice)
        return found

    def of_kind(self, version: str, kind: str) -> Resource | None:
        """The resource of an apiVersion and a kind."""
        wanted = version.rpartition("/")[0], kind
        found = next((one for one in BUILT_IN.values() if (one.group, one.kind) == wanted), None)
        return found or next((one for one in self._custom.values() if (one.group, one.kind) == wanted), None)

    def objects(self, resource: Resource | None = None, namespace: str | None = None) -> Iterator[Stored]:
        """Yield the objects of a resource, or of all that the API lists; in one namespace, or everywhere."""
        prefix = resource.prefix if resource else ROOT
        if resource and not resource.is_namespaced:
            namespace = None
        elif resource and namespace:
            prefix += f"{namespace}/"

        def is_wanted(head: NewestRow) -> bool:
            key = split(head.name)
            return key is not None and namespace in (None, key.namespace) and bool(resource or key.path not in INTERNAL)

        for head, value in self.kine.with_values(filter(is_wanted, self.kine.heads(prefix))):
            yield self._stored(head, value)

    def object(self, key: str) -> Stored | None:
        row = self.kine.living(key)
        if row is None or split(key) is None:
            return None
        size = len(row.value)
        return self._stored(NewestRow(key, row.id, False, row.lease, size, 1, size), row.value)

    def _stored(self, head: NewestRow, value: bytes) -> Stored:
        key = split(head.name)
        assert key is not None
        try:
            if head.size > LARGEST:
                raise too_large(head.size)
            decoded = decode(value)
        except Undecodable as error:
            return Stored(key, head, {}, problem=error)
        found = decoded.object
        found["metadata"]["resourceVersion"] = str(head.id)
        _convert(found, self.at(key.path))
        return Stored(key, head, found, decoded.lacks)


def _defined(definition: Object) -> Resource:
    spec = dig(definition, "spec", of=dict)
    group, names = dig(spec, "group", of=str), dig(spec, "names", of=dict)
    plural = dig(names, "plural", of=str)
    served = [dig(one, "name", of=str) for one in records(spec, "versions") if one.get("served")]
    is_renamed = dig(spec, "conversion", "strategy") != "Webhook"
    return Resource(
        f"{group}/{plural}",
        plural,
        dig(names, "kind", of=str),
        group,
        spec.get("scope") != "Cluster",
        (dig(names, "singular", of=str), *map(str, dig(names, "shortNames", of=list))),
        tuple(map(str, dig(names, "categories", of=list))),
        min(served, key=_preference, default="") if is_renamed else "",
    )


def _preference(version: str) -> tuple[int, int, int, str]:
    """Sorts versions as the API does, the preferred one first: v2, v1, v2beta1, v1alpha1, others."""
    found = _VERSION.fullmatch(version)
    if not found:
        return 3, 0, 0, version
    return (None, "beta", "alpha").index(found[2]), -int(found[1]), -int(found[3] or 0), ""


def _convert(found: Object, resource: Resource) -> None:
    """Turn the stored form of an object into the served one."""
    version, kind = found["apiVersion"], found["kind"]
    if resource.version:
        found["apiVersion"] = f"{resource.group}/{resource.version}"
    elif version == "apiregistration.k8s.io/v1beta1":
        found["apiVersion"] = "apiregistration.k8s.io/v1"
    elif version == "apiextensions.k8s.io/v1beta1":
        found["apiVersion"] = "apiextensions.k8s.io/v1"
        _convert_definition(dig(found, "spec", of=dict))
    elif (version, kind) == ("batch/v1", "Job") and (labels := dig(found, "spec", "template", "metadata", "labels")):
        found["metadata"].setdefault("labels", copy(labels))  # a default that applies only after the Job was stored
    elif version == "v1" and kind in ("PersistentVolume", "PersistentVolumeClaim"):
        dig(found, "status", of=dict).setdefault("phase", "Pending")  # the same
    elif (version, kind) == ("apps/v1", "StatefulSet"):
        for claim in records(found, "spec", "volumeClaimTemplates"):
            claim.update(apiVersion="v1", kind="PersistentVolumeClaim")


def _convert_definition(spec: Object) -> None:
    """Definitions are stored as v1beta1, which has at the top what all versions share."""
    versions = records(spec, "versions")
    only = spec.pop("version", None)
    if not versions:
        versions = spec["versions"] = [{"name": only, "served": True, "storage": True}]
    for old, new in _SHARED_BY_VERSIONS.items():
        if (value := spec.pop(old, None)) is not None:
            for version in versions:
                version[new] = value
    for version in versions:
        for column in records(version, "additionalPrinterColumns"):
            if "JSONPath" in column:
                column["jsonPath"] = column.pop("JSONPath")
    if not spec.get("preserveUnknownFields"):
        spec.pop("preserveUnknownFields", None)
    _convert_webhook(dig(spec, "conversion", of=dict))


def _convert_webhook(conversion: Object) -> None:
    """In v1, the settings of a definition's conversion webhook are together in one field."""
    for old, new in (("webhookClientConfig", "clientConfig"), ("conversionReviewVersions", "conversionReviewVersions")):
        if old in conversion:
            conversion["webhook"] = {**dig(conversion, "webhook", of=dict), new: conversion.pop(old)}


def is_secret(found: Object) -> bool:
    return (found.get("apiVersion"), found.get("kind")) == ("v1", "Secret")


def is_sensitive(path: Sequence[str | int]) -> bool:
    """Whether this place in a Secret has its data. `kubectl apply` repeats them in an annotation."""
    return path[0] in ("data", "stringData") or tuple(path[:3]) == ("metadata", "annotations", LAST_APPLIED)


HIDDEN = "(hidden)"  # not base64, so no server takes it for the data


def hide_secrets(found: Object) -> bool:
    """Replace the data of a Secret. Returns whether there were any."""
    if not is_secret(found):
        return False
    annotations = dig(found, "metadata", "annotations", of=dict)
    places = [
        (data, name) for data in (dig(found, "data", of=dict), dig(found, "stringData", of=dict)) for name in data
    ]
    if LAST_APPLIED in annotations:
        places.append((annotations, LAST_APPLIED))
    for holder, name in places:
        holder[name] = HIDDEN
    return bool(places)
