"""What holds for the Debian package and for the tarball, as root and as a user, on a machine without Python."""

import json
import re
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import openpyxl
import pytest

from tests import certificates
from tests.conftest import reserved_ports
from tests.deb.fresh_root import Root

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800)]

PROJECT = Path(__file__).parents[2]
UNPACKED = "/home/ada/my tools/dqshell"
HANDSHAKE = """
import socket, ssl, sys, threading
server, (one, other) = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), socket.socketpair()
server.load_cert_chain(*sys.argv[1:])
threading.Thread(target=server.wrap_socket, args=(one, True)).start()
client = ssl.create_default_context()
client.verify_flags &= ~ssl.VERIFY_X509_STRICT
connection = client.wrap_socket(other, server_hostname="etcd.invalid")
"""


@dataclass(frozen=True)
class Form:
    file: Path
    program: str
    tree: str
    share: str


@dataclass(frozen=True)
class User:
    root: Root
    name: str

    def run(self, *words: str, code: int = 0, **variables: str) -> str:
        """Run a program in the user's home directory."""
        home = "/root" if self.name == "root" else f"/home/{self.name}"
        become = "setpriv", "--reuid", self.name, "--regid", self.name, "--init-groups", "env", "-C", home
        return self.root.run(*become, *words, code=code, HOME=home, **variables)


@pytest.fixture(scope="module")
def machine(root: Root) -> Root:
    root.install("libdqlite-dev", "locales", "passwd")
    root.run("localedef", "-i", "de_DE", "-f", "ISO-8859-1", "de_DE")
    root.run("useradd", "--create-home", "ada")
    (root / "/etc/sudoers.d/ada").write_text("ada ALL=(ALL) NOPASSWD: ALL\nDefaults !fqdn\n")
    return root


@pytest.fixture(scope="module", params=["tarball", "deb"])
def form(request: pytest.FixtureRequest, machine: Root, package: Path, tarball: Path) -> Iterator[Form]:
    """One form is installed at a time. In the end, none of its files may have changed, and none be new."""
    if request.param == "deb":
        machine.install(package)
        form = Form(package, "/usr/bin/dqshell", "/usr/lib/dqshell", "/usr/share")
    else:
        unpack = 'mkdir "my tools" && tar -C "my tools" --touch -xf "$0"'
        User(machine, "ada").run("sh", "-c", unpack, machine.copy(tarball))
        machine.run("ln", "-s", f"{UNPACKED}/bin/dqshell", "/usr/local/bin")
        form = Form(tarball, f"{UNPACKED}/bin/dqshell", UNPACKED, f"{UNPACKED}/share")
    machine.run("sh", "-c", "! command -v python3 && ! command -v gcc")
    files = machine.run("find", form.tree, "-printf", "%p %T@\n")
    yield form
    assert machine.run("find", form.tree, "-printf", "%p %T@\n") == files
    if request.param == "deb":
        machine.run("apt-get", "purge", "--yes", "dqshell")
    else:
        machine.run("rm", "-r", "/home/ada/my tools", "/usr/local/bin/dqshell")


@pytest.fixture(scope="module", params=["root", "ada"])
def user(request: pytest.FixtureRequest, machine: Root, form: Form) -> Iterator[User]:
    """The user has a sandbox with TLS, and in it the database `shop`."""
    user = User(machine, request.param)
    with reserved_ports() as port:
        user.run("dqshell", "sandbox", "up", "--tls", "--port", str(port))
        try:
            sql(user, "CREATE TABLE books(title)", "--yes")
            yield user
        finally:
            user.run("dqshell", "sandbox", "down")


def sql(user: User, text: str, *options: str, **variables: str) -> str:
    return user.run("dqshell", "-C", "sandbox", *options, "shop", text, **variables)


def libraries_of_nodes(root: Root) -> set[str]:
    """The files that the nodes in the root have mapped, by their paths inside."""
    maps = ""
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            if (process / "root").samefile(root.path) and b"node.py" in (process / "cmdline").read_bytes():
                maps += (process / "maps").read_text()
    return {path.removeprefix(str(root.path)) for path in re.findall(r" (/.*)", maps)}


