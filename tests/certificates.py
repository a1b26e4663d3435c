"""Certificates of every kind, made by the openssl program."""

import subprocess
from pathlib import Path
from typing import NamedTuple

_CONFIGURATION = """\
[ca]
default_ca = it
[it]
database = {home}/index
new_certs_dir = {home}
rand_serial = yes
default_md = sha256
policy = any
unique_subject = no
[any]
commonName = supplied
[extensions]
basicConstraints = critical,CA:{authority}
extendedKeyUsage = serverAuth,clientAuth
"""


class Pair(NamedTuple):
    """The paths of a certificate and of its key."""

    cert: str
    key: str


def make(
    home: Path,
    name: str,
    *names: str,
    issuer: Pair | None = None,
    authority: bool = False,
    since: str = "20200101000000Z",
    until: str = "21000101000000Z",
) -> Pair:
    """A pair in `home`, with `name` as its common name and `names` ("DNS:node", "IP:127.0.0.1") in it.

    Self-signed without an `issuer`. As MicroK8s makes them, it is no authority unless asked for.
    """
    pair = Pair(str(home / f"{name}.crt"), str(home / f"{name}.key"))
    request, configuration = home / f"{name}.csr", home / f"{name}.cnf"
    text = _CONFIGURATION.format(home=home, authority=str(authority).upper())
    configuration.write_text(text + (f"subjectAltName = {','.join(names)}\n" if names else ""))
    (home / "index").touch()
    _openssl("genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", pair.key)
    _openssl("req", "-new", "-key", pair.key, "-subj", f"/CN={name}", "-out", str(request))
    signer = ["-cert", issuer.cert, "-keyfile", issuer.key] if issuer else ["-selfsign", "-keyfile", pair.key]
    dates = ["-startdate", since, "-enddate", until]
    words = ["-batch", "-notext", "-config", str(configuration), "-extensions", "extensions"]
    _openssl("ca", *words, *dates, *signer, "-in", str(request), "-out", pair.cert)
    return pair


def encrypted(key: str, passphrase: str, home: Path) -> str:
    """The path of a copy of the key, in `home`, that opens with the passphrase only."""
    path = str(home / "encrypted.key")
    _openssl("pkey", "-in", key, "-aes256", "-passout", f"pass:{passphrase}", "-out", path)
    return path


def _openssl(*words: str) -> None:
    done = subprocess.run(["openssl", *words], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
