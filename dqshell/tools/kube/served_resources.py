"""List the resources of one cluster, and show its objects as the API server would serve them.

The commands of `dqshell kube` read Kubernetes' table `kine` without an API server, so this module does two of its jobs.
It finds the resource that a word such as "deploy" names, among the built-in ones and those that the table's
CustomResourceDefinitions ("definitions") add. And it converts an object from its stored form to the served one:

    metadata.resourceVersion     is not stored; it is the id of the object's row
    a definition                 is stored as apiextensions.k8s.io/v1beta1, and served as v1
    a custom resource            is served in its preferred version, unless the conversion needs a webhook

The table has a row for each write to a key, such as /registry/pods/shop/web-1. All keys begin with ROOT, and a
resource's `path` follows it, here "pods". `split` takes a key apart, and returns None if it is not that of an object. A
`head` is the newest row of a key, without its value. The last functions hide the data of Secrets from the output.
"""

import re
from collections.abc import Iterator, Sequence
from copy import copy
from dataclasses import dataclass, replace
from functools import cached_property

from ...errors import InterfaceError, ProgrammingError
from ...shell_command import shell_command
from ...wording import did_you_mean, similar
from .kine import END, Kine, NewestRow
from .object_values import MAX_VALUE_BYTES, decode, dig, peek, records, too_large
from .protobuf import Object, Undecodable
from .resources import BUILT_IN, DEFINITIONS, INTERNAL, ROOT, ObjectKey, Resource, resource_at, split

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
class StoredObject:
    """An object in the table, in the form in which the API server would serve it."""

    key: ObjectKey
    head: NewestRow
    object: Object  # empty if the value cannot be decoded
    lacks: str = ""  # a sentence on the parts that our table of types does not know
    problem: Undecodable | None = None  # why the value cannot be decoded


class ObjectCatalog:
    """The resources and objects in one table `kine`. All methods raise Error."""

    def __init__(self, kine: Kine) -> None:
        self.kine = kine

    @cached_property
    def _custom(self) -> dict[str, Resource]:
        """The resources of all definitions, by path."""
        definitions = self.kine.with_values(self.kine.heads(DEFINITIONS.prefix))
        resources = (_resource_defined_by(peek(value)) for _, value in definitions)
        return {resource.path: resource for resource in resources if resource.plural}

    def _resources_with_keys(self) -> Iterator[Resource]:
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
        """The resource with this path: a built-in one, a custom one, or else one that is guessed from the path."""
        return BUILT_IN.get(path) or self._custom.get(path) or resource_at(path)

    def named(self, word: str) -> list[Resource]:
        """The resource with this name, or those of a category such as "all". As for kubectl, built-in ones win.

        If no known resource has the name, the resources that have keys are tried. Their keys tell only the plural.
        """
        if word.lower() == "events.events.k8s.io":  # both groups serve the same objects
            word = "events"
        if built_in := [resource for resource in BUILT_IN.values() if resource.is_called(word)]:
            return built_in[:1]
        known = [*BUILT_IN.values(), *self._custom.values()]
        if category := [resource for resource in known if word.lower() in resource.categories]:
            return category
        matches = [resource for resource in known if resource.is_called(word)]
        if not matches:  # its definition is deleted, or the resource is newer than our list
            known += self._resources_with_keys()
            as_plural = re.sub(r"(\.|$)", r"s\1", word, count=1)  # foo.example.com becomes foos.example.com
            matches = [resource for resource in known if resource.is_called(word) or resource.is_called(as_plural)]
        if len(matches) > 1:
            names = " or ".join(resource.name for resource in matches)
            raise InterfaceError(f"{word!r} is ambiguous", advice=f"Use {names}.")
        if not matches:
            advice = f"`{shell_command('dqshell', 'kube', 'top')}` lists the largest resources."
            near = similar(word.lower(), {resource.plural for resource in known}, most=2)
            raise ProgrammingError(f"there is no resource {word!r}", advice=did_you_mean(near) or advice)
        return matches

    def of_kind(self, version: str, kind: str) -> Resource | None:
        """Return the resource of an apiVersion and a kind."""
        wanted = version.rpartition("/")[0], kind
        for resource in BUILT_IN.values():
            if (resource.group, resource.kind) == wanted:
                return resource
        # Only now look at the custom resources: that reads and decodes every definition.
        for resource in self._custom.values():
            if (resource.group, resource.kind) == wanted:
                return resource
        return None

    def objects(self, resource: Resource | None = None, namespace: str | None = None) -> Iterator[StoredObject]:
        """Yield the objects of a resource, in one namespace or in all.

        Without a resource, yield those of all resources except the INTERNAL ones, which the API does not list.
        """
        prefix = resource.prefix if resource else ROOT
        if resource and not resource.is_namespaced:
            namespace = None
        elif resource and namespace:
            prefix += f"{namespace}/"

        def is_wanted(head: NewestRow) -> bool:
            key = split(head.name)
            if key is None or namespace not in (None, key.namespace):
                return False
            return resource is not None or key.path not in INTERNAL

        for head, value in self.kine.with_values(filter(is_wanted, self.kine.heads(prefix))):
            yield self._stored(head, value)

    def object(self, key: str) -> StoredObject | None:
        """The object with this key. None if the key is missing or deleted, or is not that of an object."""
        row = self.kine.living(key)
        if row is None or split(key) is None:
            return None
        size = len(row.value)
        head = NewestRow(key, row.id, deleted=False, lease=row.lease, size=size, rows=1, bytes=size)
        return self._stored(head, row.value)

    def _stored(self, head: NewestRow, value: bytes) -> StoredObject:
        key = split(head.name)
        assert key is not None
        try:
            if head.size > MAX_VALUE_BYTES:
                raise too_large(head.size)
            decoded = decode(value)
        except Undecodable as error:
            return StoredObject(key, head, {}, problem=error)
        obj = decoded.object
        obj["metadata"]["resourceVersion"] = str(head.id)  # it is not stored: the id of the row is the version
        _convert(obj, self.at(key.path))
        return StoredObject(key, head, obj, decoded.lacks)


