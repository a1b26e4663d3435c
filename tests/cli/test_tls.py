"""The options by which nodes behind TLS are reached, on a real cluster."""

import json
import stat
from pathlib import Path

import pytest

from dqshell.errors.facts import ExitCode
from dqshell.sandbox.local import Sandbox
from tests.certificates import Pair, encrypted, make
from tests.cli.program import dqshell, within
from tests.facts import Facts
from tests.repl.terminal import CTRL_C, ENTER, Terminal

pytestmark = pytest.mark.slow


@pytest.fixture
def pair(tls_cluster: Sandbox) -> Pair:
    return Pair(tls_cluster.cert, tls_cluster.key)


@pytest.fixture
def servers(tls_cluster: Sandbox) -> str:
    return ",".join(tls_cluster.addresses)


def test_the_clusters_pair_is_all_that_is_needed(tls_cluster: Sandbox, pair: Pair, database: str) -> None:
    for address in tls_cluster.addresses:  # whoever is asked, the leader is reached in the same way
        done = dqshell("-s", address, "-c", pair.cert, "-k", pair.key, database, "SELECT 1")
        assert (done.stdout, done.stderr, done.code) == ("1\n", "", 0)


def test_the_pair_may_be_in_the_environment(pair: Pair, servers: str, database: str) -> None:
    variables = {"DQSHELL_SERVERS": servers, "DQSHELL_CERT": pair.cert, "DQSHELL_KEY": pair.key}
    assert within(database, "SELECT 1", **variables).stdout == "1\n"
    assert within("--cert", "/nowhere", database, "SELECT 1", **variables).code == 2
    assert within("leader", **variables).stdout.strip() in servers.split(",")
    assert "cannot connect" not in within("--transport", "tcp", "leader", **variables).stderr


