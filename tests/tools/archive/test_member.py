"""An archive keeps the files that make up a member, and `recover` puts them back. See also tests/hosts."""

import json
import os
import re
import shutil
import sqlite3
import subprocess
from contextlib import closing
from dataclasses import replace
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from dqshell import applications
from dqshell.data_directory.configuration import encode_configuration
from dqshell.data_directory.segments import COMMAND, CONFIGURATION
from dqshell.node_data.places.packed import MEMBER
from dqshell.tools.archive.commands import _directory_state
from dqshell.tools.recovery.other_members import MemberAnswers
from dqshell.tools.recovery.saved_member import SavedFile, read_member
from tests import certificates
from tests.cli.program import Finished, within
from tests.config import machines
from tests.config.machines import write
from tests.data_directory.build import Database, Home, segment
from tests.facts import Facts
from tests.tools.archive.recorded_node import THREE

ONE, TWO, _ = ADDRESSES = [member.address for member in THREE.members]
KEYS = ["cluster.key", "server.key"]
PROMISE = "leads within seconds"


@cache
def pem_pair(name: str) -> tuple[str, str]:
    """A certificate and its key, which are the same for the same name."""
    with TemporaryDirectory() as home:
        pair = certificates.make(Path(home), name)
        return Path(pair.cert).read_text("ascii"), Path(pair.key).read_text("ascii")


def write_pair(root: Path, stem: str, name: str = "first") -> None:
    for extension, text in zip(("crt", "key"), pem_pair(name), strict=True):
        write(root, f"{stem}.{extension}", text)


def sound_content(path: str) -> str:
    """What a file of a member with this name may contain."""
    certificate, key = pem_pair("first")
    if path.endswith((".crt", ".key", ".pem", "system-identity")):
        return {".crt": certificate, ".pem": certificate + key}.get(Path(path).suffix, key)
    if path.endswith((".yaml", ".conf")):
        return f"name: m1\naddress: {ONE}\n"
    if path.endswith(".config"):
        return "clusters: [one]\nusers: [admin]\n"
    return "--some=setting\n"


class Machine:
    """The files of the first member of an application, and their archive."""

    def __init__(self, path: Path, name: str, *tables: str) -> None:
        application = applications.by_name(name)
        self.name, self.root, self.to = name, path / "root", path / "to"
        self.home = self.root / (application.directories[-1][1:] if application else "srv/shop")
        self.data = self.home / (application.data if application else "")
        if name == "lxd":
            machines.lxd(self.root, addresses=ADDRESSES)
            self.local("UPDATE raft_nodes SET role = 1 WHERE role = 2")  # a stand-by, as the archive of a spare fails
            self.local(f"CREATE TABLE config AS SELECT 'cluster.https_address' AS key, '{ONE}' AS value")
            write_pair(self.home, "server", "server")
            write_pair(self.home, "cluster")
        else:
            write(self.data, "info.yaml", f"Address: {ONE}\nID: 1\n")
        Home(self.data)
        change = Database(path / "db.bin.db").run(*(f"CREATE TABLE {table}(a)" for table in ("t", *tables)))
        entries = [(1, CONFIGURATION, encode_configuration(THREE)), (1, COMMAND, change)]
        (self.data / f"{1:016}-{2:016}").write_bytes(segment(entries))

    def local(self, sql: str) -> list[tuple]:
        with closing(sqlite3.connect(self.home / "database/local.db")) as local, local:
            return local.execute(sql).fetchall()

    def run(self, *words: object) -> Finished:
        return within(*map(str, words), DQSHELL_ROOT=str(self.root))

    def archive(self, *options: str) -> Finished:
        return self.run("-C", self.name, "archive", self.data, self.to, *options)

    def verify(self, *options: str) -> Finished:
        return self.run("archive", "--verify", self.to, *options)

    def recover(self, *options: str, keep: str = ONE) -> Finished:
        return self.run("recover", "--yes", self.to, "--keep", keep, *options)

    def come_back(self, *options: str) -> Finished:
        """Lose everything, recover, and run those of the steps that move files."""
        shutil.rmtree(self.root)
        done = self.recover(*options)
        assert done.code == 0, done
        for command in re.findall(r"(?m): ((?:chown|mkdir|tar) .*)$", done.stdout):
            subprocess.run(["sh", "-ec", command], check=True)
        return done

    @property
    def kept(self) -> dict[str, bytes]:
        return {path: file.content for path, file in read_member(str(self.to)).files.items()}


