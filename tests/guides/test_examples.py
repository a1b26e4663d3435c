"""The `sh` blocks of the guides that need no more than a sandbox, from their text."""

import gzip
import json
import shlex
import shutil
import time
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox
from tests.cli.program import ROOT, within
from tests.config import machines
from tests.conftest import STEADY_LATENCY_MS, running_sandbox
from tests.driver.proxy import Proxy
from tests.facts import Facts
from tests.guides.reader import Reader, plain_lines
from tests.hosts.pages import block, line
from tests.tools.kube.table import Table, key_of, lease, thing

pytestmark = pytest.mark.slow

LIBRARY = """
CREATE TABLE people(id INTEGER PRIMARY KEY, name TEXT);
CREATE TABLE books(title TEXT, year INTEGER, owner REFERENCES people);
INSERT INTO people VALUES (1, 'Ada');
INSERT INTO books VALUES ('Emma', 1815, 1), ('Solaris', 1961, NULL);
"""


def sql(reader, text, database="library"):
    done = within("-s", reader.addresses[0], database, text)
    assert done.code == 0, done
    return done.stdout


@pytest.fixture
def reader(fresh_cluster, tmp_path):
    addresses = fresh_cluster(1).addresses
    reader = Reader(tmp_path, addresses, DQSHELL_SERVERS=addresses[0])
    sql(reader, LIBRARY)
    return reader


@pytest.mark.parametrize("command", [command.partition("#")[0].strip() for _, command in plain_lines()])
def test_a_plain_line_succeeds(command, fresh_cluster, tmp_path):
    addresses = fresh_cluster(latency_ms=STEADY_LATENCY_MS).addresses
    reader = Reader(tmp_path, addresses, DQSHELL_SERVERS=",".join(addresses))
    sql(reader, LIBRARY)
    reader.type(command)


def test_backup_and_restore(reader):
    reader.run(block("data", "backup --verify"))
    reader.run(block("data", "--keep 7"))
    assert len(list(reader.home.glob("backups/library-*.db.zst"))) == 1
    reader.run(block("data", "| gzip"))
    assert b"Solaris" in gzip.decompress((reader.home / "library.db.gz").read_bytes())
    sql(reader, "DELETE FROM books")
    reader.type(block("data", "restore --force --dry-run"))
    assert sql(reader, "SELECT count(*) FROM books") == "2\n"
    sql(reader, "DELETE FROM books; CREATE TABLE later AS SELECT 7")
    reader.type(block("data", "library.db library --table"))
    assert sql(reader, "SELECT count(*) FROM books, later") == "2\n"


def test_diff(reader):
    reader.run(block("data", "backup --verify"))
    sql(reader, "DELETE FROM books WHERE title = 'Solaris'; UPDATE people SET name = 'Ida'")
    sql(reader, "INSERT INTO people (name) VALUES ('Bob'); ALTER TABLE people ADD born DATE")
    summary, table = block("data", "dqshell diff library.db").splitlines()
    assert f"```text\n{reader.run(summary, code=6).stdout}```" in (ROOT / "docs/guides/data.md").read_text()
    assert "-> 'Ida'" in reader.run(table, code=6).stdout


def test_import(reader):
    (reader.home / "books.csv").write_text("title,year\nFiasco,1986\n")
    (reader.home / "books.tsv").write_text("Eden\t1959\t\\N\n")
    reader.install("generate", """#!/bin/sh\necho '{"kind": "loan"}'\n""")
    reader.run(block("data", "generate |"))
    reader.run(line("data", "import library books.tsv"))
    assert sql(reader, "SELECT title FROM books WHERE owner IS NULL") == "Solaris\nFiasco\nEden\n"
    assert sql(reader, "SELECT kind FROM events") == "loan\n"
    (reader.home / "people.csv").write_text("id,name\n1,Ada Lovelace\n2,Bob\n")
    reader.run(block("data", "--on-conflict"))
    assert sql(reader, "SELECT name FROM people") == "Ada Lovelace\nBob\n"


