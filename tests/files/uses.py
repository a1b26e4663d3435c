"""List each way in which a command reads or writes a file, and make the files."""

import gzip
import shutil
import tarfile
from pathlib import Path
from typing import NamedTuple

from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox
from tests.addresses import NOBODY
from tests.cli.program import within
from tests.tools.kube.conftest import Running
from tests.tools.kube.table import encode, key_of, thing

ROWS = 300
TABLE = f"""CREATE TABLE t(n, text);
    WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < {ROWS})
    INSERT INTO t SELECT n, hex(randomblob(100)) FROM c"""


class Use(NamedTuple):
    """One command line, in which {} stands for the path.

    argument  the command and its parameter
    file      the name of the sample that it reads, or of what it writes
    inside    the files of a folder that are spoilt, as a pattern; or the ending of a file that lies beside it
    partly    a part of the file may be valid input, or the command can do without it
    offline   no servers are named
    ends_at   for a command that cannot succeed here: what it says once it has read the file
    """

    argument: str
    line: str
    file: str
    inside: str = ""
    partly: bool = False
    offline: bool = False
    ends_at: str = ""

    def __str__(self) -> str:
        return f"{self.argument} {self.file} {self.inside}".strip()


_RESTORE = "restore --force --yes {} d"
_IMPORT = "import --yes d {} --table loaded -H"
_ETCD = f"kube export --directory k8s.db --etcd https://{NOBODY}"
_ETCD_IS_DOWN = "refused"

READERS = [
    Use("sql database", "{} 'SELECT sum(length(text)) FROM t'", "d.db", offline=True),
    Use("sql database", "{} 'SELECT sum(length(text)) FROM t'", "d.db.gz", offline=True),
    Use("sql --directory", "--directory {} d 'SELECT count(*) FROM t'", "data.tgz", offline=True),
    Use("sql --directory", "--directory {} d 'SELECT count(*) FROM t'", "data", "0*-0*", partly=True, offline=True),
    Use("sql --read", "d --read {}", "script.sql", partly=True),
    Use("size --directory", "size --directory {}", "d.db", offline=True),
    Use("size --directory", "size --directory {}", "d.db.gz", offline=True),
    Use("backup file", "backup --verify {}", "d.db"),
    Use("backup file", "backup --verify {}", "d.db.gz"),
    Use("backup file", "backup --verify {}", "d.db", ".json"),
    Use("backup --directory", "backup d new.db --directory {}", "data.tgz"),
    Use("restore file", _RESTORE, "d.db"),
    Use("restore file", _RESTORE, "d.db.gz"),
    Use("restore file", _RESTORE, "d.db", ".json", partly=True),
    Use("import file", _IMPORT, "rows.csv", partly=True),
    Use("import file", _IMPORT, "rows.csv.gz"),
    Use("import file", _IMPORT, "rows.xlsx"),
    Use("inspect --directory", "inspect --directory {}", "data.tgz"),
    Use("inspect dir", "inspect {}", "data.tgz"),
    Use("inspect dir", "inspect {}", "data", "0*-0*", partly=True),
    Use("inspect dir", "inspect {}", "archive", "0*-0*", partly=True),
    Use("recover dir", "recover {} --dry-run --keep 1 --force", "data", "0*-0*", partly=True, offline=True),
    Use("history --directory", "history d --summary --directory {}", "data.tgz"),
    Use("compare --directory", "compare d --directory {} --directory data", "data.tgz"),
    Use("diff old", "diff {} d.db.gz", "d.db", offline=True),
    Use("diff new", "diff d.db {}", "d.db.gz", offline=True),
    Use("health --directory", "health --directory {}", "data", "metadata*", partly=True, ends_at="voter"),
    Use("report --directory", "report --directory {}", "data.tgz", partly=True),
    Use("archive dir", "archive {} new", "data", "0*-0*", partly=True),
    # The sample has the table kine, so the archive also needs the certificates of MicroK8s.
    Use("archive dir", "archive --verify {}", "archive", "0*-0*", ends_at="every point in time can be restored"),
    Use("archive --directory", "archive --directory {} new", "data", "0*-0*", partly=True),
    Use("kube get --directory", "kube get configmaps -A --directory {}", "k8s.db"),
    Use("kube get --directory", "kube get configmaps -A --directory {}", "k8s.db.gz"),
    Use("kube top --directory", "kube top --directory {}", "k8s.db"),
    Use("kube history --directory", "kube history --directory {}", "k8s.db"),
    Use("kube export --directory", "kube export new --directory {}", "k8s.db"),
    Use("kube undelete --directory", "kube undelete cm b -n shop --dry-run --database k8s --directory {}", "k8s.db"),
    Use("kube restore file", "kube restore {} --dry-run --database k8s", "k8s.db"),
    Use("kube export --etcd-ca", f"{_ETCD} --etcd-ca {{}}", "a.crt", ends_at=_ETCD_IS_DOWN),
    Use("kube export --etcd-cert", f"{_ETCD} --etcd-key a.key --etcd-cert {{}}", "a.crt", ends_at=_ETCD_IS_DOWN),
    Use("kube export --etcd-key", f"{_ETCD} --etcd-cert a.crt --etcd-key {{}}", "a.key", ends_at=_ETCD_IS_DOWN),
    Use("* --cert", "leader --cert {}", "a.crt"),
    Use("* --key", "leader --key {}", "a.key"),
    Use("* --ca", "leader --ca {}", "a.crt"),
    Use("* --pin", "leader --pin {}", "a.crt"),
    Use("* --servers", "leader --servers file://{}", "cluster.yaml", partly=True),
    Use("* --dir", "sandbox status --dir {}", "sandbox", "*.json"),
    Use("config check", "config check", "config.toml", partly=True),
    Use(".read", "d '.read {}'", "script.sql", partly=True),
    Use(".import", "--yes d '.import -H {} loaded'", "rows.csv.gz"),
    Use(".import", "--yes d '.import --csv {} loaded'", "rows.csv", partly=True),
    Use(".restore", "d '.restore --force --yes {}'", "d.db.gz"),
    Use(".health --directory", "d '.health --directory {}'", "data", "metadata*", partly=True, ends_at="voter"),
    Use(".compare --directory", "d '.compare --directory {} --directory data'", "data.tgz"),
]