def _resource_defined_by(definition: Object) -> Resource:
    """Return the custom resource that a CustomResourceDefinition describes."""
    spec = dig(definition, "spec", of=dict)
    group, names = dig(spec, "group", of=str), dig(spec, "names", of=dict)
    plural = dig(names, "plural", of=str)
    preferred_version = ""
    # Without a webhook, versions differ only in their name, so we can convert an object as the server does.
    if dig(spec, "conversion", "strategy") != "Webhook":
        served = [dig(version, "name", of=str) for version in records(spec, "versions") if version.get("served")]
        preferred_version = min(served, key=_preference, default="")
    return Resource(
        path=f"{group}/{plural}",
        plural=plural,
        kind=dig(names, "kind", of=str),
        group=group,
        is_namespaced=spec.get("scope") != "Cluster",
        aliases=(dig(names, "singular", of=str), *map(str, dig(names, "shortNames", of=list))),
        categories=tuple(map(str, dig(names, "categories", of=list))),
        version=preferred_version,
    )


def _preference(version: str) -> tuple[int, int, int, str]:
    """Return a sort key that orders versions as the API does, the preferred one first.

    An example of that order is v2, v1, v2beta1, v1alpha1. Names of any other form come last.
    """
    match = _VERSION.fullmatch(version)
    if not match:
        return 3, 0, 0, version
    major, stage, minor = match.groups()
    return (None, "beta", "alpha").index(stage), -int(major), -int(minor or 0), ""


def _convert(obj: Object, resource: Resource) -> None:
    """Turn the stored form of an object into the served one.

    `resource.version` is set only for a custom resource that can be converted to its preferred version here.
    """
    version, kind = obj["apiVersion"], obj["kind"]
    if resource.version:
        obj["apiVersion"] = f"{resource.group}/{resource.version}"
    elif version == "apiregistration.k8s.io/v1beta1":
        obj["apiVersion"] = "apiregistration.k8s.io/v1"
    elif version == "apiextensions.k8s.io/v1beta1":
        obj["apiVersion"] = "apiextensions.k8s.io/v1"
        _convert_definition(dig(obj, "spec", of=dict))
    elif (version, kind) == ("batch/v1", "Job") and (labels := dig(obj, "spec", "template", "metadata", "labels")):
        obj["metadata"].setdefault("labels", copy(labels))  # the API server adds this default on reading
    elif version == "v1" and kind in ("PersistentVolume", "PersistentVolumeClaim"):
        dig(obj, "status", of=dict).setdefault("phase", "Pending")  # the API server adds this default, too
    elif (version, kind) == ("apps/v1", "StatefulSet"):
        for claim in records(obj, "spec", "volumeClaimTemplates"):
            claim.update(apiVersion="v1", kind="PersistentVolumeClaim")


def _convert_definition(spec: Object) -> None:
    """Convert a definition's spec from v1beta1 to v1.

    v1beta1 has the fields that all versions share at the top, and v1 repeats them in each version.
    """
    versions = records(spec, "versions")
    only_version = spec.pop("version", None)
    if not versions:
        versions = spec["versions"] = [{"name": only_version, "served": True, "storage": True}]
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


def is_secret(obj: Object) -> bool:
    return (obj.get("apiVersion"), obj.get("kind")) == ("v1", "Secret")


def is_sensitive(path: Sequence[str | int]) -> bool:
    """Whether this field of a Secret holds its data. `kubectl apply` repeats the data in an annotation."""
    return path[0] in ("data", "stringData") or tuple(path[:3]) == ("metadata", "annotations", LAST_APPLIED)


HIDDEN = "(hidden)"  # not base64, so no server takes it for the data


def hide_secrets(obj: Object) -> bool:
    """Replace the data of a Secret. Returns whether there were any."""
    if not is_secret(obj):
        return False
    annotations = dig(obj, "metadata", "annotations", of=dict)
    places = [(data, name) for data in (dig(obj, "data", of=dict), dig(obj, "stringData", of=dict)) for name in data]
    if LAST_APPLIED in annotations:
        places.append((annotations, LAST_APPLIED))
    for holder, name in places:
        holder[name] = HIDDEN
    return bool(places)
