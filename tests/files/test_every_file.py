"""Whatever is wrong with a file, nothing good is lost, the message names the cause, and the next run works.

`Finished` fails each run that shows a traceback.
"""

import ctypes
import os
import pkgutil
import re
import shlex
import shutil
import signal
import sqlite3
import subprocess
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from importlib import import_module
from pathlib import Path

import pytest

import dqshell
from dqshell.commands.framework.catalog import COMMANDS
from dqshell.commands.framework.parsing import PathKind
from dqshell.commands.prompt.dot_catalog import COMMANDS as DOT_COMMANDS
from dqshell.driver.routing.leader import Search
from dqshell.sandbox.local import Sandbox
from tests.cli.program import Finished, surroundings, within
from tests.config.machines import as_another_user, public
from tests.conftest import STEADY_LATENCY_MS, running_sandbox
from tests.files.uses import FOLDER_WRITERS, READERS, ROWS, STREAM_WRITERS, WRITERS, Use, fill, make_samples
from tests.limits import LIMIT

ALL_WRITERS = WRITERS + FOLDER_WRITERS + STREAM_WRITERS
UNPACKERS = [use for use in READERS if use.file.endswith((".db.gz", ".tgz"))]

ODD = "-ä b?#%41&*;\udcff"  # what an option, a URI, a pattern and UTF-8 would each take for something else
DISK_BYTES = 40 << 20
NOBODY_ID = 65534
CLONE_NEWNS = 0x20000
DAMAGE = (
    "empty|damaged|malformed|ended|ends |cut off|truncated|incomplete|unterminated|is not|has no|contains no|cannot be"
    "|no certificate|no private key|expected"
)
DISK_IS_FULL = "no space left|too little space"
WRONG_GUESSES = "no servers given|no database given|there is no (sheet|database)"

# The program, which is killed when it has written everything, and is about to publish or remove it.
KILLED = """
import os, sys
from dqshell.cli.main import main

def kill_before_the_last_step(event, arguments):
    if event in ("os.rename", "shutil.rmtree") and "state" not in str(arguments[0]):
        os.kill(os.getpid(), 9)

sys.addaudithook(kill_before_the_last_step)
main()
"""


class Scene:
    """A folder with all samples, in which one use is run."""

    def __init__(self, folder: Path, node: Sandbox, use: Use) -> None:
        self.folder = folder
        self.node = node
        self.use = use
        self.path = Path(use.file)

    def _words(self) -> list[str]:
        path = f"./{self.path}"
        words = shlex.split(self.use.line)
        return [word.format(f"'{path}'" if word.startswith(".") else path) for word in words]

    def _variables(self) -> dict[str, str]:
        variables = {"XDG_STATE_HOME": f"{self.folder}/state", "DQSHELL_CERT": "a.crt", "DQSHELL_KEY": "a.key"}
        if not self.use.offline:
            variables["DQSHELL_SERVERS"] = self.node.addresses[0]
        if self.use.file == "config.toml":
            variables["DQSHELL_CONFIG"] = f"./{self.path}"
        return variables

    def run(self) -> Finished:
        done = within(*self._words(), **self._variables())
        assert not re.search(WRONG_GUESSES, done.stderr), done
        for name in "new", "new.db", "new.db.json":
            remove(Path(name))
        return done

    def kill(self) -> None:
        words = [sys.executable, "-c", KILLED, *self._words()]
        variables = surroundings(**self._variables())
        done = subprocess.run(words, env=variables, input=b"", capture_output=True, timeout=LIMIT, check=False)
        assert done.returncode in (0, -signal.SIGKILL), done

    def check_it_works(self) -> None:
        done = self.run()
        assert self.use.ends_at in done.stdout + done.stderr if self.use.ends_at else done.code == 0, done

    def check_message(self, done: Finished, cause: str, place: str = "") -> None:
        said = done.stdout + done.stderr
        assert re.search(cause, said, re.IGNORECASE), done
        assert (place or self.use.file) in said, done

    def files(self) -> list[Path]:
        """The files that the use reads."""
        if self.path.is_dir():
            return list(self.path.glob(self.use.inside))
        return [Path(f"{self.path}{self.use.inside}")]

    def move(self, name: str) -> None:
        """Use a copy of the sample under another name, with its manifest."""
        for sample in Path().glob(f"{self.use.file}*"):
            if sample.name in (self.use.file, f"{self.use.file}.json"):
                copy = shutil.copytree if sample.is_dir() else shutil.copy
                copy(sample, name + sample.name.removeprefix(self.use.file))
        self.path = Path(name)

    def forget_output(self) -> None:
        """Remove what a run has published, as a user does before making it again."""
        remove(self.path)
        remove(Path(f"{self.path}.json"))

    def rows(self) -> int:
        with Search(self.node.addresses, network=self.node.network).run(LIMIT) as connection:
            connection.open("d")
            return len(connection.query("SELECT n FROM t").fetchall())


def remove(path: Path) -> None:
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def content(path: Path) -> dict[Path, bytes]:
    return {file: file.read_bytes() for file in [path, *path.rglob("*")] if file.is_file()}


