"""`kube delete`, `undelete` and `restore` write the rows that k8s-dqlite would, and nothing else."""

import io
import json
import tarfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from dqshell.driver import Session
from dqshell.errors.classes import ConnectionLost, NotLeader
from dqshell.output.console import Console
from dqshell.sandbox.local import Sandbox
from dqshell.tools.kube.commands import write
from dqshell.tools.kube.writing import statements
from tests.cli.program import Finished, within
from tests.conftest import STEADY_LATENCY_MS, ClusterFactory
from tests.facts import Facts
from tests.tools.kube.conftest import File, Running
from tests.tools.kube.shop import SET, WEB
from tests.tools.kube.table import (
    BEGUN,
    ENCRYPTED,
    NEW_INDEX,
    OLD_PAIR,
    encode,
    key_of,
    lease,
    owned_by,
    terminating,
    thing,
)

SHOP = thing("Namespace", "shop")
POD = thing("Pod", "shop/web-1-a", owned_by(SET) | {"finalizers": ["example.com/keep"]})


def _map(name: str, uid: str = "", **data: str) -> dict[str, Any]:
    return thing("ConfigMap", name, {"uid": uid} if uid else {}, data=data)


def _delete_shop(live: Running, *contents: dict[str, Any]) -> None:
    live.put(terminating(SHOP), *map(terminating, contents))
    live.delete(*contents, SHOP)


def _dbctl(path: Path, keys: dict[str, bytes], without: str = "") -> str:
    with tarfile.open(path, "w:gz") as tar:
        folder = tarfile.TarInfo("backup-1")
        folder.type = tarfile.DIRTYPE
        tar.addfile(folder)
        for number, (key, value) in enumerate(keys.items()):
            for name, content in ((f"{number}.data", value), (f"{number}.key", key.encode())):
                member = tarfile.TarInfo(f"backup-1/{name}")
                member.size = len(content)
                if name != without:
                    tar.addfile(member, io.BytesIO(content))
    return str(path)


@pytest.mark.parametrize("indexes", [NEW_INDEX, OLD_PAIR])
def test_the_rows_are_those_of_k8s_dqlite(
    cluster: Sandbox, database: str, file: File, indexes: tuple[str, ...]
) -> None:
    first, second = _map("shop/a", v="1"), _map("shop/a", v="2")
    with Session(cluster.addresses, database, create=True) as session:
        live = Running(session, indexes)
        for table in (live, file):
            table.put(SHOP, first)
        for _ in range(2):
            live.kube("delete", "cm", "a", "-n", "shop", "-y")
            live.kube("undelete", "cm/a", "-n", "shop", "-y")
            file.delete(first)
            file.put(first)
        file.put(second)
        live.kube("restore", file.path, "-y")
        live.kube("delete", "cm", "a", "-n", "shop", "-y")
        file.delete(second)
        assert live.rows() == file.rows()


@pytest.mark.parametrize("command", ["delete", "undelete", "restore"])
def test_nothing_is_written_without_consent(live: Running, file: File, command: str) -> None:
    live.put(SHOP, _map("shop/delete"), _map("shop/undelete"))
    live.delete(_map("shop/undelete"))
    file.put(SHOP)
    before = live.rows()
    words = [command, file.path] if command == "restore" else [command, "cm", command, "-n", "shop"]
    assert "admission" in live.kube(*words, code=7).stdout
    assert "configmaps shop/" in live.kube(*words, "--dry-run", "--readonly").stdout
    assert "read-only" in live.kube(*words, "-y", "--readonly", code=7).first
    assert live.rows() == before


def test_a_key_that_changes_after_the_plan_is_left_alone(
    live: Running, file: File, monkeypatch: pytest.MonkeyPatch
) -> None:
    theirs = [_map(f"shop/{name}", v="theirs") for name in ("changed", "deleted", "created")]
    live.put(_map("shop/changed"), _map("shop/deleted"))
    file.put(_map("shop/changed", v="old"), _map("shop/created"), _map("shop/quiet"))
    monkeypatch.setattr(Console, "confirm", lambda *_: live.put(*theirs))
    done = live.kube("restore", file.path, code=1)
    assert done.stdout.endswith("\ncreated 1 object\n")
    assert [f"shop/{name}" in done.first for name in ("changed", "deleted", "created", "quiet")] == [True] * 3 + [False]
    assert live.current().items() >= {key_of(one): encode(one) for one in (*theirs, _map("shop/quiet"))}.items()
    theirs[:] = [_map("shop/deleted", v="theirs again")]
    live.kube("delete", "cm", "deleted", "-n", "shop", code=7)
    assert live.current()[key_of(theirs[0])] == encode(theirs[0])


