"""Write objects as YAML or JSON, the way kubectl does."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator
from textwrap import indent
from typing import Any

import yaml

from .protobuf import Object

# Texts that some reader of YAML takes for something else. Go's reader knows more of them than PyYAML.
_AMBIGUOUS = re.compile(
    r"|~|<<|=|null|y|n|yes|no|on|off|true|false|[-+]?\.(inf|nan)|[-+]?0[box][0-9a-f_]+"
    r"|[-+]?(\.[\d_]+|\d[\d_]*(:[0-5]?\d)*(\.[\d_]*)?)(e[-+]?[\d_]+)?|\d{4}-\d\d?-\d\d?([t ]\s*\d.*)?",
    re.IGNORECASE | re.ASCII,
)
_NEEDS_ESCAPES = re.compile("[\x85\u2028\u2029]")  # line breaks of YAML 1.1, which only quotes keep as they are
_ESCAPED = re.compile("[<>&\x7f-\x9f\u2028\u2029]")  # as Go does, and characters that control terminals


class _Dumper(getattr(yaml, "CSafeDumper", yaml.SafeDumper)):  # type: ignore[misc]
    """Writes YAML without anchors, and quotes texts as kubectl does. It uses libyaml if PyYAML was built with it."""

    def ignore_aliases(self, _data: object) -> bool:
        return True

    def text(self, text: str) -> Any:
        style = None
        if _AMBIGUOUS.fullmatch(text) or _NEEDS_ESCAPES.search(text):
            style = '"'
        elif "\n" in text:
            style = "|"
        return self.represent_scalar("tag:yaml.org,2002:str", text, style)


_Dumper.add_representer(str, _Dumper.text)


def as_yaml(value: object) -> str:
    text: str = yaml.dump(value, Dumper=_Dumper, allow_unicode=True, default_flow_style=False)
    if text.endswith("\n...\n"):  # YAML's end of a document, which would also end the list that this is a part of
        return text.removesuffix("...\n")
    return text


def as_json(value: object) -> str:
    text = json.dumps(value, indent=4, sort_keys=True, ensure_ascii=False)
    return _ESCAPED.sub(lambda match: f"\\u{ord(match[0]):04x}", text) + "\n"


def list_as_yaml(objects: Iterable[Object]) -> Iterator[str]:
    """Yield a Kubernetes List in pieces, so that the objects need not all be in memory."""
    is_empty = True
    for obj in objects:
        if is_empty:
            yield "apiVersion: v1\nitems:\n"
        is_empty = False
        yield as_yaml([obj])
    if is_empty:
        yield "apiVersion: v1\nitems: []\n"
    yield 'kind: List\nmetadata:\n  resourceVersion: ""\n'


def list_as_json(objects: Iterable[Object]) -> Iterator[str]:
    """Yield a Kubernetes List in pieces, so that the objects need not all be in memory."""
    empty = as_json({"apiVersion": "v1", "items": [], "kind": "List", "metadata": {"resourceVersion": ""}})
    head, tail = empty.split("[]")
    before, end = f"{head}[\n", empty  # as long as there is no item
    for obj in objects:
        yield before + indent(as_json(obj).rstrip(), " " * 8)
        before, end = ",\n", f"\n    ]{tail}"
    yield end