def test_it_is_at_most_40_mb(form: Form) -> None:
    assert form.file.stat().st_size <= 40_000_000


def test_each_module_has_its_byte_code(machine: Root, form: Form) -> None:
    tree = machine / form.tree
    assert len(list(tree.rglob("*.pyc"))) == len(list(tree.rglob("*.py"))) > 1000


def test_it_has_no_path_of_this_machine(machine: Root, form: Form) -> None:
    machine.run("grep", "-rlF", "-e", f"{PROJECT}/", "-e", "/tmp/tmp.", "-e", f"{Path.home()}/.", form.tree, code=1)
    tree = machine / form.tree
    headers = subprocess.check_output(["readelf", "-d", tree / "libexec/python", *tree.rglob("*.so*")], text=True)
    searched = ":".join(re.findall(r"PATH\).*\[(.*)\]", headers)).split(":")
    assert {folder.partition("/")[0] for folder in searched} == {"$ORIGIN"}
    crypto = next(tree.glob("lib/libcrypto.so.*")).read_bytes()
    assert b'OPENSSLDIR: "/usr/lib/dqshell/ssl"' in crypto


def test_it_has_the_licences_and_the_pinned_libraries(machine: Root, form: Form) -> None:
    licences = machine / f"{form.share}/doc/dqshell/licenses"
    for name in "dqshell", "python", "openssl", "zstd", "libffi", "mypy":
        assert list(licences.glob(f"{name}-[0-9]*/LICENSE*")), name
    pins = dict(re.findall(r"(?m)^(\S+)==(\S+)", (PROJECT / "tests/constraints.txt").read_text()))
    for name in "click", "openpyxl", "python-dateutil", "pyyaml":
        assert list((licences / f"{name}-{pins[name]}").iterdir())


def test_every_module_of_dqshell_finds_what_it_imports(machine: Root, form: Form) -> None:
    script = """if True:
        import compression.bz2, compression.lzma, compression.zstd, dqshell, pkgutil, sys
        for module in pkgutil.walk_packages(dqshell.__path__, "dqshell."):
            if module.name not in ("dqshell.__main__", "dqshell.sqlalchemy", "dqshell.alembic"):
                __import__(module.name)
                for name in list(vars(sys.modules[module.name])):
                    getattr(sys.modules[module.name], name)  # which carries out a lazy import
    """
    machine.run(f"{form.tree}/libexec/python", "-c", script)


def test_the_root_certificates_are_the_machines(machine: Root, form: Form, tmp_path: Path) -> None:
    authority = certificates.make(tmp_path, "authority", authority=True)
    pair = certificates.make(tmp_path, "etcd", "DNS:etcd.invalid", issuer=authority)
    words = f"{form.tree}/libexec/python", "-c", HANDSHAKE, *(machine.copy(Path(file)) for file in pair)
    machine.run(*words, code=1)
    trusted = machine / "/usr/local/share/ca-certificates/test.crt"
    shutil.copy(authority.cert, trusted)
    machine.run("update-ca-certificates")
    machine.run(*words)
    trusted.unlink()
    machine.run("update-ca-certificates", "--fresh")


def test_the_command_in_the_help_shows_the_man_page(machine: Root, form: Form) -> None:
    command = machine.run("dqshell", "backup", "--help").splitlines()[-1]
    assert "INTEGRITY CHECKS" in machine.run("sh", "-c", command)


def test_advice_repeats_sudo_with_a_path_that_it_finds(machine: Root, form: Form) -> None:
    ada = User(machine, "ada")
    for program in "dqshell", form.program:
        said = ada.run("sh", "-c", 'sudo DQSHELL_CLUSTER=none "$0" doctor 2>&1 >/dev/null', program)
        [advice] = re.findall(r"(?m)^ +(sudo .*) health$", said)
        assert ada.run("sh", "-c", f"{advice} --version").startswith("dqshell ")
        assert (UNPACKED in advice) == (UNPACKED in program)


