"""Write Kubernetes' objects as YAML or JSON, the way kubectl does, for the output and the exports of `dqshell kube`.

kubectl must read back the same values, and PyYAML's defaults do not ensure that. For example, PyYAML writes the texts
"n" and "1e3" without quotes, and Go's reader takes them for false and a number.
"""

import json
import re
from collections.abc import Iterable, Iterator
from textwrap import indent
from typing import Any

import yaml

from ...render.value_text import INVISIBLE, json_escape, unicode_escape
from .protobuf import Object

# Texts that some reader of YAML takes for something else. Go's reader knows more of them than PyYAML.
_AMBIGUOUS = re.compile(
    r"|~|<<|=|null|y|n|yes|no|on|off|true|false|[-+]?\.(inf|nan)|[-+]?0[box][0-9a-f_]+"
    r"|[-+]?(\.[\d_]+|\d[\d_]*(:[0-5]?\d)*(\.[\d_]*)?)(e[-+]?[\d_]+)?|\d{4}-\d\d?-\d\d?([t ]\s*\d.*)?",
    re.IGNORECASE | re.ASCII,
)
# Unlike kubectl, we escape invisible characters. We do so in files, too, because files end up on terminals. An escape
# changes no value, so even the soft hyphen and the joiners get one.
_HIDDEN = f"{INVISIBLE}\xad\u200c\u200d"
_NEEDS_ESCAPES = re.compile(f"[{_HIDDEN}]")
_ESCAPED_IN_JSON = re.compile(f"[<>&{_HIDDEN}]")  # the first three as Go does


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
    # The dumper leaves some invisible characters unescaped, but always inside double quotes, where an escape is valid.
    if not text.isascii():
        text = _NEEDS_ESCAPES.sub(lambda match: unicode_escape(match[0]), text)
    if text.endswith("\n...\n"):  # YAML's end of a document, which would also end the list that this is a part of
        return text.removesuffix("...\n")
    return text


def as_json(value: object) -> str:
    text = json.dumps(value, indent=4, sort_keys=True, ensure_ascii=False)
    return _ESCAPED_IN_JSON.sub(lambda match: json_escape(match[0]), text) + "\n"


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
    before, end = f"{head}[\n", empty  # what precedes the next item, and what follows the last one
    for obj in objects:
        yield before + indent(as_json(obj).rstrip(), " " * 8)
        before, end = ",\n", f"\n    ]{tail}"
    yield end