@pytest.fixture(autouse=True)
def nobody_is_asked(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("dqshell.tools.recovery.commands.recover_command.ask_members", lambda *_: MemberAnswers())


@pytest.fixture
def lxd(tmp_path: Path) -> Machine:
    return Machine(tmp_path, "lxd", "nodes", "nodes_roles")


def test_keys_are_kept_only_on_request(lxd: Machine) -> None:
    write(lxd.home, "server.ca", "-----BEGIN EC PRIVATE KEY-----")
    done = lxd.archive()
    assert (done.code, done.stderr) == (0, Facts(*KEYS, "--with-keys"))
    assert sorted(lxd.kept) == ["cluster.crt", "database/local.db", "server.crt"]
    assert lxd.archive().stderr == ""
    done = lxd.verify()
    assert (done.code, done.stderr) == (0, Facts("cannot be brought back", *KEYS))
    assert lxd.verify("-q").stderr == ""

    (lxd.to / MEMBER).chmod(0o644)
    assert lxd.archive("--with-keys").stderr == ""
    assert (lxd.to / MEMBER).stat().st_mode & 0o777 == 0o600
    assert lxd.verify().stdout == Facts("LXD can be brought back", ONE, "volumes")
    [verdict] = json.loads(lxd.verify("-f", "json").stdout)
    assert verdict["application"] == {"name": "lxd", "member": ONE, "lacks": []}


def test_only_a_change_is_written_and_a_key_stays_while_it_is_in_use(lxd: Machine) -> None:
    lxd.archive("--with-keys")
    before = {path: path.stat().st_ino for path in lxd.to.iterdir()}
    lxd.archive()
    assert {path: path.stat().st_ino for path in lxd.to.iterdir()} == before
    write_pair(lxd.home, "cluster", "renewed")
    assert lxd.archive().stderr == Facts("cluster.key", "--with-keys")
    assert lxd.kept["cluster.crt"].decode() == pem_pair("renewed")[0]
    assert ("cluster.key" in lxd.kept, "server.key" in lxd.kept) == (False, True)
    assert set(lxd.to.iterdir()) == set(before)


def test_every_notices_a_new_certificate_of_an_idle_node(lxd: Machine) -> None:
    for path in lxd.home.rglob("*"):
        os.utime(path, (1, 1))
    before = _directory_state(str(lxd.data), "lxd")
    os.utime(lxd.home / "server.crt", (2, 2))
    assert _directory_state(str(lxd.data), "lxd") != before


@pytest.mark.parametrize("accident", ["another member", "server.crt", "database/local.db"])
def test_a_complete_copy_is_not_replaced_by_an_incomplete_one(lxd: Machine, accident: str) -> None:
    lxd.archive("--with-keys")
    before = lxd.kept
    if accident == "another member":
        lxd.local(f"UPDATE config SET value = '{TWO}'")
        write_pair(lxd.home, "server", "another")
    else:
        (lxd.home / accident).unlink()
        assert lxd.archive("--with-keys").code == 1
    done = lxd.archive()
    code, said = (0, "not the member's certificates and settings") if accident == "another member" else (1, accident)
    assert (done.code, done.stderr, lxd.kept) == (code, Facts(said, MEMBER), before)
    if accident == "another member":
        assert done.stderr == Facts("run again with --with-keys")
        assert (lxd.archive("--with-keys").code, lxd.kept != before) == (0, True)


@pytest.mark.parametrize("journal", ["delete", "wal"])
def test_local_db_has_exactly_what_was_committed(lxd: Machine, journal: str) -> None:
    with closing(sqlite3.connect(lxd.home / "database/local.db")) as local:
        local.executescript(f"PRAGMA journal_mode={journal}; CREATE TABLE t AS SELECT 1; BEGIN; DELETE FROM t")
        assert lxd.archive("--with-keys").code == 0
    lxd.come_back()
    assert lxd.local("SELECT * FROM t") == [(1,)]


def test_the_steps_put_the_member_back_as_the_only_voter(lxd: Machine) -> None:
    lxd.archive("--with-keys")
    assert lxd.come_back().stdout == Facts(PROMISE, "lxc cluster remove")
    assert lxd.local("SELECT address, role FROM raft_nodes") == [(ONE, 0)]
    assert [(lxd.home / key).stat().st_mode & 0o777 for key in KEYS] == [0o600, 0o600]
    assert not (lxd.data / MEMBER).exists()


def test_the_recovered_keys_are_private_and_an_undo_brings_the_archive_back(lxd: Machine) -> None:
    lxd.archive("--with-keys")
    before = lxd.kept
    (lxd.to / MEMBER).chmod(0o644)
    lxd.recover()
    assert (lxd.to / MEMBER).stat().st_mode & 0o777 == 0o600
    assert (lxd.run("recover", "--undo", "--yes", lxd.to).code, lxd.kept) == (0, before)


def test_an_older_archive_gets_no_promise_until_the_next_run(lxd: Machine) -> None:
    lxd.archive()
    (lxd.to / MEMBER).unlink()
    done = lxd.verify("-q")
    assert (done.code, done.stderr) == (1, Facts("LXD cannot", "local.db", *KEYS))
    done = lxd.recover()
    assert (done.code, done.stderr, PROMISE in done.stdout) == (0, Facts("lacks", "local.db", *KEYS), False)
    lxd.run("recover", "--undo", "--yes", lxd.to)
    lxd.archive("--with-keys")
    assert lxd.verify().stderr == ""


@pytest.mark.parametrize(
    ("keep", "options", "said"), [(TWO, [], f"--keep {ONE}"), (ONE, ["--move", f"{ONE}=n9.invalid:1"], "addresses")]
)
def test_the_files_serve_for_no_other_address(lxd: Machine, keep: str, options: list[str], said: str) -> None:
    lxd.archive("--with-keys")
    done = lxd.recover(*options, keep=keep)
    assert (done.code, done.stderr, PROMISE in done.stdout) == (0, Facts(said), False)


def test_the_files_of_a_former_member_do_not_count(lxd: Machine) -> None:
    lxd.local("UPDATE config SET value = 'n9.invalid:1'")
    lxd.archive("--with-keys")
    done = lxd.verify("-q")
    assert (done.code, done.stderr) == (1, Facts("cannot be brought back", "n9.invalid:1"))


def test_a_file_that_the_member_itself_lacked_fails_the_verification(lxd: Machine) -> None:
    (lxd.home / "server.crt").unlink()
    lxd.archive()
    done = lxd.verify("-q")
    assert (done.code, done.stderr) == (1, Facts("cannot be brought back", "server.crt"))


def test_a_data_directory_without_its_files_gets_no_promise(lxd: Machine) -> None:
    (lxd.home / "server.key").unlink()
    shutil.copytree(lxd.data, lxd.to)
    assert lxd.recover("-C", "lxd").stderr == Facts("not checked", "local.db")
    done = lxd.run("-C", "lxd", "recover", "--yes", "--keep", ONE)
    assert (done.code, done.stderr, PROMISE in done.stdout) == (0, Facts("lacks server.key"), False)


@pytest.mark.parametrize("damage", ["checksum", "cut", "path"])
def test_damaged_files_are_reported_not_used_and_written_again(lxd: Machine, damage: str) -> None:
    lxd.archive("--with-keys")
    sound = (lxd.to / MEMBER).read_bytes()
    outside = replace(read_member(str(lxd.to)), files={"../outside": SavedFile(b"")})
    contents = {"checksum": sound[:-8] + bytes(8), "cut": sound[:200], "path": outside.encode()}
    (lxd.to / MEMBER).write_bytes(contents[damage])
    done = lxd.verify()
    assert (done.code, done.stderr) == (1, Facts(MEMBER, "damaged"))
    assert lxd.recover("--dry-run").stdout == Facts(MEMBER, "lacks")
    lxd.archive("--with-keys")
    assert lxd.verify().code == 0


def test_a_program_of_go_dqlite_gets_its_files_and_their_owner(tmp_path: Path) -> None:
    shop = Machine(tmp_path, "shop")
    machines.go_dqlite(shop.data, "", ADDRESSES, key="the key")
    owner = os.geteuid() or 54321
    for path in shop.data, *shop.data.iterdir():
        os.chown(path, owner, -1)
    shop.archive("--with-keys")
    shop.come_back()
    assert {path.stat().st_uid for path in (shop.data, *shop.data.iterdir())} == {owner}
    assert (shop.data / "cluster.key").read_text() == "the key"
    assert (ONE in (shop.data / "info.yaml").read_text(), TWO in (shop.data / "cluster.yaml").read_text()) == (1, 0)


@pytest.mark.parametrize(
    "name", [application.name for application in applications.ALL if not application.files.is_tested]
)
def test_the_other_applications_get_their_files_back_without_a_promise(tmp_path: Path, name: str) -> None:
    machine = Machine(tmp_path, name)
    files = applications.by_name(name).files
    root = Path(files.root_of(str(machine.data)))
    paths = [pattern.replace("*", "runtime") for pattern in files.needed + files.secret]
    for path in paths:
        write(root, path, sound_content(path))
        if path.endswith(".key"):
            write_pair(root, path.removesuffix(".key"))
    machine.archive()
    assert not [path for path in machine.kept if path.endswith((".key", ".conf", ".pem"))]
    machine.archive("--with-keys")
    assert machine.verify().stdout == Facts("never tested")
    assert PROMISE not in machine.come_back("-C", name, "--force").stdout
    assert all((root / path).exists() for path in paths)
