"""If our certificate or transport does not fit the nodes, a few lines say so, and begin with that cause."""

import json
from pathlib import Path

import pytest

from dqshell.driver.transport import Tls
from dqshell.errors import NoLeader
from tests.certificates import Pair, make
from tests.cli.program import on_terminal, within
from tests.driver.secured import failure, over_tls
from tests.driver.strangers import answers, listener, nobody
from tests.driver.transport.test_upgrade import answer
from tests.facts import Facts

COMMANDS = [["leader"], ["health"], ["demo", "SELECT 1"], ["drain", "--dry-run", "self"]]


@pytest.fixture
def wrong(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The options for a pair that no node knows, with paths as short as a user's."""
    pair = make(tmp_path, "wrong", "DNS:wrong")
    monkeypatch.chdir(Path(pair.cert).parent)
    return ["--cert", Path(pair.cert).name, "--key", Path(pair.key).name]


def cause_and_hint(*words: str) -> tuple[str, str]:
    done = on_terminal(*words)
    assert (done.code, len(done.stdout.splitlines()) <= 7) == (3, True), done
    cause, _, hint = " ".join(done.stdout.split()).partition("hint: ")
    assert "SHA-256" not in hint
    return cause, hint


@pytest.mark.parametrize("command", COMMANDS, ids=lambda words: words[0])
def test_each_mistake_has_its_cause_and_its_remedy(tls_cluster, wrong, command) -> None:
    words, trust = ["-s", ",".join(tls_cluster.addresses), *command], ["--ca", str(tls_cluster.cert)]
    assert cause_and_hint(*words, *wrong, *trust) == (
        Facts("all 3 nodes reject", "CN=wrong", wrong[1]),
        Facts("the nodes share", "CN=dqshell-sandbox", "removed", "-v"),
    )
    assert cause_and_hint(*words, *wrong) == (Facts("all 3 nodes", "not trusted"), Facts("the nodes share", "--ca"))
    assert cause_and_hint(*words, *wrong, "--pin", wrong[1]) == (Facts("all 3 nodes", "pinned"), Facts("--pin"))
    assert cause_and_hint(*words, *trust) == (Facts("all 3 nodes require a certificate"), Facts("--cert", "--key"))
    assert cause_and_hint(*words) == (Facts("all 3 nodes", "no certificate"), Facts("TLS", "--cert"))


def test_tls_against_plain_nodes_of_which_one_is_down(cluster, wrong) -> None:
    with nobody() as down:
        cause, hint = cause_and_hint("-s", ",".join([*cluster.addresses, down]), *wrong, "leader")
    assert (cause, hint) == (Facts("3 of 4 nodes", "TLS", down, "refused"), Facts("--transport tcp"))


def test_an_expired_certificate_on_either_side(tmp_path: Path) -> None:
    authority = make(tmp_path, "authority", authority=True)
    expired = make(tmp_path, "expired", "DNS:node", issuer=authority, until="20210101000000Z")
    valid = make(tmp_path, "valid", "DNS:node", issuer=authority)

    def said(theirs: Pair, ours: Pair) -> tuple[str, str]:
        with listener(over_tls(theirs, trusts=authority.cert)) as address:
            return cause_and_hint("-s", address, "-c", ours.cert, "-k", ours.key, "--ca", theirs.cert, "leader")

    assert said(valid, expired) == (Facts("rejects our certificate", "has expired"), Facts("clocks", "renew"))
    assert said(expired, valid) == (Facts("not trusted", "has expired"), Facts("Renew"))


def test_an_https_server_that_forbids_us_is_a_mismatch_but_one_that_is_not_ready_is_none(tmp_path: Path) -> None:
    pair = make(tmp_path, "ours", "DNS:cluster")
    for status, is_mismatch in ("403 Forbidden", True), ("503 Service Unavailable", False):
        with listener(over_tls(pair, answers(answer(status)), trusts=None)) as address:
            assert (failure(address, Tls(*pair), "lxd").mismatch is not None) == is_mismatch


def test_programs_get_each_node_and_both_fingerprints(tls_cluster, wrong) -> None:
    words = ["-s", ",".join(tls_cluster.addresses), *wrong, "--ca", str(tls_cluster.cert)]
    error = json.loads(within(*words, "--errors", "json", "leader").stderr)
    assert (len(error["report"]), error["advice"].count("SHA-256")) == (3, 2)
    assert within(*words, "health").stdout.count("problem: ") == 3


@pytest.mark.parametrize("command", ["doctor", "report"])
def test_other_examinations_have_the_remedy_and_no_fingerprint(tls_cluster, wrong, command) -> None:
    done = within("-s", ",".join(tls_cluster.addresses), *wrong, "--ca", str(tls_cluster.cert), command)
    said = done.stdout + done.stderr
    assert (said, "The node's certificate is CN" in said) == (Facts("the nodes share", "health -v"), False)


def test_later_advice_replaces_the_short_one(tmp_path: Path) -> None:
    pair = make(tmp_path, "ours", "DNS:cluster")
    with listener(over_tls(pair)) as address:
        mismatch = failure(address, Tls(ca=pair.cert)).mismatch
    error = NoLeader("no leader").amended(mismatch=mismatch)
    assert error.amended(context="line 1").mismatch == mismatch is not None
    assert error.amended(advice="Wait.").mismatch is None