def test_a_damaged_or_encrypted_value_can_be_deleted_but_only_the_encrypted_one_comes_back(live: Running) -> None:
    live.put(SHOP)
    for name, value, code in (("cut", encode(POD)[:40], 1), ("locked", ENCRYPTED, 0)):
        live.write(f"/registry/secrets/shop/{name}", value)
        live.kube("delete", "secret", name, "-n", "shop", "-y")
        live.kube("undelete", "secret", name, "-n", "shop", "-y", code=code)
    assert {key: value for key, value in live.current().items() if "secrets" in key} == {
        "/registry/secrets/shop/locked": ENCRYPTED
    }


@pytest.mark.parametrize("action", ["delete", "restore without it", "restore with it"])
def test_a_damaged_value_is_not_copied_into_the_next_row(live: Running, file: File, action: str) -> None:
    """tests/peers/test_kube_datastore.py shows that an API server accepts what is written instead."""
    sound = _map("shop/a", v="1")
    live.put(SHOP)
    live.write(key_of(sound), encode(sound)[:40])
    file.put(SHOP, *[sound] * (action == "restore with it"))
    words = ["delete", "cm", "a", "-n", "shop"] if action == "delete" else ["restore", file.path]
    assert live.kube(*words, "-y").stderr == ""
    *_, old_value = live.rows()[-1]
    assert old_value.startswith(b"k8s\0\n\x0f\n\x02v1\x12\tConfigMap\x12\x0b\n\t\n\x01a\x1a\x04shop")
    if action == "delete":
        assert live.kube("undelete", "cm", "a", "-n", "shop", "-y", code=1).stderr == Facts("shop/a", "damaged")
    assert live.current() == file.current()


def test_a_restart_is_advised_if_the_tombstone_may_be_unreadable(live: Running) -> None:
    of_another_kind = encode(POD)[:40]
    for value in (b"", b"k8s\0", b"k8s\0\n\x0f", b'{"kind":', of_another_kind, ENCRYPTED):
        live.write("/registry/secrets/shop/a", value)
        done = live.kube("delete", "secret", "a", "-n", "shop", "-y", "-q")
        assert done.stderr == Facts("shop/a", "restart the API server")


def test_a_namespace_comes_back_with_what_it_had_and_owners_first(live: Running) -> None:
    service = thing("Service", "shop/web", spec={"clusterIPs": ["192.0.2.1"]})
    contents = [POD, SET, WEB, service, _map("shop/a")]
    live.put(SHOP, *contents, _map("shop/earlier"), _map("other/a"))
    live.delete(_map("shop/earlier"))
    live.put(thing("Service", "other/new", spec=service["spec"]))
    before = live.current()
    live.put(thing("Event", "shop/e"))
    _delete_shop(live, *contents, thing("Event", "shop/e"))
    assert "undelete namespace shop" in live.kube("undelete", "cm", "a", "-n", "shop", "-y", code=7).stderr
    assert "192.0.2.1, which the Service other/new now uses" in live.kube("undelete", "ns", "shop", "-y").stderr
    del before[key_of(POD)]  # its ReplicaSet makes a new one
    assert live.current() == before
    assert [row[1] for row in live.rows()[-5:]] == list(map(key_of, (SHOP, _map("shop/a"), WEB, SET, service)))
    assert "nothing to do" in live.kube("undelete", "ns", "shop", "-y").stdout


def test_a_namespace_of_which_a_part_is_compacted_comes_only_from_elsewhere(live: Running, file: File) -> None:
    for table in (live, file):
        table.put(SHOP, _map("shop/a"), _map("shop/b"))
    before = file.current()
    file.put(terminating(SHOP))  # the backup is from the middle of the deletion
    file.delete(_map("shop/a"))
    _delete_shop(live, _map("shop/a"), _map("shop/b"))
    live.compact(live.revision() - 2)
    assert "--directory" in live.kube("undelete", "ns", "shop", "-y", code=7).stderr
    live.put(thing("Namespace", "shop", {"uid": "made again"}))
    live.kube("undelete", "ns", "shop", "-y", "--directory", file.path)
    assert live.current().keys() == before.keys()


