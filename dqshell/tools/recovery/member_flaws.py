"""Check whether a member's file, such as a certificate, is usable. The file's name decides which format is expected.

`dqshell archive` saves the files that a member needs to come back. A crash or a full disk can leave one empty or cut
short, and such a file must not replace the good copy. So `flaw_of` grades each file by the check that _CHECKS has for
its name:

    server.crt is empty                    Grade.NOTHING
    server.crt lacks its END line          Grade.DAMAGED
    server.crt has the text "hello"        Grade.UNKNOWN
    notes.txt has the text "hello"         no flaw, because the name demands no format

Certificates and keys come in DER, which is binary, or in PEM, which is DER in base64 between a BEGIN and an END line.
"""

import binascii
import os
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from enum import IntEnum
from functools import partial
from pathlib import PurePath
lazy import ssl

lazy import yaml

from ...driver.transport.certificate import Certificate, is_whole_der
from ...system import small_files
from .member_database import is_sound_database


class Grade(IntEnum):
    """How good a file is. An archive never replaces its copy with a file of a lower grade."""

    NOTHING = 0  # it is missing or empty
    DAMAGED = 1
    UNKNOWN = 2  # it lacks the format that its name suggests, but an unknown program may have written it so
    SOUND = 3


@dataclass(frozen=True)
class Flaw:
    text: str  # it follows the name of the file in a sentence
    grade: Grade = Grade.DAMAGED


MISSING = Flaw("is missing", Grade.NOTHING)
EMPTY = Flaw("is empty", Grade.NOTHING)
CUT_SHORT = Flaw("is cut short")
_DAMAGED = Flaw("is damaged")
_NO_YAML = Flaw("is not valid YAML of the expected form", Grade.UNKNOWN)

_BEGIN = b"-----BEGIN "
KEY_LABEL = b"PRIVATE KEY-----"
_PEM_BLOCK = re.compile(rb"-----BEGIN ([A-Z0-9 ]+)-----((?:[^-]|-(?!----))*)-----END \1-----")
_DER_KEY_LABELS = (b"PRIVATE KEY", b"RSA PRIVATE KEY", b"EC PRIVATE KEY")
_UUID = re.compile(rb"[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}")

type _Check = Callable[[bytes], Flaw | None]


def flaw_of(path: str, content: bytes) -> Flaw | None:
    """What is wrong with one file by itself. Raises MachineError."""
    if not content.strip(b"\0 \t\r\n"):  # a crash can leave zeros
        return EMPTY
    check = _check_for(path)
    return check(content) if check else None


def has_known_form(path: str) -> bool:
    """Whether the name tells what the file must contain. Otherwise, even an empty one may be right."""
    return _check_for(path) is not None


def is_cut_from(path: str, content: bytes, earlier: bytes) -> bool:
    """Whether a file seems to be its `earlier` version with the end cut off.

    The `content` must be the beginning of `earlier`. Since a program may also shorten a file on purpose, one of three
    further signs is needed:

    - The file ends within a line.
    - It has lost its private key.
    - It is the YAML file of a member or of Juju's agent, and has lost a block of PEM.
    """
    if not earlier.startswith(content) or not earlier[len(content) :].strip():
        return False
    ends_within_line = earlier.endswith(b"\n") and b"\n" not in earlier[len(content) - 1 : len(content) + 1]
    # Somebody may remove the last certificate of a bundle on purpose, but never one from these YAML files.
    has_lost_pem = _check_for(path) in (_check_member, _check_agent) and _BEGIN in earlier[len(content) :]
    return ends_within_line or has_lost_pem or (KEY_LABEL in earlier and KEY_LABEL not in content)


def partner_of(path: str) -> str:
    """The path of the key that belongs to a certificate, or the reverse; "" for any other file."""
    stem, extension = os.path.splitext(path)
    return {".crt": f"{stem}.key", ".key": f"{stem}.crt"}.get(extension, "")


def misfits(contents: Mapping[str, bytes]) -> dict[str, Flaw]:
    """The keys among these files that do not belong to their certificates, although both are sound by themselves."""
    found = {}
    for path, key in contents.items():
        partner = partner_of(path)
        if not path.endswith(".key") or partner not in contents:
            continue
        certificate = contents[partner]
        if not flaw_of(path, key) and not flaw_of(partner, certificate) and not _fits(key, certificate):
            found[path] = Flaw(f"does not belong to {partner}")
    return found


def _check_for(path: str) -> _Check | None:
    return next((check for pattern, check in _CHECKS if PurePath("/", path).match(pattern)), None)


def _check_certificate(content: bytes) -> Flaw | None:
    return _check_encoded(content, b"CERTIFICATE", _is_certificate, "a certificate")


def _check_key(content: bytes) -> Flaw | None:
    return _check_encoded(content, b"PRIVATE KEY", lambda der: not _is_certificate(der), "a private key")


def _check_any_pem(content: bytes) -> Flaw | None:
    return _check_encoded(content, b"", lambda _: True, "PEM")


def _check_server_pem(content: bytes) -> Flaw | None:
    """Check a file that has both a certificate and its key."""
    if flaw := _check_certificate(content) or _check_key(content):
        return flaw
    return None if _fits(content, content) else Flaw("has a key that does not belong to its certificate")


def _check_encoded(content: bytes, label: bytes, is_right: Callable[[bytes], bool], kind: str) -> Flaw | None:
    """Check a file in PEM or DER.

    In PEM, the label of at least one block must end with `label`. `is_right` tells whether a value in DER is of the
    expected kind, and `kind` names that kind in the flaw.
    """
    if is_whole_der(content) and is_right(content):
        return None
    if flaw := _check_blocks(content):
        return flaw
    blocks = [(name, body) for name, body in _PEM_BLOCK.findall(content) if name.endswith(label)]
    if not blocks:
        return Flaw(f"is not {kind}", Grade.UNKNOWN)
    if all(_is_opaque(name, body) or is_right(binascii.a2b_base64(body)) for name, body in blocks):
        return None
    return _DAMAGED