def test_cluster_commands_go_through_tls_too(
    tls_cluster: Sandbox, pair: Pair, database: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    words = ["-s", tls_cluster.addresses[0], "-c", pair.cert, "-k", pair.key]
    before = within(*words, "leader").stdout.strip()
    target = next(address for address in tls_cluster.addresses if address != before)
    assert within(*words, database, "CREATE TABLE t (a)").code == 0
    assert within(*words, "transfer", "--yes", "--database", database, target).code == 0
    assert within(*words, "leader").stdout.strip() == target
    nodes = within(*words, "nodes", "-f", "csv").stdout.splitlines()
    assert [line.split(",")[4] for line in nodes] == ["yes"] * 3
    assert within(*words, "demo", ".cluster").stdout.count("|voter") == 3
    for role in ("stand-by", "voter"):
        done = within(*words, "assign", "--yes", before, role.replace("-", ""))
        assert (done.code, done.stdout) == (0, f"{before} is a {role}.\n"), done
    assert within(*words, "drain", "--yes", before).code == within(*words, "undrain", "--yes", before).code == 0


@pytest.mark.parametrize(
    "trust",
    [["--ca", "CERT"], ["--pin", "CERT"], ["--ca", "CERT", "--server-name", "127.0.0.1"], ["--transport", "tls"]],
)
def test_whom_to_trust_can_be_said_apart(trust: list[str], pair: Pair, servers: str, database: str) -> None:
    trust = [pair.cert if word == "CERT" else word for word in trust]
    done = within("-s", servers, "-c", pair.cert, "-k", pair.key, *trust, database, "SELECT 1")
    assert (done.stdout, done.stderr) == ("1\n", "")


@pytest.mark.parametrize("option", ["--cert", "--key", "--ca", "--pin", "--server-name"])
def test_an_empty_demand_is_not_taken_for_none(option: str, pair: Pair, servers: str) -> None:
    done = within("-s", servers, "-c", pair.cert, "-k", pair.key, option, "", "leader")
    assert (done.code, done.stdout) == (ExitCode.USAGE, "")
    assert done.stderr.splitlines()[-1] == f"error: {option}: it is empty"


def test_whom_to_trust_is_not_dropped_where_there_is_no_tls(pair: Pair, servers: str) -> None:
    done = within("-s", servers, "--transport", "tcp", "--pin", pair.cert, "leader")
    assert (done.code, done.first) == (2, Facts("--pin is for TLS", "transport is tcp", "--transport"))


def test_a_refusal_ends_with_three_and_names_both_certificates_with_v(pair: Pair, servers: str, tmp_path: Path) -> None:
    stranger = make(tmp_path, "stranger", "DNS:dqshell-sandbox")
    wrong = "-c", stranger.cert, "-k", stranger.key, "--ca", pair.cert
    done = within("-v", "-s", servers, *wrong, "demo", "SELECT 1")
    assert done.code == 3
    assert done.stdout == ""
    assert done.stderr == Facts("rejected our certificate", "unknown ca")
    assert (
        "Our certificate is CN=stranger, names: dqshell-sandbox, valid 2020-01-01 to 2100-01-01, SHA-256 "
        in done.stderr
    )
    assert done.stderr == Facts(f"({stranger.cert}).", "The node's certificate is CN=dqshell-sandbox")


def test_without_a_certificate_the_way_is_shown(servers: str) -> None:
    done = within("-s", servers, "demo", "SELECT 1")
    assert done.code == 3
    assert "If the node expects TLS, name your certificate with --cert and --key" in done.stderr


def test_a_certificate_for_a_cluster_without_tls(cluster: Sandbox, pair: Pair) -> None:
    done = within("-s", cluster.addresses[0], "-c", pair.cert, "-k", pair.key, "demo", "SELECT 1")
    assert done.code == 3
    assert done.stderr == Facts("TLS", "closes the connection", "--transport tcp")
    assert within("-s", cluster.addresses[0], "-c", pair.cert, "-k", pair.key, "--transport", "tcp", "leader").code == 0


def test_insecure_is_refused_where_nobody_sees_it(pair: Pair, servers: str, database: str, tmp_path: Path) -> None:
    words = ["-s", servers, "-c", pair.cert, "-k", pair.key, "--insecure"]
    done = within(*words, database, "SELECT 1")
    assert (done.stdout, done.code) == ("", 7)
    assert done.stderr == Facts("--ca or --pin", "under [clusters.NAME]", "-C NAME")
    file = tmp_path / "config.toml"
    file.write_text(
        f"[clusters.lab]\nservers = '{servers}'\ncert = '{pair.cert}'\nkey = '{pair.key}'\ninsecure = true\n"
    )
    within("-s", servers, "-c", pair.cert, "-k", pair.key, database, "CREATE TABLE t (a)")
    for extra in ([], ["--insecure"]):
        done = within("-C", "lab", *extra, "-e", "SELECT 1", database, DQSHELL_CONFIG=str(file))
        assert done.stdout == "1\n"
        assert "notice: --insecure: any server is trusted" in done.stderr
    assert "--insecure" in within("-q", "-C", "lab", "leader", DQSHELL_CONFIG=str(file)).stderr


def test_insecure_is_shown_on_a_terminal(pair: Pair, servers: str, tmp_path: Path) -> None:
    words = ["-s", servers, "-c", pair.cert, "-k", pair.key, "--server-name", "nobody", "--insecure", "demo"]
    with Terminal(*words, home=tmp_path) as terminal:
        terminal.prompt()
        assert "notice: --insecure: any server is trusted" in terminal.text


def test_a_key_that_everybody_can_read_is_complained_about(
    pair: Pair, servers: str, database: str, tmp_path: Path
) -> None:
    key = tmp_path / "key"
    key.write_bytes(Path(pair.key).read_bytes())
    key.chmod(0o644)
    words = ["-s", servers, "-c", pair.cert, "-k", str(key), database, "SELECT 1"]
    complaint = Facts("all users", "private key", key, "chmod o-r")
    assert within(*words).stderr.splitlines() == [complaint]
    assert within("-q", *words).stderr == ""
    assert json.loads(within("--errors", "json", *words).stderr) == {"level": "notice", "message": complaint}
    key.chmod(stat.S_IRUSR)
    assert within(*words).stderr == ""


def test_the_passphrase_of_a_key_is_asked_for_on_the_terminal(pair: Pair, servers: str, tmp_path: Path) -> None:
    key = encrypted(pair.key, "open sesame", tmp_path)
    words = ["-s", servers, "-c", pair.cert, "-k", key]
    with Terminal(*words, "demo", home=tmp_path) as terminal:
        terminal.expect(f"Passphrase of {key}:")
        terminal.type("open sesame" + ENTER)
        assert "42" in [line.strip("| ") for line in terminal.run("SELECT 41 + 1;")]
        assert "open sesame" not in terminal.text
    with Terminal(*words, "leader", home=tmp_path) as terminal:
        terminal.expect("Passphrase of")
        terminal.type("wrong" + ENTER)
        terminal.expect("error: the passphrase does not open")
        assert terminal.wait_for_end() == 2
    with Terminal(*words, "leader", home=tmp_path) as terminal:
        terminal.expect("Passphrase of")
        terminal.type(CTRL_C)
        assert terminal.wait_for_end() == 130


def test_without_a_terminal_nobody_can_be_asked_for_a_passphrase(pair: Pair, servers: str, tmp_path: Path) -> None:
    key = encrypted(pair.key, "open sesame", tmp_path)
    done = dqshell("-s", servers, "-c", pair.cert, "-k", key, "leader")
    assert done.code == 2
    assert done.stderr == Facts(f"{key} is encrypted", "no terminal")