@pytest.fixture(scope="module")
def world(launcher: list[str]) -> Iterator[tuple[Path, Sandbox]]:
    """The samples, and a running node."""
    for module in pkgutil.walk_packages(dqshell.__path__, "dqshell."):  # another user may be unable to read them
        if module.name != "dqshell.__main__":
            with suppress(ImportError):
                import_module(module.name)
    with public() as samples, running_sandbox(1, STEADY_LATENCY_MS, launcher, tls=True) as node:
        fill(node)
        with running_sandbox(1, STEADY_LATENCY_MS, launcher) as origin:
            fill(origin)
            make_samples(samples, origin, node)
        yield samples, node


@pytest.fixture
def scene(use: Use, world: tuple[Path, Sandbox], monkeypatch: pytest.MonkeyPatch) -> Iterator[Scene]:
    samples, node = world
    with public() as folder, monkeypatch.context() as patch:
        shutil.copytree(samples, folder, dirs_exist_ok=True)
        (folder / "scratch").mkdir()
        patch.chdir(folder)
        patch.setenv("TMPDIR", f"{folder}/scratch")
        patch.setattr("tempfile.tempdir", f"{folder}/scratch")
        scene = Scene(folder, node, use)
        yield scene
        assert scene.rows() == ROWS
        assert not [*folder.glob("scratch/*"), *folder.rglob("*.partial*")]


@contextmanager
def denied(scene: Scene, paths: list[Path], mode: int) -> Iterator[None]:
    """Be a user who owns the whole scene, and has only these rights to the paths."""
    modes = {path: path.stat().st_mode for path in paths}
    assert modes
    for path in paths:
        path.chmod(mode)
    try:
        if os.geteuid() != 0:
            yield
        else:
            with _as_nobody(scene.folder):
                yield
    finally:
        for path, before in modes.items():
            path.chmod(before)


@contextmanager
def _as_nobody(folder: Path) -> Iterator[None]:
    for path in [folder, *folder.rglob("*")]:
        os.chown(path, NOBODY_ID, -1)
    os.setresuid(NOBODY_ID, -1, -1)  # access(2) goes by the real user
    try:
        with as_another_user():
            yield
    finally:
        os.setresuid(0, 0, 0)
        for path in [folder, *folder.rglob("*")]:
            os.chown(path, 0, -1)


def with_a_small_disk(disk: Path, work: Callable[[], None]) -> None:
    """Do the work in a thread with its own mount namespace, in which this folder is a file system of its own."""

    def in_the_thread() -> None:
        if ctypes.CDLL(None).unshare(CLONE_NEWNS) or shutil.which("mount") is None:
            pytest.skip("needs the right to mount a file system")
        subprocess.run(["mount", "--make-rprivate", "/"], check=True)
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES}", "tmpfs", disk], check=True)
        work()

    disk.mkdir(exist_ok=True)
    with ThreadPoolExecutor(1) as pool:
        pool.submit(in_the_thread).result()


@contextmanager
def filled(disk: Path) -> Iterator[None]:
    with (disk / "ballast").open("wb") as ballast:
        os.posix_fallocate(ballast.fileno(), 0, shutil.disk_usage(disk).free)
    yield
    (disk / "ballast").unlink()


def each(uses: list[Use]) -> Callable[[Callable[..., None]], Callable[..., None]]:
    return lambda test: pytest.mark.sampled(2)(pytest.mark.parametrize("use", uses, ids=str)(test))


def test_each_argument_that_names_a_file_is_in_the_table() -> None:
    commands = {name: entry.load().params for name, entry in COMMANDS.items()}
    commands |= {f".{name}": list(command.options) for name, command in DOT_COMMANDS.items()}
    covered = {use.argument for use in READERS + ALL_WRITERS}
    missing = {f".{name}" for name, command in DOT_COMMANDS.items() if re.search("FILE|DIR", command.arguments)}
    for name, parameters in commands.items():
        for parameter in parameters:
            is_path = isinstance(parameter.type, PathKind) or parameter.type.name in ("FILE", "DIR")
            if is_path and f"* {parameter.opts[-1]}" not in covered:  # "*": it is declared once for many commands
                missing.add(f"{name} {parameter.opts[-1]}")
    assert missing - covered == {"kube --directory"}  # it only hands the option to its subcommands


@each(READERS)
@pytest.mark.parametrize("share", [0, 0.4], ids=["empty", "truncated"])
def test_input_that_is_cut_short(scene: Scene, share: float) -> None:
    whole = {file: file.read_bytes() for file in scene.files()}
    assert whole
    for file, data in whole.items():
        file.write_bytes(data[: int(len(data) * share)])
    before = content(scene.path)
    done = scene.run()
    assert done.code != 0 or scene.use.partly or "has no records" in done.stderr, done
    if done.code != 0 and not (scene.use.partly and scene.use.ends_at):
        scene.check_message(done, DAMAGE)
    assert (content(scene.path), scene.rows()) == (before, ROWS)
    for file, data in whole.items():
        file.write_bytes(data)
    scene.check_it_works()


