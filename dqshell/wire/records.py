"""Encode and decode records, such as messages, whose fields are declared by the annotations of a class.

messages.py declares each request and response as a subclass of `Record`, so that none needs an encoder or a decoder of
its own. With the fields `id: U64` and `address: Text`, `Server(1, "10.0.0.1:9001").encode_fields()` returns the id in 8
little-endian bytes, and then the address with a NUL, padded to a multiple of 8 bytes. `decode_fields` is the inverse.

The type of each field is looked up in _KINDS when the class is defined.
"""

from collections.abc import Callable, Sequence
from typing import Any, ClassVar, Self, dataclass_transform, get_args, get_origin

from ..errors.classes import LocalProtocolError, RemoteProtocolError
from .values import Params, decode_blob, decode_params, decode_text, encode_blob, encode_params, encode_text

# Raises LocalProtocolError for a value that the protocol cannot express.
type Encoder = Callable[[Any], bytes]
# Takes a body, an offset in it, and the end. Returns the value there, and the offset after it. Raises
# RemoteProtocolError.
type Decoder = Callable[[bytes, int, int], tuple[Any, int]]

# The types of fields. Each has its own encoding.
type U32 = int
type U64 = int
type I64 = int
type Text = str
type Blob = bytes
type Rest = bytes  # the rest of the message


def _integer(size: int, signed: bool = False) -> tuple[Encoder, Decoder]:
    def encode(value: int) -> bytes:
        try:
            return value.to_bytes(size, "little", signed=signed)
        except OverflowError:
            raise LocalProtocolError(f"{value} does not fit into {size * 8} bits") from None

    def decode(body: bytes, offset: int, end: int) -> tuple[int, int]:
        behind = offset + size
        if behind > end:
            raise RemoteProtocolError("it ends too early")
        return int.from_bytes(body[offset:behind], "little", signed=signed), behind

    return encode, decode


_encode_count, _decode_count = _integer(8)


def _list_of(encode_item: Encoder, decode_item: Decoder) -> tuple[Encoder, Decoder]:
    """A u64 count, followed by the items."""

    def encode(items: Sequence[Any]) -> bytes:
        return b"".join((_encode_count(len(items)), *map(encode_item, items)))

    def decode(body: bytes, offset: int, end: int) -> tuple[list[Any], int]:
        count, offset = _decode_count(body, offset, end)
        items = []
        for _ in range(count):  # a wrong count reaches the end of the body
            item, offset = decode_item(body, offset, end)
            items.append(item)
        return items, offset

    return encode, decode


_KINDS: dict[object, tuple[Encoder, Decoder]] = {
    U32: _integer(4),
    U64: _integer(8),
    I64: _integer(8, signed=True),
    Text: (encode_text, decode_text),
    Blob: (encode_blob, decode_blob),
    Params: (encode_params, decode_params),
    Rest: (bytes, lambda body, offset, end: (body[offset:end], end)),
}


def _coders_of(kind: object) -> tuple[Encoder, Decoder]:
    """Find the encoder and decoder for the type of a field."""
    if get_origin(kind) is list:
        return _list_of(*_KINDS[get_args(kind)[0]])
    return _KINDS[kind]


@dataclass_transform()
class Record:
    """A record with fields on the wire, given in order or by name. Records are equal if all fields are.

        class Server(Record):
            id: U64
            address: Text

    The annotations are a table: their order is the order on the wire, and their types determine the encoding. A
    subclass can itself be the type of a field.
    """

    names: ClassVar[tuple[str, ...]] = ()
    layout: ClassVar[list[tuple[Encoder, Decoder]]] = []

    def __init_subclass__(cls) -> None:
        cls.names = tuple(cls.__annotations__)
        cls.layout = [_coders_of(kind) for kind in cls.__annotations__.values()]
        _KINDS[cls] = (cls.encode_fields, cls.decode_fields)  # so that a field can have this class as its type

    def __init__(self, *values: Any, **named: Any) -> None:
        self.__dict__.update(zip(self.names, values, strict=False), **named)

    def encode_fields(self) -> bytes:
        """Encode all fields in order. Raises LocalProtocolError."""
        pairs = zip(self.names, self.layout, strict=True)
        return b"".join([encode(getattr(self, name)) for name, (encode, _) in pairs])

    @classmethod
    def decode_fields(cls, body: bytes, offset: int, end: int) -> tuple[Self, int]:
        """The record at `offset`, and the offset after it. Raises RemoteProtocolError."""
        values = []
        for _, decode in cls.layout:
            value, offset = decode(body, offset, end)
            values.append(value)
        return cls(*values), offset

    def __eq__(self, other: object) -> bool:
        return type(self) is type(other) and all(getattr(self, name) == getattr(other, name) for name in self.names)

    __hash__ = None  # type: ignore[assignment]

    def __repr__(self) -> str:
        fields = [f"{name}={getattr(self, name)!r}" for name in self.names]
        return f"{type(self).__name__}({', '.join(fields)})"
