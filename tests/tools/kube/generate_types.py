"""Make dqshell/tools/kube/types.json.gz, the field numbers and JSON names of Kubernetes' types, from its programs.

    python -m tests.tools.kube.generate_types KUBECTL...

Name the kubectl or kube-apiserver of several releases, the oldest first; later ones win. They must be Linux programs
for a 64-bit little-endian machine, built with Go 1.19 or newer. They are read, not run: Go stores each struct's fields
and tags in the program. dqshell/tools/kube/protobuf.py describes the table.
"""

import gzip
import json
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from struct import iter_unpack, pack, pack_into, unpack_from

TABLE = Path(__file__).parents[3] / "dqshell/tools/kube/types.json.gz"
CREDIT = "Derived from the API types of Kubernetes. Copyright The Kubernetes Authors, Apache License 2.0."

# Go's kinds of types (internal/abi/type.go), and offsets in the description of a type.
MAP, POINTER, SLICE, STRUCT, BYTE = 21, 22, 23, 25, 8
SCALARS = {1: "bool", 2: "int", 5: "int", 6: "int", 10: "uint", 11: "uint", 14: "double", 24: "string"}
FLAGS, KIND, NAME, ELEMENT, FIELDS, PACKAGE, SIZE = 20, 23, 40, 48, 56, 80, 96
HAS_NAME = 1
LOADED, NO_BITS, RELOCATIONS = 2, 8, 4  # of ELF's sections


class Program:
    """The memory of a Go program, as it would be loaded."""

    def __init__(self, path: str) -> None:
        file = Path(path).read_bytes()
        [start] = unpack_from("<Q", file, 40)
        size, count = unpack_from("<2H", file, 58)
        sections = [unpack_from("<IIQQQQ", file, start + size * number) for number in range(count)]
        loaded = [one for one in sections if one[2] & LOADED and one[1] != NO_BITS]
        self.memory = memory = bytearray(max(address + size for *_, address, _, size in loaded))
        for *_, address, at, size in loaded:
            memory[address : address + size] = file[at : at + size]
        for _, kind, _, _, at, size in loaded:
            if kind == RELOCATIONS:
                for place, info, addend in iter_unpack("<QQq", file[at : at + size]):
                    if not info >> 32 and place < len(memory):  # it needs no symbol
                        pack_into("<q", memory, place, addend)
        self.kinds = list(self._kinds())
        # Types name themselves by an offset from one base address.
        metadata = next(type for name, _, type in self.fields(self.kinds[0]) if name == "ObjectMeta")
        self.base = memory.index(b"\x0e*v1.ObjectMeta") - 1 - unpack_from("<i", memory, metadata + NAME)[0]

    def _kinds(self) -> Iterator[int]:
        """Yield the structs that have metadata: from the field's name to the field, and from there to its struct."""
        for name in re.finditer(rb'(?s).\x0aObjectMeta.json:"metadata', self.memory):
            for field in re.finditer(re.escape(pack("<Q", name.start())), self.memory):
                for first in range(field.start(), field.start() - 4 * 24, -24):
                    if self.word(first - SIZE + FIELDS) == first:
                        yield first - SIZE

    def word(self, at: int) -> int:
        return unpack_from("<Q", self.memory, at)[0]

    def kind(self, type: int) -> int:
        return self.memory[type + KIND] & 31

    def texts(self, at: int) -> list[str]:
        """A name and its tag, each after its length."""
        found, has_tag, at = [], self.memory[at] & 2, at + 1
        for _ in range(2 if has_tag else 1):
            size = shift = 0
            while shift == 0 or self.memory[at - 1] & 128:
                size, shift, at = size | (self.memory[at] & 127) << shift, shift + 7, at + 1
            found.append(self.memory[at : at + size].decode())
            at += size
        return [*found, ""][:2]

    def text(self, offset_at: int) -> str:
        return self.texts(self.base + unpack_from("<i", self.memory, offset_at)[0])[0]

    def package(self, struct: int) -> str:
        return self.text(struct + PACKAGE) if self.memory[struct + FLAGS] & HAS_NAME else ""

    def fields(self, struct: int) -> list[tuple[str, dict[str, str], int]]:
        """The name, the tags and the type of each field."""
        first, count = self.word(struct + FIELDS), self.word(struct + FIELDS + 8)
        found = []
        for at in range(first, first + 24 * count, 24):
            name, tag = self.texts(self.word(at))
            found.append((name, dict(re.findall(r'(\w+):"([^"]*)"', tag)), self.word(at + 8)))
        return found


def describe(program: Program, type: int, table: dict[str, dict[str, list[str]]]) -> str:
    """The name of a type in the table. Adds the structs that it consists of."""
    kind, element = program.kind(type), program.word(type + ELEMENT)
    if kind == POINTER:
        return "*" + describe(program, element, table)
    if kind == SLICE:
        return "bytes" if program.kind(element) == BYTE else "[]" + describe(program, element, table)
    if kind == MAP:
        return "{}" + describe(program, program.word(type + ELEMENT + 8), table)
    if kind != STRUCT:
        return SCALARS[kind]
    name = ".".join([*program.package(type).split("/")[-2:], program.text(type + NAME).rpartition(".")[2]])
    if name not in table:
        table[name] = fields = {}
        for own, tags, field in program.fields(type):
            if "protobuf" in tags and tags["protobuf"] != "-":
                json_name, *options = tags.get("json", own).split(",")
                omit = next((one for one in ("omitzero", "omitempty") if one in options), "")
                fields[tags["protobuf"].split(",")[1]] = [json_name, describe(program, field, table), omit]
    return name


def types_of(path: str) -> dict[str, dict[str, list[str]]]:
    """All kinds that have metadata, and their parts."""
    program = Program(path)
    table: dict[str, dict[str, list[str]]] = {}
    for type in program.kinds:
        if program.package(type).startswith("k8s.io/api/"):
            describe(program, type, table)
    return table


def main(paths: list[str]) -> None:
    merged: dict[str, dict[str, list[str]]] = {}
    for path in paths:
        for name, fields in types_of(path).items():
            dropped = {number: [*field[:2], "omitzero"] for number, field in merged.get(name, {}).items()}
            merged[name] = dropped | fields  # a field that later releases lack is shown only if it has content
    text = json.dumps({"credit": CREDIT, "types": merged}, sort_keys=True, separators=(",", ":"))
    TABLE.write_bytes(gzip.compress(text.encode(), mtime=0))
    print(f"{len(merged)} types, {TABLE.stat().st_size} bytes")


if __name__ == "__main__":
    main(sys.argv[1:] or sys.exit(__doc__))