@each(READERS)
def test_input_that_may_not_be_read(scene: Scene) -> None:
    scene.check_it_works()
    closed = [[scene.path]] if scene.path.is_dir() else []
    if "health" not in scene.use.argument:  # it only lists the files
        closed.append(scene.files())
    for paths in closed:
        with denied(scene, paths, 0):
            done = scene.run()
        assert done.code != 0 or scene.use.partly, done
        scene.check_message(done, "permission denied")
    scene.check_it_works()


@each(READERS)
def test_input_with_an_odd_name_or_behind_a_link(scene: Scene) -> None:
    scene.move(ODD + scene.use.file)
    scene.check_it_works()
    link = Path(f"link-{scene.use.file}")
    link.symlink_to(scene.path)
    scene.path = link
    scene.check_it_works()
    remove(link.readlink())
    scene.check_message(scene.run(), "no such file|does not exist|no sandbox")


@each(UNPACKERS)
def test_a_kill_while_input_is_unpacked(scene: Scene) -> None:
    scene.kill()
    scene.check_it_works()


@each(UNPACKERS)
def test_a_full_disk_for_input_that_is_unpacked(scene: Scene) -> None:
    disk = scene.folder / "scratch"

    def work() -> None:
        with filled(disk):
            scene.check_message(scene.run(), DISK_IS_FULL, "" if scene.use.partly else "TMPDIR")
        scene.check_it_works()
        assert not list(disk.iterdir())

    with_a_small_disk(disk, work)


@each(WRITERS + STREAM_WRITERS)
@pytest.mark.parametrize("old", [b"", b"SQLite format 3\0"], ids=["empty", "truncated"])
def test_output_in_place_of_a_part_of_a_file(scene: Scene, old: bytes) -> None:
    scene.path.write_bytes(old)
    done = scene.run()
    if scene.path.read_bytes() == old:
        assert done.code != 0, done
        scene.check_message(done, "exists")
    scene.forget_output()
    scene.check_it_works()


@each(ALL_WRITERS)
def test_output_that_may_not_be_written(scene: Scene) -> None:
    scene.check_it_works()
    Path("closed").mkdir()
    scene.path = Path("closed", scene.use.file)
    with denied(scene, [Path("closed")], 0o500):
        done = scene.run()
    assert done.code != 0, done
    scene.check_message(done, "permission denied")
    scene.check_it_works()


@each(ALL_WRITERS)
def test_output_with_an_odd_name_or_behind_a_link(scene: Scene) -> None:
    scene.path = target = Path(ODD + scene.use.file)
    scene.check_it_works()
    before = content(target)
    assert any(before.values())
    scene.path = Path(f"link-{scene.use.file}")
    scene.path.symlink_to(target)
    done = scene.run()
    assert scene.path.is_symlink()
    if done.code != 0 and not scene.use.ends_at:
        scene.check_message(done, "exists")
        assert content(target) == before
    assert any(content(target).values())


@each(WRITERS + FOLDER_WRITERS)
def test_a_kill_before_output_is_complete(scene: Scene) -> None:
    scene.kill()
    assert not scene.path.is_file()
    scene.check_it_works()
    before = content(scene.path)
    if scene.use.argument == "export --output":  # it replaces a file
        scene.kill()
        assert content(scene.path) == before
        scene.check_it_works()


@each(ALL_WRITERS)
def test_a_full_disk_for_output(scene: Scene) -> None:
    disk = scene.folder / "disk"

    def work() -> None:
        scene.path = Path("disk", scene.use.file)
        with filled(disk):
            done = scene.run()
        assert done.code != 0 or "goes on, but is not traced" in done.stderr, done
        scene.check_message(done, DISK_IS_FULL)
        assert scene.use in STREAM_WRITERS or not content(disk)
        scene.check_it_works()
        before = content(disk)
        with filled(disk):
            scene.run()
        assert scene.use in STREAM_WRITERS or content(disk) == before

    with_a_small_disk(disk, work)


@pytest.mark.parametrize("use", READERS[:1], ids=str)
def test_a_file_in_wal_mode_needs_a_readable_wal_and_no_writable_folder(scene: Scene) -> None:
    scene.check_it_works()
    with closing(sqlite3.connect(scene.path, isolation_level=None)) as writer:
        writer.executescript("PRAGMA journal_mode=WAL; CREATE TABLE u(a)")
        with denied(scene, [Path("d.db-wal")], 0):
            scene.check_message(scene.run(), "permission denied", "d.db-wal")
    with denied(scene, [Path()], 0o500):
        scene.check_it_works()


@pytest.mark.parametrize("use", [Use("sql database", "{} 'SELECT 1'", "d.db")], ids=str)
def test_sql_for_an_unreadable_file_does_not_go_to_the_cluster_of_the_environment(scene: Scene) -> None:
    scene.check_it_works()
    with denied(scene, scene.files(), 0):
        scene.check_message(scene.run(), "permission denied")
