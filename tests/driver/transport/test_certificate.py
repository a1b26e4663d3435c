"""What is read out of certificates, held against the standard library's reading of them."""

import os
import ssl
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dqshell.driver.transport.certificate import Certificate, read
from dqshell.errors import ConfigurationError
from tests.certificates import Pair, make

pytestmark = pytest.mark.slow

AUTHORITIES = ssl.get_default_verify_paths().cafile or "/etc/ssl/certs/ca-certificates.crt"


def test_a_certificate_tells_its_names_and_dates(tmp_path: Path) -> None:
    pair = make(tmp_path, "node", "DNS:node", "IP:10.0.0.1", "IP:fd00::1", "DNS:other", until="20210607080910Z")
    certificate = read(pair.cert)[0]
    assert certificate.subject == "CN=node"
    assert certificate.dns_names == ["node", "other"]
    assert certificate.addresses == ["10.0.0.1", "fd00::1"]
    assert certificate.not_before.isoformat() == "2020-01-01T00:00:00+00:00"
    assert certificate.not_after.isoformat() == "2021-06-07T08:09:10+00:00"
    assert not certificate.is_current
    assert certificate.days_left < -1000
    assert str(certificate) == (
        "CN=node, names: node, other, 10.0.0.1, fd00::1, valid 2020-01-01 to 2021-06-07 (EXPIRED), "
        f"SHA-256 {certificate.sha256}"
    )


def test_one_that_is_not_valid_yet_says_so(tmp_path: Path) -> None:
    certificate = read(make(tmp_path, "early", since="20900101000000Z").cert)[0]
    assert "names: none, valid 2090-01-01 to 2100-01-01 (NOT YET VALID)" in str(certificate)


@pytest.mark.skipif(not os.path.exists(AUTHORITIES), reason="no authorities are installed")
def test_the_authorities_of_this_machine_are_read_as_the_standard_library_does() -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(AUTHORITIES)
    ours = {one.der: one for one in read(AUTHORITIES)}
    ders = context.get_ca_certs(binary_form=True)
    assert len(ders) > 50
    for der, theirs in zip(ders, context.get_ca_certs(), strict=True):
        parts: Any = theirs["subject"]
        subject = {name: value for part in parts for name, value in part}
        common, organization = subject.get("commonName"), subject.get("organizationName")
        certificate = ours[der]
        assert certificate.subject == (f"CN={common}" if common else f"O={organization}" if organization else "no name")
        assert certificate.not_before.timestamp() == ssl.cert_time_to_seconds(theirs["notBefore"])
        assert certificate.not_after.timestamp() == ssl.cert_time_to_seconds(theirs["notAfter"])


@given(st.binary(max_size=200))
def test_what_is_no_certificate_is_a_value_error(data: bytes) -> None:
    with pytest.raises(ValueError):  # noqa: PT011
        Certificate(data)


@given(place=st.integers(0, 10_000), byte=st.integers(0, 255))
def test_a_damaged_certificate_is_read_or_refused(shared: Pair, place: int, byte: int) -> None:
    der = bytearray(read(shared.cert)[0].der)
    der[place % len(der)] = byte
    try:
        assert str(Certificate(bytes(der)))
    except ValueError:
        pass


def test_a_file_with_a_key_and_several_certificates(tmp_path: Path) -> None:
    first, second = make(tmp_path, "first"), make(tmp_path, "second")
    texts = [(tmp_path / name).read_text("ascii") for name in ("first.key", "first.crt", "second.crt")]
    assert [one.subject for one in read("".join(texts))] == ["CN=first", "CN=second"]
    with pytest.raises(ConfigurationError, match="contains no certificate"):
        read(first.key)
    assert read(second.cert)[0].subject == "CN=second"