def _check_blocks(content: bytes) -> Flaw | None:
    """Check that each block of PEM in a file is whole."""
    blocks = _PEM_BLOCK.findall(content)
    if len(blocks) < content.count(_BEGIN):
        return CUT_SHORT
    try:
        is_whole = all(_is_opaque(name, body) or is_whole_der(binascii.a2b_base64(body)) for name, body in blocks)
    except ValueError:
        is_whole = False
    return None if is_whole else _DAMAGED


def _is_opaque(label: bytes, body: bytes) -> bool:
    """Whether a block of PEM holds something other than one value in DER, such as an encrypted key of the old kind."""
    return label.startswith((b"OPENSSH", b"PGP", b"TRUSTED", b"EC PARAMETERS")) or b"Proc-Type:" in body


def _is_certificate(der: bytes) -> bool:
    try:
        Certificate(der)
    except ValueError:
        return False
    return True


def _fits(key: bytes, certificate: bytes) -> bool:
    """Whether OpenSSL takes the two for a pair. An encrypted key cannot be checked, and passes."""
    if b"ENCRYPTED" in key:
        return True
    if _BEGIN not in certificate:
        certificate = _as_pem(b"CERTIFICATE", certificate)
    keys = [key] if _BEGIN in key else [_as_pem(label, key) for label in _DER_KEY_LABELS]
    return any(_loads(one, certificate) for one in keys)


def _loads(key: bytes, certificate: bytes) -> bool:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    with suppress(ssl.SSLError):  # some TLS libraries have no security levels
        context.set_ciphers("DEFAULT:@SECLEVEL=0")  # accept short keys and old signatures, as Go does
    with ExitStack() as stack:
        paths = []
        for content in certificate, key:
            descriptor = small_files.in_memory("pem", content)
            stack.callback(os.close, descriptor)
            paths.append(f"/proc/self/fd/{descriptor}")
        try:
            context.load_cert_chain(paths[0], paths[1], password="")
        except ssl.SSLError:
            return False
    return True


def _as_pem(label: bytes, der: bytes) -> bytes:
    """Encode a value as a block of PEM. 48 bytes make one line of 64 characters."""
    lines = b"".join(binascii.b2a_base64(der[start : start + 48]) for start in range(0, len(der), 48))
    return b"-----BEGIN %b-----\n%b-----END %b-----\n" % (label, lines, label)


def _check_database(content: bytes) -> Flaw | None:
    return None if is_sound_database(content) else Flaw("is not an intact SQLite database")


def _check_uuid(content: bytes) -> Flaw | None:
    return None if _UUID.fullmatch(content.strip()) else Flaw("is not a UUID", Grade.UNKNOWN)


def _check_yaml(content: bytes) -> Flaw | None:
    """Check that a file is valid YAML, and that no document in it is just a text or a number.

    The file may be large, so it is only parsed, and no objects are built.
    """
    try:
        events = list(yaml.parse(content, getattr(yaml, "CBaseLoader", yaml.BaseLoader)))
    except yaml.YAMLError:
        return _NO_YAML
    roots = [events[index + 1] for index, event in enumerate(events) if isinstance(event, yaml.DocumentStartEvent)]
    return _NO_YAML if any(isinstance(root, yaml.ScalarEvent) and root.value for root in roots) else None


def _check_records(content: bytes, fields: tuple[str, ...], is_list: bool = False) -> Flaw | None:
    """Check a mapping in YAML that has these fields, or a list of such mappings, and the PEM in it."""
    try:
        value = yaml.load(content, yaml.BaseLoader)
    except yaml.YAMLError, RecursionError:
        return _NO_YAML
    records = value if is_list else [value]
    if not (isinstance(records, list) and records and all(isinstance(record, dict) for record in records)):
        return _NO_YAML
    for field in fields:
        if not all(record.get(field) for record in records):
            return Flaw(f"lacks the field {field}", Grade.UNKNOWN)
    is_cut = any(text.count("-----BEGIN ") > len(_PEM_BLOCK.findall(text.encode())) for text in _texts(records))
    return CUT_SHORT if is_cut else None


def _texts(records: list[dict[str, object]]) -> Iterator[str]:
    return (value for record in records for value in record.values() if isinstance(value, str))


_check_agent = partial(_check_records, fields=())
_check_member = partial(_check_records, fields=("name", "address"))

# The first pattern that matches the end of a path counts. A pattern with a leading slash must match the whole path.
_CHECKS: tuple[tuple[str, _Check], ...] = (
    ("*.crt", _check_certificate),
    ("*.cert", _check_certificate),
    ("*.ca", _check_certificate),
    ("*.key", _check_key),
    ("system-identity", _check_key),
    ("/server.pem", _check_server_pem),
    ("*.pem", _check_any_pem),
    ("*.crl", _check_any_pem),
    ("local.db", _check_database),
    ("server.uuid", _check_uuid),
    ("truststore/*.yaml", _check_member),
    ("daemon.yaml", _check_member),
    ("info.yaml", partial(_check_records, fields=("ID", "Address"))),
    ("cluster.yaml", partial(_check_records, fields=("ID", "Address"), is_list=True)),
    ("agent.conf", _check_agent),
    ("runtime.conf", _check_agent),
    ("credentials/*.config", partial(_check_records, fields=("clusters", "users"))),
    ("*.yaml", _check_yaml),
    ("*.yml", _check_yaml),
)
