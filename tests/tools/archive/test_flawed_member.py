"""An archive never trades a good file of a member for a bad one, and has keys only on request."""

import os
import shutil
import sqlite3
import subprocess
from collections.abc import Callable
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from dqshell import applications
from dqshell.node_data.places.packed import MEMBER
from dqshell.tools.recovery.member_flaws import flaw_of, misfits
from dqshell.tools.recovery.saved_member import SavedFile, lacking_files, read_member
from tests.config.machines import cluster_yaml, write
from tests.facts import Facts
from tests.tools.archive.test_member import ADDRESSES, ONE, TWO, Machine, pem_pair, sound_content, write_pair

NAMES = ["shop", "lxd", "microk8s", "k8s", "microceph", "juju"]  # one for each list of files

ACCIDENTS: dict[str, Callable[[bytes], bytes]] = {
    "empty": lambda _: b"",
    "zeros": lambda content: bytes(len(content)),
    "cut": lambda content: content[: len(content) // 2 + 1],
    "other text": lambda _: b"No space left on device\n",
}


def sound_member(path: Path, name: str) -> tuple[Machine, Path]:
    """A member with all the files that it needs, and their root."""
    machine = Machine(path, name)
    files = (applications.by_name(name) or applications.PLAIN).files
    root = Path(files.root_of(str(machine.data)))
    if name != "lxd":
        for pattern in files.needed + files.lasting:
            file = pattern.replace("*.conf", "runtime.conf").replace("*", "m1")
            if not (root / file).exists():
                write(root, file, sound_content(file))
        write(machine.data, "cluster.yaml", cluster_yaml(ADDRESSES))
    return machine, root


def saved_member(path: Path, name: str) -> tuple[Machine, Path]:
    machine, root = sound_member(path, name)
    done = machine.archive("-q", "--with-keys")
    assert (done.code, done.stderr) == (0, "")
    return machine, root


def openssl(*words: str, given: bytes = b"") -> bytes:
    return subprocess.run(["openssl", *words], input=given, capture_output=True, check=True).stdout


@pytest.mark.sampled(3)
@pytest.mark.parametrize("name", NAMES)
def test_no_file_is_replaced_by_a_bad_one(tmp_path: Path, name: str) -> None:
    machine, root = saved_member(tmp_path, name)
    before = machine.kept
    for file in before:
        content = (root / file).read_bytes()
        for accident in [*ACCIDENTS, "missing"]:
            if accident == "other text" and file.startswith(("args/", "credentials/")):
                continue  # any text may be right there
            if accident == "cut" and file.startswith("args/"):
                continue  # it looks like an edit
            if accident == "missing":
                (root / file).unlink()
            else:
                (root / file).write_bytes(ACCIDENTS[accident](content))
            done = machine.archive("-q", "--with-keys")
            assert (done.code, done.stderr, machine.kept) == (1, Facts(file), before), (file, accident)
        (root / file).write_bytes(content)
    assert machine.archive("-q", "--with-keys").code == 0


@pytest.mark.parametrize("file", ["args/kubelet", "args/containerd-env", "args/extra/settings.yaml"])
def test_a_file_of_arguments_may_get_shorter_and_lose_its_final_newline(tmp_path: Path, file: str) -> None:
    machine, root = sound_member(tmp_path, "microk8s")
    for content in "flags: --v=2 --debug\n", "flags: --v=2":
        write(root, file, content)
        done = machine.archive("-q", "--with-keys")
        assert (done.code, done.stderr, machine.kept[file].decode()) == (0, "", content)


@pytest.mark.parametrize("options", [[], ["--with-keys"]])
@pytest.mark.parametrize("half", ["crt", "key"])
def test_a_pair_stays_until_both_halves_are_renewed(tmp_path: Path, half: str, options: list[str]) -> None:
    lxd, root = saved_member(tmp_path, "lxd")
    before = lxd.kept
    write(root, f"cluster.{half}", pem_pair("renewed")[half == "key"])
    write(root, "server.uuid", "0a1b2c3d-0000-4000-8000-0123456789ab")
    done = lxd.archive("-q", *options)
    assert (done.code, done.stderr) == (1, Facts("cluster.key", "cluster.crt"))
    assert lxd.kept == {**before, "server.uuid": (root / "server.uuid").read_bytes()}
    write_pair(root, "cluster", "renewed")
    done = lxd.archive("-q", *options)
    assert (done.code, done.stderr, lxd.kept["cluster.crt"].decode()) == (0, "", pem_pair("renewed")[0])


def test_a_new_certificate_does_not_join_the_key_that_stays(tmp_path: Path) -> None:
    lxd, root = saved_member(tmp_path, "lxd")
    before = lxd.kept
    write_pair(root, "cluster", "renewed")
    write(root, "cluster.key", "")
    assert (lxd.archive().code, lxd.kept, lxd.verify().code) == (1, before, 0)


def test_a_damaged_page_of_local_db_is_noticed(tmp_path: Path) -> None:
    lxd, root = saved_member(tmp_path, "lxd")
    before = lxd.kept
    with (root / "database/local.db").open("r+b") as file:
        file.seek(2 * 4096)
        file.write(b"\xff" * 4096)
    assert (lxd.archive("-q").code, lxd.kept) == (1, before)


def test_the_archive_names_the_application_whose_files_have_gone(tmp_path: Path) -> None:
    lxd, root = saved_member(tmp_path, "lxd")
    (root / "database/local.db").unlink()
    done = lxd.run("archive", "-q", lxd.data, lxd.to)
    assert (done.code, done.stderr) == (1, Facts("local.db", "missing"))


def test_other_members_may_leave_the_truststore_but_not_this_one(tmp_path: Path) -> None:
    machine, root = sound_member(tmp_path, "microceph")
    other = yaml.safe_dump({"name": "m2", "address": TWO, "certificate": pem_pair("m2")[0]}, sort_keys=False)
    write(root, "truststore/m2.yaml", other)
    write_pair(root, "certificates/extra")
    machine.archive("--with-keys")
    write(root, "truststore/m2.yaml", other.partition("certificate")[0])
    assert machine.archive("-q").stderr == Facts("m2.yaml", "cut short")
    write(root, "truststore/m2.yaml", other)
    (root / "truststore/m1.yaml").rename(root / "away")
    assert machine.archive("-q").stderr == Facts("m1.yaml", "missing")
    (root / "away").rename(root / "truststore/renamed.yaml")
    (root / "truststore/m2.yaml").unlink()
    shutil.rmtree(root / "certificates")
    done = machine.archive("-q", "--with-keys")
    assert (done.code, done.stderr) == (0, "")
    assert [path for path in machine.kept if path.startswith(("trust", "cert"))] == ["truststore/renamed.yaml"]


@pytest.mark.parametrize(("key", "code"), [("", 1), ("renewed", 1), ("no key", 0)])
@pytest.mark.parametrize("name", ["lxd", "shop"])
def test_verify_reads_the_saved_files(tmp_path: Path, name: str, key: str, code: int) -> None:
    machine, _ = saved_member(tmp_path, name)
    saved = read_member(str(machine.to))
    content = pem_pair(key)[1] if key == "renewed" else key
    saved = replace(saved, files={**saved.files, "cluster.key": SavedFile(content.encode())})
    (machine.to / MEMBER).write_bytes(saved.encode())
    done = machine.verify()
    assert (done.code, done.stderr) == (code, Facts("cluster.key", "cannot be brought back"))
    assert lacking_files(saved.application, saved) == ["cluster.key"]
    assert machine.archive("--with-keys").code == 0
    assert machine.verify().stdout == Facts("can be brought back", ONE)


def test_a_first_run_fails_if_it_cannot_save_a_usable_key(tmp_path: Path) -> None:
    lxd, root = sound_member(tmp_path, "lxd")
    write(root, "cluster.key", "")
    assert lxd.archive("-q").code == 0
    done = lxd.archive("-q", "--with-keys")
    assert (done.code, done.stderr) == (1, Facts("cluster.key", "empty"))


def test_a_secret_that_is_only_named_like_a_key_is_no_flaw(tmp_path: Path) -> None:
    shop, root = sound_member(tmp_path, "shop")
    for secret in "one secret", "another":
        write(root, "session.key", secret)
        done = shop.archive("-q", "--with-keys")
        assert (done.code, done.stderr, shop.kept["session.key"].decode()) == (0, "", secret)
    assert shop.verify().stderr == ""


@pytest.mark.parametrize("kind", ["rsa", "ed25519", "ec -pkeyopt ec_paramgen_curve:P-384"])
def test_a_key_is_sound_in_each_of_its_forms(tmp_path: Path, kind: str) -> None:
    path = tmp_path / "key"
    certificate = openssl("req", "-x509", "-newkey", *kind.split(), "-nodes", "-subj", "/CN=x", "-keyout", str(path))
    pem = path.read_bytes()
    der = openssl("pkcs8", "-topk8", "-nocrypt", "-outform", "DER", given=pem)
    plain = [pem, der, openssl("pkey", "-outform", "DER", given=pem)]
    for key in plain:
        assert (flaw_of("a.key", key), misfits({"a.key": key, "a.crt": certificate})) == (None, {})
        assert misfits({"a.key": key, "a.crt": pem_pair("first")[0].encode()})


def test_a_file_that_is_not_listed_as_public_needs_with_keys(tmp_path: Path) -> None:
    shop, root = sound_member(tmp_path, "shop")
    write(root, "client.crt", pem_pair("first")[0])
    done = shop.archive()
    assert (done.code, done.stderr) == (0, Facts("client.crt", "--with-keys"))
    assert sorted(shop.kept) == ["cluster.crt", "cluster.yaml", "info.yaml"]
    shop.archive("--with-keys")
    assert (shop.archive().stderr, "client.crt" in shop.kept) == (Facts("still has", "client.crt"), True)


def test_a_deleted_row_of_local_db_is_not_copied(tmp_path: Path) -> None:
    lxd, root = sound_member(tmp_path, "lxd")
    lxd.local(f"INSERT INTO config VALUES ('a', '{'sesame' * 2000}')")
    with closing(sqlite3.connect(root / "database/local.db")) as local:
        local.executescript("PRAGMA secure_delete=OFF; DELETE FROM config WHERE key = 'a'")
    assert b"sesame" in (root / "database/local.db").read_bytes()
    lxd.archive()
    assert b"sesame" not in lxd.kept["database/local.db"]


@pytest.mark.parametrize("is_first", [True, False])
def test_the_keys_that_a_killed_run_has_left_are_removed(tmp_path: Path, is_first: bool) -> None:
    lxd, _ = sound_member(tmp_path, "lxd")
    if not is_first:
        lxd.archive()
    write(lxd.to, f"{MEMBER}.partial", pem_pair("first")[1])
    assert (lxd.archive().code, list(lxd.to.glob("*.partial"))) == (0, [])


def test_microk8s_keeps_its_folders_of_arguments_and_its_switches(tmp_path: Path) -> None:
    machine, root = sound_member(tmp_path, "microk8s")
    nested = ["args/certs.d/registry.invalid/hosts.toml", "args/cni-network/cni.yaml", "args/a/.hidden"]
    for path in nested:
        write(root, path, "a: 1\n---\nb: 2\n")
    for path in "var/lock/no-cert-reissue", "var/lock/stopped.lock", "args/ctr", "args/a/image":
        write(root, path, "")
    os.truncate(root / "args/a/image", 1 << 25)
    (root / "args/a/loop").symlink_to("..")
    machine.archive()
    assert [path for path in machine.kept if path.startswith(("args", "var/lock"))] == ["var/lock/no-cert-reissue"]
    done = machine.archive("--with-keys")
    assert (done.code, done.stderr) == (0, Facts("left out", "args/a/image"))
    assert {*nested, "args/ctr"} <= set(machine.kept)
    assert not [path for path in machine.kept if "loop" in path]
    shutil.rmtree(root / "args/certs.d")
    done = machine.archive("-q", "--with-keys")
    assert (done.code, done.stderr, nested[0] in machine.kept) == (0, "", False)


def test_what_microk8s_and_its_users_do_every_day_fails_no_run(tmp_path: Path) -> None:
    machine, root = sound_member(tmp_path, "microk8s")
    emptied = ["credentials/cluster-tokens.txt", "var/lock/no-cert-reissue", "args/a/log"]
    for path in *emptied, "args/a/grows":
        write(root, path, "something\n")
    write_pair(root, "args/certs.d/host/client")
    assert machine.archive("--with-keys").code == 0
    for path in emptied:
        write(root, path, "")
    os.truncate(root / "args/a/grows", 1 << 25)
    (root / "args/certs.d/host/client.crt").rename(root / "args/certs.d/host/client.cert")
    (root / "args/var").symlink_to("../var")
    done = machine.archive("-q", "--with-keys")
    assert (done.code, done.stderr, [machine.kept[path] for path in emptied]) == (0, "", [b""] * 3)
    assert not [path for path in machine.kept if "grows" in path or "metadata" in path]


def test_leftover_keys_are_named_but_fail_no_run(tmp_path: Path) -> None:
    shop, root = sound_member(tmp_path, "shop")
    write(root, "license.key", "")
    write(root, "old.crt", pem_pair("first")[0])
    write(root, "old.key", pem_pair("renewed")[1])
    for done in shop.archive("--with-keys"), shop.verify():
        assert (done.code, done.stderr) == (0, Facts("license.key", "old.key", "ignore this warning if the member"))
    assert shop.verify().stdout == Facts("can be brought back")
    assert shop.archive("-q", "--with-keys").stderr == shop.verify("-q").stderr == ""


@pytest.mark.parametrize("key", ["", "renewed"])
def test_jujus_server_pem_stays_unless_the_new_one_has_its_key(tmp_path: Path, key: str) -> None:
    juju, root = saved_member(tmp_path, "juju")
    before = juju.kept
    write(root, "server.pem", pem_pair("first")[0] + (key and pem_pair(key)[1]))
    done = juju.archive("-q", "--with-keys")
    assert (done.code, done.stderr, juju.kept) == (1, Facts("server.pem"), before)
