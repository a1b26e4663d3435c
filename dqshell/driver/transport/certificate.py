"""Read the fields of a certificate that error messages show (X.509, RFC 5280, in DER).

The standard library shows these fields only after it has verified the certificate.
"""

import binascii
import hashlib
import os
import socket
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta

from ...errors.classes import ConfigurationError
from ...system import small_files

_BEGIN = "-----BEGIN CERTIFICATE-----"
_END = "-----END CERTIFICATE-----"
_BASE64 = frozenset("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/= ")
_MIN_KEY_CHARACTERS = 60  # an Ed25519 key has 64
_MAX_NAME_CHARACTERS = 100  # characters that a message shows; certificates may have names with thousands
_MAX_SHOWN_NAMES = 8

# DER tags and encoded object identifiers.
_SEQUENCE = 0x30
_EXTENSIONS = 0xA3
_VERSION = 0xA0
_UTC_TIME = 0x17
_UTF16 = 0x1E
_DNS_NAME = 0x82
_IP_ADDRESS = 0x87
_COMMON_NAME = b"\x55\x04\x03"
_ORGANIZATION = b"\x55\x04\x0a"
_SUBJECT_ALT_NAME = b"\x55\x1d\x11"


class Certificate:
    """One certificate, read from its DER. Raises ValueError if the data is not a certificate.

    Names may contain anything and have any length, so they are shown through `visible`.
    """

    def __init__(self, der: bytes) -> None:
        self.der = der
        self.sha256 = sha256(der)  # hexadecimal, without colons
        self.dns_names: list[str] = []
        self.addresses: list[str] = []
        try:
            self._read(der)
        except (IndexError, StopIteration, TypeError) as error:
            raise ValueError("not a certificate") from error

    def _read(self, der: bytes) -> None:
        # A certificate begins with the part that is signed (RFC 5280, 4.1). In that, the version is optional.
        signed_part = _first_content(_first_content(der))
        fields = [(tag, content) for tag, content in _elements(signed_part) if tag != _VERSION]
        _serial, _algorithm, _issuer, (_, validity), (_, subject), _key, *rest = fields
        self.not_before, self.not_after = map(_parse_time, *zip(*_elements(validity), strict=True), strict=False)
        self.subject = _subject_name(subject)
        for tag, content in rest:
            if tag == _EXTENSIONS:
                self._read_extensions(_first_content(content))

    def _read_extensions(self, extensions: bytes) -> None:
        for _, extension in _elements(extensions):
            (_, kind), *_, (_, value) = _elements(extension)  # between them, a flag may say that it is critical
            if kind == _SUBJECT_ALT_NAME:
                self._read_names(_first_content(value))

    def _read_names(self, names: bytes) -> None:
        for tag, content in _elements(names):
            if tag == _DNS_NAME:
                self.dns_names.append(content.decode("ascii", "replace"))
            elif tag == _IP_ADDRESS:
                family = socket.AF_INET if len(content) == 4 else socket.AF_INET6
                self.addresses.append(socket.inet_ntop(family, content))

    @property
    def is_current(self) -> bool:
        """Whether the certificate is valid today."""
        return self.not_before <= _now() <= self.not_after

    @property
    def days_left(self) -> float:
        """Days until it expires; negative if it has expired."""
        return (self.not_after - _now()) / timedelta(days=1)

    @property
    def name(self) -> str:
        """Its subject, for a message that has no room for the rest: "CN=cluster"."""
        return visible(self.subject, _MAX_NAME_CHARACTERS)

    def __str__(self) -> str:
        names = [visible(name, _MAX_NAME_CHARACTERS) for name in self.dns_names + self.addresses]
        if len(names) > _MAX_SHOWN_NAMES:
            names[_MAX_SHOWN_NAMES:] = [f"and {len(names) - _MAX_SHOWN_NAMES} more"]
        state = ""
        if self.not_after < _now():
            state = " (EXPIRED)"
        elif not self.is_current:
            state = " (NOT YET VALID)"
        return (
            f"{self.name}, names: {', '.join(names) or 'none'}, "
            f"valid {self.not_before.date()} to {self.not_after.date()}{state}, SHA-256 {self.sha256}"
        )


def visible(text: str, limit: int) -> str:
    """Make foreign text safe for a message: one line, no invisible characters, limited length."""
    if not text.isprintable():
        text = repr(text)[1:-1]
    if len(text) > limit:
        return f"{text[:limit]}..."
    return text


def sha256(der: bytes) -> str:
    """A certificate's fingerprint, hexadecimal without colons."""
    return hashlib.sha256(der).hexdigest()