@pytest.mark.slow
def test_the_log_of_a_node_has_what_compaction_removed(fresh_cluster: ClusterFactory, tmp_path: Path) -> None:
    node, begun = fresh_cluster(1, STEADY_LATENCY_MS), int(time.time()) - 30
    with Session(node.addresses, "k8s", create=True) as session:
        live = Running(session, OLD_PAIR)
        live.put(lease(begun), SHOP, _map("shop/a", v="1"), lease(begun + 10), _map("shop/a", v="2"), lease(begun + 20))
        before = live.current()
        _delete_shop(live, _map("shop/a", v="2"))
        live.compact()
        live.kube("undelete", "ns", "shop", "-y", code=1)
        live.kube("undelete", "ns", "shop", "-y", "--directory", node.directory)
        assert live.current() == before
        live.kube("restore", node.directory, "--at", f"@{begun + 10}", "-y")
        assert live.json("get", "cm", "a", "-n", "shop")["data"] == {"v": "1"}
    offline = ["-n", "shop", "-o", "json", "--directory", node.directory]
    changes = json.loads(within("kube", "history", "cm", "a", *offline).stdout)
    assert [one["change"] for one in changes] == ["created", "changed", "changed", "deleted", "created", "changed"]
    then = within("kube", "get", "cm", "a", *offline, "--at", str(changes[1]["entry"]))
    assert json.loads(then.stdout)["data"] == {"v": "2"}
    assert within("archive", node.directory, str(tmp_path / "archive")).code == 0
    offline[-1] = str(tmp_path / "archive")
    then = within("kube", "get", "cm", "a", *offline, "--at", f"@{begun + 10}")
    assert (json.loads(then.stdout)["data"], "warning" in then.stderr) == ({"v": "1"}, False), then


