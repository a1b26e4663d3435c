"""What only the Debian package has: its places in the system, and the units. The tests run in their order."""

import shutil
import subprocess
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from dqshell.version import commit
from tests.conftest import reserved_ports
from tests.deb.fresh_root import VARIABLES, Root
from tests.screen import Screen
from tests.units import UNITS, commands

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800)]

MAN = Path(__file__).parents[2] / "man"
INSTALLED_UNITS = "/usr/lib/systemd/system"
ENABLED = "/etc/systemd/system"
FIRST_NODE = "/".join((VARIABLES["HOME"], ".local/state/dqshell/sandbox/node1"))


@pytest.fixture(scope="module", autouse=True)
def installed(root: Root, package: Path) -> None:
    root.install(package)


@pytest.fixture(scope="module")
def sandbox(root: Root) -> Iterator[str]:
    """The addresses of three nodes in the root. They have the database `shop`."""
    root.install("libdqlite-dev")  # as `doctor` advises
    with reserved_ports() as port:
        try:
            servers = root.run("dqshell", "sandbox", "up", "--port", str(port)).strip()
            sql = "CREATE TABLE books(title); INSERT INTO books VALUES ('Solaris')"
            root.run("dqshell", "-s", servers, "--yes", "shop", sql)
            yield servers
        finally:
            if (root / "/usr/bin/dqshell").exists():
                root.run("dqshell", "sandbox", "down")


def start(root: Root, service: str, **changed: str) -> None:
    for words in commands(root / f"{INSTALLED_UNITS}/dqshell-{service}@.service", "sandbox", **changed):
        root.run("env", "-u", "HOME", *words)


def complete(screen: Screen, word: str) -> None:
    """Press Tab until the word appears: the names of tables arrive in the background."""
    for _ in range(20):
        screen.type("\t")
        with suppress(TimeoutError):
            return screen.wait_for(lambda: screen.before_cursor.rstrip().endswith(word), word, 3.0)
    pytest.fail("\n".join([f"Tab does not offer {word}:", *screen.lines]))


@pytest.mark.skipif(not shutil.which("lintian"), reason="there is no lintian")
def test_lintian_finds_nothing(package: Path) -> None:
    words = ["lintian", "--fail-on", "error,warning"]
    if b"@" not in subprocess.check_output(["dpkg-deb", "--field", package, "Maintainer"]):
        # Debian's own archive demands a mail address, and pyproject.toml has none.
        tags = "malformed-contact,bogus-mail-host-in-debian-changelog,syntax-error-in-debian-changelog"
        words += ["--suppress-tags", tags]
    done = subprocess.run([*words, package], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_it_depends_only_on_what_every_debian_and_ubuntu_has(package: Path) -> None:
    depends = subprocess.check_output(["dpkg-deb", "--field", package, "Depends"], text=True)
    assert depends == "libc6 (>= 2.17), libgcc-s1, liblz4-1\n"


@pytest.mark.skipif(not commit(), reason="this is not a clone")
def test_the_package_and_its_program_name_the_commit(root: Root) -> None:
    assert f"commit {commit()}," in root.run("dqshell", "--version")
    assert root.run("dpkg-query", "--show", "dqshell").endswith(f".{commit()}\n")


def test_man_finds_every_page(root: Root) -> None:
    assert root.run("dqshell", "backup", "--help").endswith(" man dqshell-data\n")
    for page in MAN.glob("*.[1-9]"):
        assert page.stem.upper() in root.run("man", page.suffix[1:], page.stem)


def test_three_shells_find_the_completion(root: Root) -> None:
    bash = """. /usr/share/bash-completion/bash_completion; _completion_loader dqshell
        COMP_LINE='dqshell heal' COMP_POINT=12; _dqshell dqshell; echo "${COMPREPLY[@]}" """
    assert root.run("bash", "-c", bash) == "health\n"
    assert root.run("zsh", "-c", "autoload -Uz compinit; compinit -u; echo $_comps[dqshell]") == "_dqshell\n"
    root.install("fish")
    assert root.run("fish", "-c", "complete -C 'dqshell heal'").startswith("health\t")


def test_units_are_off_until_they_are_switched_on(root: Root) -> None:
    assert not list((root / ENABLED).glob("*/dqshell*"))
    names = [unit.name.replace("@", "@sandbox") for unit in UNITS.iterdir()]
    assert root.run("sh", "-c", 'systemd-analyze verify "$@" 2>&1', "sh", *names) == ""
    root.run("systemctl", "enable", "dqshell-archive@sandbox.timer", "dqshell-metrics@sandbox.timer")
    root.run("systemctl", "enable", "dqshell-handover@sandbox.service")
    assert len(list((root / ENABLED).glob("*/dqshell*"))) == 3


def test_a_cluster_is_queried_and_backed_up(root: Root, sandbox: str) -> None:
    assert root.run("dqshell", "-s", sandbox, "health", "-q").startswith("green: 3 voters")
    root.run("dqshell", "-s", sandbox, "backup", "shop", "/tmp/shop.db")
    assert root.run("dqshell", "/tmp/shop.db", "SELECT title FROM books") == "Solaris\n"
    assert "Solaris |" in root.run("dqshell", "-s", sandbox, "-f", "psql", "shop", "SELECT title FROM books")


def test_the_prompt_completes_colours_and_answers(root: Root, sandbox: str) -> None:
    with Screen(root.command("dqshell", "-s", sandbox, "shop"), VARIABLES, root.path, columns=80) as screen:
        screen.wait_for(lambda: screen.before_cursor.startswith("shop@127."), "the prompt")
        screen.type("SELECT upper(title) FROM boo")
        screen.wait_for(lambda: screen.before_cursor.endswith("boo"), "the input")
        complete(screen, "books")
        keyword, name = (screen.before_cursor.index(word) for word in ("SELECT", "title"))
        screen.wait_for(lambda: screen.cells(screen.row)[keyword].fg != screen.cells(screen.row)[name].fg, "colour")
        screen.type(";\r")
        screen.wait_for(lambda: any("SOLARIS" in line for line in screen.lines), "the result")
    assert "Traceback" not in screen.received
    assert "Warning" not in screen.received


def test_the_archive_service_makes_an_archive_that_has_the_rows(root: Root, sandbox: str) -> None:
    start(root, "archive", FROM=FIRST_NODE)
    found = root.run("dqshell", "--directory", "/var/backups/dqshell/sandbox", "shop", "SELECT title FROM books")
    assert found == "Solaris\n"


def test_the_metrics_service_reports_a_node_that_died(root: Root, sandbox: str) -> None:
    metrics = root / "/var/lib/prometheus/node-exporter/sandbox-dqlite.prom"
    start(root, "metrics")
    assert 'dqlite_voters_online{cluster="sandbox"} 3\n' in metrics.read_text()
    root.run("dqshell", "sandbox", "kill", "3")
    start(root, "metrics")
    assert 'dqlite_voters_online{cluster="sandbox"} 2\n' in metrics.read_text()


def test_purging_leaves_nothing_but_the_archive(root: Root, sandbox: str) -> None:
    root.run("dqshell", "sandbox", "down")
    root.run("apt-get", "purge", "--yes", "dqshell")
    assert root.run("find", "/etc", "/usr", "-name", "*dqshell*") == ""
    assert list((root / "/var/backups/dqshell/sandbox").iterdir())
