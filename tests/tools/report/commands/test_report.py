"""dqshell report: everything that a ticket needs, and nothing that must stay secret."""

from io import BytesIO, StringIO
from pathlib import Path
from time import monotonic

import pytest

from dqshell.cli.main import run
from dqshell.errors import Interrupted
from dqshell.errors.facts import ExitCode
from dqshell.sandbox.local import Sandbox
from dqshell.system.environment import Environment
from dqshell.tools.report.page import Report
from tests.addresses import NOBODY
from tests.cli.program import within
from tests.conftest import ClusterFactory
from tests.driver.nodes import leader_of
from tests.memory import Answers, Terminal, said

pytestmark = pytest.mark.slow

SECRET = "correct horse battery staple"
PARTS = ("Versions", "Health", "Nodes", "Members", "Databases", "Last elections", "Data directory", "Settings")


@pytest.mark.timing  # after 5 s, a report leaves the rest out
def test_it_has_no_key_and_no_row(tls_cluster: Sandbox, database: str) -> None:
    cert, key = (Path(path).read_text() for path in (tls_cluster.cert, tls_cluster.key))
    given = {"DQSHELL_SERVERS": ",".join(tls_cluster.addresses), "DQSHELL_CERT": cert, "DQSHELL_KEY": key}
    script = f"CREATE TABLE users(name TEXT, password TEXT); INSERT INTO users VALUES ('ann', '{SECRET}');"
    assert within(database, stdin=script, **given).code == 0
    home = tls_cluster.nodes[0].home
    done = within("report", "--directory", home, DQSHELL_DATABASE=database, **given)
    assert (done.code, done.stderr) == (0, "")
    assert [part for part in PARTS if f"\n## {part}" not in done.stdout] == []
    assert "Not available" not in done.stdout
    assert f"- {database}: " in done.stdout
    assert "  - users: 4.1 KB" in done.stdout
    assert f"{tls_cluster.addresses[2]}: no member -> " in done.stdout
    assert "- key: given (DQSHELL_KEY)" in done.stdout
    assert SECRET not in done.stdout
    lines = [line for line in (cert + key).splitlines() if line[:5] != "-----"]
    assert [line for line in lines if line[:20] in done.stdout] == []

    anonymous = within("report", "--anonymous", "--directory", home, **given)
    assert "| host1:" in anonymous.stdout
    assert "127.0.0.1" not in anonymous.stdout
    assert home not in anonymous.stdout


def test_anonymous_hides_expected_names_and_given_paths(tls_cluster: Sandbox) -> None:
    tls = ("-s", tls_cluster.addresses[0], "-c", tls_cluster.cert, "-k", tls_cluster.key)
    for directory in ("/home/ann acme/data", "acme/data"):
        done = within("report", "--anonymous", *tls, "--server-name", "acme", "--directory", directory)
        assert ("is not for" in done.stdout, "cannot read PATH:" in done.stdout) == (True, True), done
        assert "acme" not in done.stdout


def test_anonymous_hides_former_members(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(spares=1)
    servers, spare = ",".join(cluster.addresses[:3]), cluster.addresses[3]
    named = spare.replace("127.0.0.1", "localhost")
    for words in (("remove", spare), ("add", named, "--id", "77", "--force"), ("remove", named)):
        done = within("-s", servers, "--yes", *words)
        assert done.code == 0, done
    done = within("-s", servers, "report", "--anonymous", "--directory", cluster.nodes[0].home)
    assert "localhost" not in done.stdout
    assert f"ADDRESS:{spare.partition(':')[2]}: spare -> no member" in done.stdout


@pytest.mark.timing
def test_it_is_quick_and_says_what_is_missing(fresh_cluster: ClusterFactory, database: str) -> None:
    cluster = fresh_cluster()
    servers = ",".join(cluster.addresses)
    assert within("-s", servers, database, "CREATE TABLE t(a)").code == 0
    cluster.pause(leader_of(cluster))
    begun = monotonic()
    done = within("-s", servers, "report", DQSHELL_DATABASE=database)
    assert monotonic() - begun < 10
    assert (done.code, "no answer" in done.stdout or "does not answer" in done.stdout) == (0, True), done
    for node in cluster.nodes:
        cluster.kill(node.number)
    done = within("-s", servers, "report")
    assert (done.code, done.stdout.count("\n## ")) == (0, len(PARTS))
    assert "## Databases\n\nNot available: there is no leader\n" in done.stdout


def test_an_interrupt_ends_it(monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise, it would be one more part that cannot be had."""

    def interrupted(_: Report) -> None:
        raise Interrupted("interrupted")

    monkeypatch.setattr(Report, "_health", interrupted)
    environment = Environment(BytesIO(), StringIO(), StringIO(), {})
    assert run(["-s", NOBODY, "report"], environment) == ExitCode.INTERRUPTED


def test_it_works_without_a_cluster() -> None:
    done = within("report")
    assert (done.code, done.stdout.count("\n## ")) == (0, len(PARTS))
    assert "Not available: no servers" in done.stdout


def test_a_question_is_asked_once(tmp_path: Path) -> None:
    config = tmp_path / "config.toml"
    config.write_text(f"[clusters.prod]\nservers = '{NOBODY}'\n")
    variables = {"DQSHELL_CONFIG": str(config), "DQSHELL_ROOT": "/nowhere", "TERM": "xterm"}
    environment = Environment(Answers(b"n\n" * 9), StringIO(), Terminal(), variables)
    assert run(["report"], environment) == 7
    assert said(environment.stderr).count("[y/N]") == 1
    assert said(environment.stdout) == ""