@pytest.mark.slow
def test_an_archive_is_read_further_back_until_it_has_the_deletion(
    fresh_cluster: ClusterFactory, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    node, archive = fresh_cluster(1, STEADY_LATENCY_MS), str(tmp_path / "archive")
    monkeypatch.setattr(write, "_RECENT_ARCHIVE_ENTRIES", 2)
    with Session(node.addresses, "k8s", create=True) as session:
        live = Running(session)
        live.put(SHOP, _map("shop/a"))
        before = live.current()
        _delete_shop(live, _map("shop/a"))
        live.compact()
        for number in range(1200):  # beyond a snapshot of the node
            session.run(f"PRAGMA user_version = {number}")
            if number % 600 == 599:
                assert within("archive", node.directory, archive).code == 0
        live.kube("undelete", "cm", "never", "-y", "--directory", archive, code=1)
        live.kube("undelete", "ns", "shop", "-y", "--directory", archive)
        assert live.current() == before


@pytest.mark.parametrize("form", ["sqlite", "dbctl"])
def test_restore_writes_only_the_difference(live: Running, file: File, tmp_path: Path, form: str) -> None:
    many = [_map(f"shop/m{number}", v="x" * 3000) for number in range(150)]
    file.put(SHOP, lease(BEGUN), _map("shop/same"), _map("shop/changed"), _map("shop/replaced"), *many)
    live.put(SHOP, _map("shop/same"), _map("shop/changed", v="1"), _map("shop/replaced", "2"), _map("other/new"))
    before = live.put(lease(BEGUN + 99))
    path = file.path if form == "sqlite" else _dbctl(tmp_path / "backup-1.tar.gz", file.current())
    live.kube("restore", path, "-y", "-n", "shop")
    assert key_of(_map("other/new")) in live.current()
    live.kube("restore", path, "-y")
    assert live.current() == file.current() | {key_of(lease(0)): encode(lease(BEGUN + 99))}
    assert [row[0] for row in live.rows()] == list(range(1, before + 150 + 4 + 1))
    assert [row[2:4] for row in live.rows() if "replaced" in row[1]] == [(1, 0), (0, 1), (1, 0)]
    assert "nothing to do" in live.kube("restore", path).stdout


def test_a_backup_that_lacks_something_would_delete_it_and_is_refused(
    live: Running, file: File, tmp_path: Path
) -> None:
    live.put(SHOP, POD)
    before, path = live.rows(), tmp_path / "backup-1.tar.gz"
    assert "no objects" in live.kube("restore", file.path, "-y", code=7).first
    assert "is empty" in live.kube("restore", _dbctl(path, {}), "-y", code=1).first
    for name in ("1.key", "2.data"):
        assert "incomplete" in live.kube("restore", _dbctl(path, live.current(), name), "-y", code=1).first
    whole = Path(_dbctl(path, live.current())).read_bytes()
    for end in (len(whole) // 2, len(whole) - 5):
        path.write_bytes(whole[:end])
        live.kube("restore", str(path), "-y", code=1)
    assert live.rows() == before


def test_a_backup_is_called_damaged_only_if_it_is(live: Running, file: File) -> None:
    file.put(SHOP, _map("shop/a"))
    file.connection.executescript(
        """CREATE INDEX newer ON kine(lease); PRAGMA writable_schema=ON;
        UPDATE sqlite_master SET sql = replace(sql, 'lease)', 'lease ^ future)') WHERE name = 'newer'"""
    )
    assert "index newer" in live.kube("restore", file.path, "-y").stderr
    assert live.current() == file.current()
    before, path = live.rows(), Path(file.path)
    path.write_bytes(path.read_bytes().replace(b"configmaps/shop/a", b"configmaps/shop/b", 1))
    assert "integrity check" in live.kube("restore", file.path, "-y", code=1).stderr
    assert live.rows() == before


@pytest.mark.parametrize(("failure", "code", "words"), [(ConnectionLost, 5, "UNKNOWN"), (NotLeader, 1, "not done")])
def test_a_failure_in_the_middle_says_how_much_was_written(
    live: Running, file: File, monkeypatch: pytest.MonkeyPatch, failure: type[Exception], code: int, words: str
) -> None:
    file.put(*[_map(f"shop/m{number}") for number in range(40)])
    insert = statements._insert

    def fail_the_second(kine: Any, batch: Any, written: statements.WriteResult) -> bool:
        if written.done:
            raise failure("gone")
        return insert(kine, batch, written)

    with monkeypatch.context() as patch:
        patch.setattr(statements, "_insert", fail_the_second)
        done = live.kube("restore", file.path, "-y", code=code)
    assert f"done before: {live.revision() - 2} of 40 changes" in done.first
    assert words in done.first
    live.kube("restore", file.path, "-y")
    assert live.current() == file.current()
    assert live.revision() == 42


def test_the_log_counts_the_writes_and_names_no_object(live: Running, caplog: pytest.LogCaptureFixture) -> None:
    live.put(SHOP, _map("shop/private-name", v="private-value"))
    with caplog.at_level("DEBUG", "dqshell.tools.kube"):
        live.kube("delete", "cm", "private-name", "-n", "shop", "-y")
    assert Facts("1 steps", "written", "0 were skipped") in caplog.messages
    assert "private" not in caplog.text
    assert "shop" not in caplog.text


# `kube undelete --directory` where a node's log has the rows of an object, but no tombstone.


WANTED = thing("ConfigMap", "shop/wanted")
REVOKED = thing("rbac.authorization.k8s.io/v1/RoleBinding", "shop/revoked")


class Node(Running):
    directory: str

    def undelete(self, *words: str, code: int = 0) -> Finished:
        return self.kube("undelete", *words, "-y", "--directory", self.directory, code=code)

    def delete_unseen(self, *objects: dict) -> None:
        """Delete and compact in one transaction. As at the beginning of a log, the tombstones never show."""
        self.session.run("BEGIN")
        self.delete(*objects)
        self.compact()
        self.session.run("COMMIT")

    def has(self, *objects: dict) -> list[bool]:
        return [key_of(one) in self.current() for one in objects]


@pytest.fixture
def node(fresh_cluster: ClusterFactory) -> Iterator[Node]:
    cluster = fresh_cluster(1, STEADY_LATENCY_MS)
    with Session(cluster.addresses, "k8s", create=True) as session:
        node = Node(session)
        node.directory = cluster.directory
        node.put(SHOP, WANTED, REVOKED)
        node.compact()
        yield node


@pytest.mark.parametrize("by_sql", [False, True])
def test_an_earlier_deletion_comes_back_only_by_its_name(node: Node, by_sql: bool) -> None:
    node.delete_unseen(REVOKED)
    if by_sql:
        node.session.run("DELETE FROM kine WHERE name LIKE '%/shop%'")
    else:
        node.put(terminating(SHOP))
        node.delete(WANTED, SHOP)
    node.compact()
    words = "rolebindings revoked -n shop"
    assert node.undelete("ns", "shop").stderr.splitlines() == [Facts("left out"), Facts(words)]
    assert node.has(SHOP, WANTED, REVOKED) == [True, True, False]
    assert node.undelete(*words.split()).stderr == Facts("may have changed again before it was deleted")
    assert node.has(REVOKED) == [True]


def test_what_a_separate_statement_has_deleted_comes_back_with_a_warning(node: Node) -> None:
    node.put(terminating(SHOP))
    node.session.run("DELETE FROM kine WHERE name = ?", (key_of(REVOKED),))
    node.delete(WANTED, SHOP)
    node.compact()
    assert node.undelete("ns", "shop").stderr.splitlines() == [Facts("deleted separately", "shop/revoked")]
    assert node.has(SHOP, WANTED, REVOKED) == [True] * 3


def test_a_namespace_whose_deletion_is_before_the_log_is_not_taken_for_whole(node: Node) -> None:
    node.delete_unseen(REVOKED, WANTED, SHOP)
    assert node.undelete("ns", "shop", code=7).stderr == Facts("compaction has removed a part")