def read(pem: str) -> list[Certificate]:
    """The certificates in a PEM file or text. Raises ConfigurationError if there is none."""
    text, where = text_of(pem), where_from(pem)
    try:
        certificates = [Certificate(binascii.a2b_base64(part.partition(_END)[0])) for part in text.split(_BEGIN)[1:]]
    except ValueError:
        raise ConfigurationError(f"{where}: the certificate in it is damaged") from None
    if not certificates:
        raise ConfigurationError(f"{where} contains no certificate (expected PEM: {_BEGIN})")
    return certificates


def is_pem(pem: str) -> bool:
    """Whether this is PEM text rather than the path of a file."""
    return "-----BEGIN " in pem


def is_text(pem: str) -> bool:
    """Whether this is PEM text rather than a path. Such a text may be a private key, so it must never be shown.

    Unlike `is_pem`, this also recognizes damaged PEM, such as the base64 of a key without its BEGIN and END lines.
    """
    if "-----" in pem or "\n" in pem:
        return True
    is_base64 = len(pem) >= _MIN_KEY_CHARACTERS and pem[0] not in "/.~" and not set(pem) - _BASE64
    return is_base64 and not os.path.exists(pem)


def where_from(pem: str) -> str:
    """How messages refer to a PEM file or text. The text itself is never shown."""
    return "the text given in place of a certificate or key file" if is_text(pem) else pem


def described(pem: str) -> str:
    """Describe a PEM file or text without showing a secret. A path is returned unchanged.

    For PEM text, the result is its label, such as "private key", and the SHA-256 of its data. For a certificate, that
    is the fingerprint.
    """
    if not is_text(pem):
        return pem
    label, _, rest = pem.partition("-----BEGIN ")[2].partition("-----")
    try:
        content = binascii.a2b_base64(rest.partition("-----END ")[0].replace("\\n", ""))
    except ValueError:
        content = b""
    return f"{label.lower() or 'not PEM'}, SHA-256 {sha256(content or pem.encode(errors='surrogateescape'))}"


def text_of(pem: str) -> str:
    """The content of a PEM file, or the PEM text itself. Raises ConfigurationError."""
    if is_pem(pem):
        return pem
    if is_text(pem):
        raise ConfigurationError(
            "the value given for a certificate or key is neither PEM nor the path of a file",
            advice=f"Check the settings cert, key, ca and pin. PEM begins with a line like {_BEGIN}",
        )
    return small_files.read_configured(pem).decode("utf-8", "replace")


def is_whole_der(data: bytes) -> bool:
    """Whether the data are one SEQUENCE in DER, with the length that its header states."""
    try:
        return [tag for tag, _ in _elements(data)] == [_SEQUENCE]
    except IndexError, ValueError:
        return False


def _elements(data: bytes) -> Iterator[tuple[int, bytes]]:
    """Split a DER sequence into elements, each with tag and content."""
    offset = 0
    while offset < len(data):
        tag, length = data[offset], data[offset + 1]
        offset += 2
        if length & 0x80:  # the long form: the other bits say how many bytes the length has
            size = length & 0x7F
            length = int.from_bytes(data[offset : offset + size], "big")
            offset += size
        if offset + length > len(data):
            raise ValueError("cut short")
        yield tag, data[offset : offset + length]
        offset += length


def _first_content(data: bytes) -> bytes:
    """The content of the first element of a DER sequence. Raises StopIteration if there is none."""
    _tag, content = next(_elements(data))
    return content


def _subject_name(name: bytes) -> str:
    """The common name of a distinguished name, or else its organization."""
    attributes = {}
    for _, part in _elements(name):
        for _, pair in _elements(part):
            (_, kind), (tag, value) = _elements(pair)
            encoding = "utf-16-be" if tag == _UTF16 else "utf-8"
            attributes[kind] = value.decode(encoding, "replace")
    if _COMMON_NAME in attributes:
        return f"CN={attributes[_COMMON_NAME]}"
    if _ORGANIZATION in attributes:
        return f"O={attributes[_ORGANIZATION]}"
    return "no name"


def _parse_time(tag: int, content: bytes) -> datetime:
    text = content.decode("ascii").rstrip("Z")
    if tag == _UTC_TIME:  # its year has two digits, and stands for 1950 to 2049 (RFC 5280, 4.1.2.5.1)
        century = "19" if text[:2] >= "50" else "20"
        text = century + text
    if len(text) != 14 or not text.isdigit():
        raise ValueError("not a time")
    month, day, hour, minute, second = (int(text[start : start + 2]) for start in range(4, 14, 2))
    return datetime(int(text[:4]), month, day, hour, minute, second, tzinfo=UTC)


def _now() -> datetime:
    return datetime.now(UTC)