def test_doctor_names_what_is_carried_and_finds_all_in_order(user: User, form: Form) -> None:
    rows = json.loads(user.run("dqshell", "doctor", "-f", "json"))
    assert {row["state"] for row in rows} == {"ok"}
    found = {row["check"]: row["found"] for row in rows}
    assert found["long results"] == "compiled"
    names = (folder.name for folder in (user.root / f"{form.share}/doc/dqshell/licenses").iterdir())
    carried = dict(name.rsplit("-", 1) for name in names)
    versions = f"{carried['python']}, OpenSSL {carried['openssl']}, SQLite {carried['libsqlite']}"
    assert found["python"] == f"{versions}, {form.tree}/libexec/python"


def test_the_nodes_use_the_machines_libraries(user: User, form: Form) -> None:
    used = [path for path in libraries_of_nodes(user.root) if re.search(r"lib(dqlite|\w*sqlite|uv|lz4)", path)]
    assert len(used) == 4
    assert not [path for path in used if path.startswith(form.tree)]


def test_the_users_python_and_libraries_are_ignored_but_passed_on(user: User) -> None:
    places = ".", "mine", ".local/lib/python3.15/site-packages"
    spoil = "for p; do mkdir -p $p; for f in click.py sitecustomize.py $LIBRARIES; do echo no no >$p/$f; done; done"
    user.run("sh", "-c", spoil, "sh", *places, LIBRARIES="libssl.so.3 libcrypto.so.3 libffi.so.8")
    variables = "PYTHONPATH=mine", "PYTHONHOME=mine", "PYTHONINSPECT=1", "LD_LIBRARY_PATH=mine"
    own = user.run("env", *variables, "sh", "-c", "env")
    passed = user.run("env", *variables, "dqshell", "-C", "sandbox", "shop", ".shell env")
    assert sorted(passed.splitlines()) == sorted(own.splitlines())


def test_it_follows_a_locale_that_is_not_utf_8(user: User) -> None:
    script = r"""dqshell -C sandbox shop "$(printf "SELECT hex('\351')")" """
    assert user.run("sh", "-c", script, LC_ALL="de_DE") == "C3A9\n"


def test_the_time_zone_is_the_machines(user: User) -> None:
    user.root.run("ln", "-sf", "/usr/share/zoneinfo/Asia/Kathmandu", "/etc/localtime")
    assert "+05:45 " in user.run("sh", "-c", "rm -f trace; dqshell -C sandbox leader --trace trace && cat trace")


def test_under_the_name_dqlite_it_takes_the_options_of_go_dqlite(user: User, form: Form) -> None:
    user.run("ln", "-sf", form.program, "dqlite")
    words = "-C", "sandbox", "-f", "tabular", "shop", "SELECT 1, 2"
    assert user.run("./dqlite", *words) == "1|2\n"
    user.run("dqshell", *words, code=2)


def test_a_spreadsheet_is_imported_and_backed_up(user: User, tmp_path: Path) -> None:
    backup = f"{tmp_path.name}.db.zst"
    book = openpyxl.Workbook()
    for row in ["title", "year"], ["Solaris", 1961]:
        book.active.append(row)
    book.save(tmp_path / "novels.xlsx")
    user.run("dqshell", "-C", "sandbox", "import", "shop", user.root.copy(tmp_path / "novels.xlsx"))
    user.run("dqshell", "-C", "sandbox", "backup", "shop", backup)
    assert user.run("dqshell", backup, "SELECT * FROM novels") == "Solaris|1961\n"


def test_a_write_follows_a_failover_over_tls(user: User) -> None:
    leader = user.run("dqshell", "-C", "sandbox", "leader")
    script = "INSERT INTO books VALUES (1);\n.shell dqshell sandbox kill 1\nSELECT count(*) FROM books;\n"
    assert sql(user, script + "INSERT INTO books VALUES (2); SELECT count(*) FROM books;").endswith("1\n2\n")
    assert user.run("dqshell", "-C", "sandbox", "leader") != leader
