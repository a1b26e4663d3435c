"""A private key is never shown, however it was given; and what is logged is for its owner alone."""

import os
import stat
import subprocess
from pathlib import Path
from urllib.parse import quote

import pytest

from dqshell.driver.transport.certificate import Certificate, read, sha256
from dqshell.sandbox.local import Sandbox
from tests.addresses import NOBODY
from tests.cli.program import dqshell, within

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def pair(tmp_path_factory: pytest.TempPathFactory) -> tuple[str, str]:
    """A certificate and its key, as PEM."""
    home = tmp_path_factory.mktemp("pair")
    files = home / "cert", home / "key"
    words = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=me", "-addext"]
    words += ["subjectAltName=DNS:me", "-out", str(files[0]), "-keyout", str(files[1])]
    subprocess.run(words, check=True, capture_output=True)
    return files[0].read_text(), files[1].read_text()


def forms_of(key: str) -> dict[str, str]:
    """The ways in which a key comes to stand in a variable."""
    body = "".join(key.splitlines()[1:-1])
    return {
        "PEM": key,
        "one line": key.replace("\n", " "),
        "escaped": key.replace("\n", "\\n"),
        "no header": "\n".join(key.splitlines()[1:-1]),
        "base64": body,
        "cut off": key[:400],
        "text before": f"Bag Attributes\n{key}",
    }


@pytest.mark.parametrize("form", list(forms_of("\n\n")))
def test_a_key_that_is_given_as_text_is_not_shown(form: str, pair: tuple[str, str], tmp_path: Path) -> None:
    cert, key = pair
    text, secret = forms_of(key)[form], key.splitlines()[5][:20]
    log = tmp_path / "log"
    options = ["-s", NOBODY, "-v", "--log", str(log)]
    runs = [
        within(*options, *words, DQSHELL_CERT=cert, DQSHELL_KEY=text)
        for words in (["config"], ["leader"], ["x", "SELECT 1"])
    ]
    runs += [
        within("-v", "-s", f"dqlite://{rest}{quote(text)}", "leader")
        for rest in ("h.invalid:1?key=", "h.invalid:1/db&key=", "?key=", "h.invalid:1?key=%00")
    ]
    runs += [within("leader", text), within("-s", text, "leader"), within("-s", "h.invalid:1", "-k", text, "leader")]
    for done in runs:
        assert secret not in done.stdout + done.stderr, done
        assert quote(secret) not in done.stdout + done.stderr, done
    assert secret not in log.read_text()
    shown = next(line for line in runs[0].stdout.splitlines() if line.startswith("cluster|key|"))
    assert "SHA-256" in shown
    assert shown.endswith("|DQSHELL_KEY")


def test_a_certificate_is_shown_by_its_fingerprint(pair: tuple[str, str]) -> None:
    done = within("-s", "h.invalid:1", "config", DQSHELL_CERT=pair[0])
    assert f"|cert|certificate, SHA-256 {sha256(read(pair[0])[0].der)}|" in done.stdout
    assert isinstance(read(pair[0])[0], Certificate)


def test_the_configuration_may_hold_the_key_itself(pair: tuple[str, str], tmp_path: Path) -> None:
    config = tmp_path / "config.toml"
    config.write_text(f"[clusters.a]\nservers = '{NOBODY}'\ncert = '''{pair[0]}'''\nkey = '''{pair[1]}'''\n")
    assert within("config", "check", DQSHELL_CONFIG=str(config)).code == 0
    assert within("-C", "a", "leader", DQSHELL_CONFIG=str(config)).code == 3


def test_a_key_on_the_command_line_is_warned_about(pair: tuple[str, str]) -> None:
    done = within("-s", NOBODY, "leader", "-c", pair[0], "-k", pair[1])
    assert "notice: other users can read the private key on the command line" in done.stderr
    assert "command line" not in within("-s", NOBODY, "leader", DQSHELL_CERT=pair[0], DQSHELL_KEY=pair[1]).stderr


def test_a_log_is_for_its_owner_and_steers_no_terminal(cluster: Sandbox, tmp_path: Path) -> None:
    log = tmp_path / "log"
    before = os.umask(0o022)
    try:
        within("-s", cluster.addresses[0], "--log", str(log), "db", 'SELECT * FROM "\x1b[31m\u202e\x9b"')
    finally:
        os.umask(before)
    assert stat.S_IMODE(log.stat().st_mode) == 0o600
    for before, after in ((0o644, 0o600), (0o640, 0o640)):
        log.chmod(before)
        within("-s", cluster.addresses[0], "--log", str(log), "leader")
        assert stat.S_IMODE(log.stat().st_mode) == after
    text = log.read_text()
    assert "no such table: \\x1b[31m\\u202e\\x9b" in text
    assert text.replace("\n", "").isprintable()


def test_a_log_that_cannot_be_written_is_an_error(cluster: Sandbox, tmp_path: Path) -> None:
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    for path, code in (("/dev/full", 1), (str(pipe), 2), (str(tmp_path), 2)):
        done = dqshell("-s", cluster.addresses[0], "-v", "--log", path, "leader")
        assert (done.code, done.first.startswith(f"error: cannot write {path}: ")) == (code, True)


def test_a_log_that_fills_the_disk_does_not_hide_an_outcome(cluster: Sandbox, database: str) -> None:
    done = dqshell("-s", cluster.addresses[0], "--log", "/dev/full", database, "SELECT 7; SELECT 8 FROM nowhere")
    assert (done.code, done.stdout) == (1, "7\n")
    assert "no such table: nowhere" in done.stderr