def test_export(reader):
    assert json.loads(reader.run(block("data", "| jq")).stdout) == [{"title": "Emma", "year": 1815, "owner": 1}]
    assert gzip.decompress((reader.home / "books.csv.gz").read_bytes()).startswith(b"title,year,owner")


def test_dumps(reader):
    reader.run("sqlite3 old.db 'CREATE TABLE shelves AS SELECT 7'")
    reader.run(block("data", "old.db"))
    assert "Solaris" in (reader.home / "library.sql").read_text()
    assert sql(reader, "SELECT * FROM shelves") == "7\n"
    reader.run(block("data", "-o copies"))
    assert any(b"Solaris" in file.read_bytes() for file in (reader.home / "copies").iterdir())


def test_size_and_references(reader):
    assert reader.run(block("data", ".references")).stdout == Facts("people", "books", "owner")


def test_scripts(reader):
    reader.variables["title"] = "Gravity's Rainbow"
    reader.run(block("scripts", "--param"))
    assert sql(reader, "SELECT title FROM books WHERE year = 1996") == "Gravity's Rainbow\n"
    assert reader.run(block("scripts", "dqshell leader -f json")).stdout == f"{reader.addresses[0]}\n"


def test_looking_up_outcomes(reader):
    assert "unknown" in reader.run(block("scripts", "dqshell errors")).stdout
    assert within("-s", reader.addresses[0], "--exactly-once", "--yes", "library", "DELETE FROM books").code == 0
    reader.run(block("scripts", "dqshell settle"))


def test_checking_the_settings(reader):
    config = reader.home / "config.toml"
    config.write_text(reader.localized(block("reaching", "[clusters.prod]")))
    reader.variables["DQSHELL_CONFIG"] = str(config)
    assert reader.addresses[0] in reader.run(block("reaching", "dqshell config check")).stdout


def test_removing_the_sandbox(tmp_path, free_port):
    reader = Reader(tmp_path)
    directory = tmp_path / ".local/state/dqshell/sandbox"
    reader.run(f"dqshell sandbox up --nodes 1 --port {free_port}")
    with Sandbox.open(directory):
        reader.run(block("tutorial", "dqshell sandbox down"))
        assert not directory.exists()


def test_each_way_to_name_the_nodes_opens_a_prompt(reader):
    del reader.variables["DQSHELL_SERVERS"]
    machines.write(reader.home, "/var/lib/app/cluster.yaml", machines.cluster_yaml(reader.addresses))
    assert (
        reader.type(block("reaching", "app/cluster.yaml library")).count(f"library@{reader.addresses[0]}> .quit") == 3
    )


def test_tunnels(cluster, tmp_path):
    command = line("reaching", "dqshell --via")
    with ExitStack() as stack:
        tunnels = [stack.enter_context(closing(Proxy(address))) for address in cluster.addresses]
        for port, tunnel in enumerate(tunnels, 19001):
            assert f"=127.0.0.1:{port} " in command
            command = command.replace(f"=127.0.0.1:{port} ", f"={tunnel.address} ")
        assert Reader(tmp_path, cluster.addresses).run(command).stdout == Facts("green")
        assert all(tunnel.wires for tunnel in tunnels)


def test_completion(tmp_path):
    reader = Reader(tmp_path)
    compinit = "autoload -Uz compinit; compinit -u; "  # without -u, it may ask about this machine's folders
    for shell, setup, question, answer in [
        ("bash", line("install", "bash_source"), "complete -p dqshell", "dqshell"),
        ("zsh -f", compinit + line("install", "zsh_source"), "echo $_comps[dqshell]", "_dqshell"),
        ("fish --no-config", line("install", "fish_source"), "complete -C 'dqshell tra'", "transfer"),
    ]:
        script = shlex.quote(f"{setup}\n{question}")
        assert answer in reader.run(f"{shell} -c {script}").stdout


