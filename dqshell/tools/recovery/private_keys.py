"""Recognise a private key by its content, also inside another file and in the usual encodings.

`dqshell archive` must know which of a member's files are secret, and their names do not always tell. A kubeconfig, for
example, has a whole key in base64 after "client-key-data:". So `has_private_key` searches for the text of a PEM label,
for the first bytes of a key in DER (the binary form), and for a JSON web key. It then decodes whatever looks like
base64, hexadecimal or gzip, and searches that, too, up to three levels deep.
"""

from __future__ import annotations

import binascii
import re
import zlib
from collections.abc import Iterator
from contextlib import suppress

_MAX_NESTED_ENCODINGS = 3  # a kubeconfig has two: DER in PEM, and that in base64
_MAX_UNPACKED_BYTES = 1 << 24

_AS_TEXT = re.compile(rb"PRIVATE KEY( BLOCK)?-----|PuTTY-User-Key-File-|openssh-key-v1\0")
_JSON_WEB_KEY = re.compile(rb'"kty\\?"\s*:'), re.compile(rb'"d\\?"\s*:')

# In DER, a key is a sequence that begins with a version. The element after that tells the forms apart.
_SEQUENCE = rb"\x30(?:[\x00-\x7f]|\x81.|\x82..)"
_RSA_OR_DSA = _SEQUENCE + rb"\x02\x01[\x00\x01]\x02(?:\x41\x00|\x81.\x00|\x82..\x00)"
_ELLIPTIC_CURVE = _SEQUENCE + rb"\x02\x01\x01\x04[\x1c\x20\x30\x41\x42]"
_WITH_PASSWORD = rb"\x2a\x86\x48\x86\xf7\x0d\x01(?:\x05[\x03\x0a\x0d]|\x0c[\x01\x0a])"  # the schemes of PKCS 5 and 12
_AS_DER = re.compile(b"|".join([_RSA_OR_DSA, _ELLIPTIC_CURVE, _WITH_PASSWORD]), re.DOTALL)
_PKCS_8 = re.compile(_SEQUENCE + rb"\x02\x01[\x00\x01]\x30([\x05-\x7f])(?=\x06)", re.DOTALL)
_OCTET_STRING = b"\x04"

_LINE_BREAKS = re.compile(rb"\\+[nr]|[\s\\\0#:]")  # also escaped, in comments, in UTF-16, and between hexadecimal bytes
_BASE64 = re.compile(rb"[A-Za-z0-9+/_-]{60,}")  # the shortest key has 48 bytes
_URL_SAFE = bytes.maketrans(b"-_", b"+/")
_HEXADECIMAL = re.compile(rb"[0-9A-Fa-f]{96,}")
_GZIP = b"\x1f\x8b\x08"


def has_private_key(content: bytes, encodings: int = _MAX_NESTED_ENCODINGS) -> bool:
    """Whether a key is anywhere in these bytes, even an encrypted one, below at most so many `encodings`."""
    if _AS_TEXT.search(content) or has_der_key(content) or all(field.search(content) for field in _JSON_WEB_KEY):
        return True
    return encodings > 0 and any(has_private_key(inner, encodings - 1) for inner in _decodings(content))


def has_der_key(content: bytes) -> bool:
    """Whether a key in DER begins anywhere in these bytes."""
    if _AS_DER.search(content):
        return True
    # A revocation list begins like PKCS 8, but has a name after its algorithm, where a key has an octet string.
    # `match[1]` is the byte with the length of the algorithm, which begins at the end of the match.
    return any(content.startswith(_OCTET_STRING, match.end() + ord(match[1])) for match in _PKCS_8.finditer(content))


def _decodings(content: bytes) -> Iterator[bytes]:
    """Yield what the parts of `content` that look encoded stand for."""
    if content.startswith(_GZIP):
        with suppress(zlib.error):
            yield zlib.decompressobj(wbits=31).decompress(content, _MAX_UNPACKED_BYTES)  # 31: gzip's format
    # Without line breaks, other words may stick to the front of the encoded text. So each alignment is tried.
    joined = _LINE_BREAKS.sub(b"", content)
    for text in _BASE64.findall(joined):
        for start in range(4):
            yield binascii.a2b_base64(_whole_groups(text[start:], 4).translate(_URL_SAFE))
    for text in _HEXADECIMAL.findall(joined):
        for start in range(2):
            yield binascii.a2b_hex(_whole_groups(text[start:], 2))


def _whole_groups(text: bytes, size: int) -> bytes:
    """Pad a text to a multiple of `size`, with a letter that both base64 and hexadecimal have."""
    return text + b"A" * (-len(text) % size)