# These give their file its name when it is complete. So an earlier file survives each failure.
WRITERS = [
    Use("backup file", "backup d {}", "out.db"),
    Use("backup file", "backup d {}", "out.db.gz"),
    Use("backup file", "backup d {} --directory data", "out.db.gz"),
    Use("export --output", "export d t -o {}", "out.csv"),
    Use("export file", "export d t {}", "out.csv"),
    Use("export --output", "export d t -o {}", "out.csv.gz"),
    Use("export --output", "export d t -o {}", "out.xlsx"),
    Use(".backup", "d '.backup {}'", "out.db"),
]

FOLDER_WRITERS = [
    Use("dump --output", "dump --leader d -o {}", "folder"),
    Use("archive to", "archive data {}", "folder"),
    Use("kube export dir", "kube export {} --directory k8s.db", "folder"),
]

# These write as they go, like a shell's > and >>.
STREAM_WRITERS = [
    Use(".output", "d '.output {}' 'SELECT * FROM t'", "out.txt"),
    Use(".once", "d '.once {}' 'SELECT * FROM t'", "out.txt"),
    Use(".excel", "d '.excel {}' 'SELECT * FROM t'", "out.xlsx"),
    Use(".log", "d '.log {}' '.timer on' 'SELECT 1'", "out.log"),
    Use("* --log", "backup --verify bare.db --log {}", "out.log", ends_at="bare.db.json"),
    Use("* --trace", "leader --trace {}", "out.log"),
    Use("import --reject", "import --yes d ragged.csv --table ragged -H --reject {}", "out.csv", ends_at="rejected"),
]


def fill(node: Sandbox) -> None:
    """Make the databases d and k8s."""
    with Session(node.addresses, "d", network=node.network, create=True) as session:
        for sql in TABLE.split(";"):
            session.run(sql)
    with Session(node.addresses, "k8s", network=node.network, create=True) as session:
        table = Running(session)
        for found in thing("Namespace", "shop"), thing("ConfigMap", "shop/a"):
            table.write(key_of(found), encode(found))
        if not node.tls:  # only the samples have it, so that there is something to bring back
            deleted = thing("ConfigMap", "shop/b")
            table.write(key_of(deleted), encode(deleted))


def make_samples(folder: Path, origin: Sandbox, node: Sandbox) -> None:
    """Make a good file of each kind from `origin`, which is stopped by that, and those that lead to `node`."""
    lines = [["backup", name, f"{folder}/{name}{ending}"] for name in ("d", "k8s") for ending in (".db", ".db.gz")]
    lines += [["export", "d", "t", "-o", f"{folder}/rows{ending}"] for ending in (".csv", ".xlsx")]
    for line in lines:
        done = within("-s", origin.addresses[0], *line)
        assert done.code == 0, done
    origin.stop(1)
    shutil.copytree(Path(origin.directory, "node1"), folder / "data")
    shutil.copytree(origin.directory, folder / "sandbox")
    assert within("archive", f"{folder}/data", f"{folder}/archive").code == 0
    with tarfile.open(folder / "data.tgz", "w:gz") as tar:
        tar.add(folder / "data", "data")
    shutil.copy(folder / "d.db", folder / "bare.db")
    shutil.copy(node.cert, folder / "a.crt")
    shutil.copy(node.key, folder / "a.key")
    (folder / "rows.csv.gz").write_bytes(gzip.compress((folder / "rows.csv").read_bytes()))
    (folder / "ragged.csv").write_text("n,text\n" + "1,a\n" * 20 + "1,2,3\n")
    (folder / "script.sql").write_text("SELECT 'a text that is cut off in the middle';\n")
    (folder / "cluster.yaml").write_text(f"- ID: 1\n  Address: {node.addresses[0]}\n  Role: 0\n")
    (folder / "config.toml").write_text(f"[clusters.prod]\nservers = '{node.addresses[0]}'\n")