def test_the_models_of_juju(fresh_cluster, tmp_path):
    reader = Reader(tmp_path, fresh_cluster(1).addresses)
    machines.write(tmp_path, "/var/lib/juju/dqlite/cluster.yaml", machines.cluster_yaml(reader.addresses))
    uuid = "10000000-0000-4000-8000-000000000000"
    sql(reader, f"CREATE TABLE model AS SELECT '{uuid}' AS uuid, 'shop' AS name, 'ada' AS qualifier", "controller")
    sql(reader, "CREATE TABLE unit AS SELECT 'web/0' AS name", uuid)
    listed, *rows = reader.run(block("applications", "juju models")).stdout.splitlines()
    assert (listed, rows) == (Facts("shop", uuid), ["web/0", "shop|web/0"])


NAMESPACE = thing("Namespace", "shop")
CLAIM = thing("PersistentVolumeClaim", "shop/data")
POD = thing("Pod", "default/web")


@pytest.fixture
def microk8s(launcher, tmp_path):
    """A reader, and Kubernetes' table, on a node with the files of MicroK8s. No Kubernetes runs."""
    with running_sandbox(1, STEADY_LATENCY_MS, launcher, tls=True) as cluster:
        backend = tmp_path / machines.MICROK8S.lstrip("/")
        backend.parent.mkdir(parents=True)
        backend.symlink_to(cluster.nodes[0].home)
        (backend / "cluster.yaml").write_text(machines.cluster_yaml(cluster.addresses))
        for name in "cluster.crt", "cluster.key":
            for folder in backend, tmp_path:
                shutil.copy(Path(cluster.directory, name), folder)
        with Session(cluster.addresses, "k8s", network=cluster.network, create=True) as session:
            table = Table(lambda text, params: session.run(text, params).fetchall())
            table.put(NAMESPACE, CLAIM, POD, lease(time.time()))
            yield Reader(tmp_path, cluster.addresses), table


def test_reaching_microk8s_by_name_and_by_its_certificate(microk8s):
    reader, _ = microk8s
    assert reader.run(block("reaching", "dqshell profiles")).stdout == Facts("microk8s", "voter")
    assert f"k8s@{reader.addresses[0]}>" in reader.type(block("reaching", "-k cluster.key", {"library": "k8s"}))


def test_looking_at_kubernetes(microk8s):
    reader, _ = microk8s
    assert "leases" in reader.run(block("microk8s", "for Canonical Kubernetes")).stdout
    assert "lease" in reader.run(line("microk8s", "kube history lease")).stdout
    with reader.terminal(line("microk8s", "kube top --watch")) as screen:
        screen.wait_for(lambda: "revision" in screen.received, "the first look")


def test_deleting_and_undeleting_objects(microk8s):
    reader, table = microk8s
    before = set(table.current())
    table.write("/registry/secrets/shop/broken", b"k8s\0\xff")
    reader.type(block("microk8s", "delete secret"))
    table.delete(CLAIM)
    reader.type(block("microk8s", "undelete pvc"))
    assert set(table.current()) == before
    table.delete(CLAIM, NAMESPACE)
    table.put(lease(time.time()))
    table.compact()
    reader.type(block("microk8s", "undelete namespace"))
    assert key_of(NAMESPACE) in table.current()


def test_restoring_and_exporting_objects(microk8s):
    reader, table = microk8s
    reader.run("dqshell -C microk8s backup k8s backup.db")
    table.delete(CLAIM)
    reader.type(block("microk8s", "kube restore"))
    assert key_of(CLAIM) in table.current()
    assert "web" in reader.run(block("microk8s", "kube export manifests")).stdout
    assert any("PersistentVolumeClaim" in file.read_text() for file in (reader.home / "manifests").rglob("*.yaml"))
