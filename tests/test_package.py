"""What a packager gets: a wheel with all that belongs to it, and a source archive; reproducible."""

import ast
import platform
import re
import shutil
import subprocess
import sys
import sysconfig
import tarfile
import zipfile
from pathlib import Path

import pytest

from dqshell import __version__
from tests.cli.program import command, surroundings
from tests.facts import Facts

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parent.parent
WHEEL = f"dqshell-{__version__}-py3-none-linux_{platform.machine()}.whl"
ARCHIVE = f"dqshell-{__version__}.tar.gz"
SHARED = {
    "bash-completion/completions/dqshell",
    "zsh/site-functions/_dqshell",
    "fish/vendor_completions.d/dqshell.fish",
    *(f"man/man{page.suffix[1:]}/{page.name}" for page in (ROOT / "man").glob("*.[1-9]")),
}


# As in .gitignore: it need not be a checkout.
NOT_SOURCE = (".git", ".venv*", ".servers", ".*_cache", ".hypothesis", ".coverage*", "__pycache__")
NOT_SOURCE += ("build", "dist", "htmlcov", "COMMIT", "*.egg-info", "*.so")


def copy_source(source: Path) -> Path:
    leave_out = shutil.ignore_patterns(*NOT_SOURCE)
    return shutil.copytree(ROOT, source, ignore=leave_out, copy_function=shutil.copyfile)  # files have the time of now


def build(source: Path, target: Path, **variables: str) -> Path:
    """Both archives of a copy of the source. The wheel is made from the other one."""
    subprocess.run(
        [sys.executable, "-m", "build", "--no-isolation", "--outdir", target, source],
        check=True,
        capture_output=True,
        env=surroundings(**variables),
    )
    return target


@pytest.fixture(scope="module")
def built(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return build(copy_source(tmp_path_factory.mktemp("built") / "source"), tmp_path_factory.mktemp("dist"))


def test_the_wheel_holds_completions_and_manual_pages_and_no_tests(built: Path) -> None:
    names = set(zipfile.ZipFile(built / WHEEL).namelist())
    share = f"dqshell-{__version__}.data/data/share/"
    assert {name.removeprefix(share) for name in names if name.startswith(share)} == SHARED
    others = {name for name in names if not name.startswith(("dqshell/", f"dqshell-{__version__}."))}
    assert others == set()
    assert {path.relative_to(ROOT).as_posix() for path in (ROOT / "dqshell").rglob("*.py")} <= names
    assert f"dqshell/wire/row_values{sysconfig.get_config_var('EXT_SUFFIX')}" in names


def test_the_compiled_modules_pass_the_tests_of_their_source(built: Path, tmp_path: Path) -> None:
    installed = copy_source(tmp_path / "source")
    shutil.unpack_archive(built / WHEEL, installed, "zip")
    variables = surroundings(PYTHONPATH=str(installed))
    which = "from dqshell.wire import row_values; print(row_values.__file__, end='')"
    assert subprocess.check_output([sys.executable, "-c", which], cwd=installed, env=variables).endswith(b".so")
    tests = [sys.executable, "-m", "pytest", "-q", "-m", "not slow and not nodes", "tests/wire", "tests/render"]
    tests.append("--hypothesis-profile=quick")
    done = subprocess.run(tests, cwd=installed, env=variables, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_an_editable_installation_has_no_compiled_module_that_could_hide_a_change(tmp_path: Path) -> None:
    source = copy_source(tmp_path / "source")
    code = "from hatchling.build import build_editable; build_editable('dist')"
    subprocess.run([sys.executable, "-c", code], cwd=source, env=surroundings(DQSHELL_COMPILE="yes"), check=True)
    [wheel] = source.glob("dist/*.whl")
    assert not [name for name in zipfile.ZipFile(wheel).namelist() if name.endswith(".so")]
    assert not list(source.rglob("*.so"))


def test_an_older_python_is_told_so_before_it_reads_the_program() -> None:
    """pip builds the wheel before it looks at `requires-python`."""
    hook = ROOT / "packages/hatch_build.py"
    ast.parse(hook.read_bytes(), feature_version=(3, 10))
    code = f"import hatchling.build, runpy, sys; sys.version_info = 3, 13, 5; runpy.run_path({str(hook)!r})"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (1, Facts("needs Python 3.15", "3.13", "install.md"))


def test_without_a_compiler_the_wheel_is_pure(tmp_path: Path) -> None:
    build(copy_source(tmp_path / "source"), tmp_path / "dist", CC="no-such-compiler")
    [wheel] = (tmp_path / "dist").glob("*.whl")
    assert wheel.name == f"dqshell-{__version__}-py3-none-any.whl"
    assert not [name for name in zipfile.ZipFile(wheel).namelist() if name.endswith(".so")]


@pytest.mark.skipif(not shutil.which("git"), reason="git is missing")
def test_a_clone_and_what_is_built_from_it_name_the_commit(tmp_path: Path) -> None:
    def version(path: Path) -> str:
        return subprocess.check_output(command("--version"), cwd=path, env=surroundings(PYTHONPATH=""), text=True)

    clone = copy_source(tmp_path / "source")
    assert "commit" not in version(clone)
    git = ["git", "-C", clone, "-c", "user.name=test", "-c", "user.email=test@example.invalid"]
    for words in ("init -q", "add pyproject.toml", "commit -q -m first", "rev-parse --short=10 HEAD"):
        commit = subprocess.check_output(
            [*git, *words.split()], env=surroundings(HOME=str(tmp_path)), text=True
        ).strip()
    [wheel] = build(clone, tmp_path / "dist", DQSHELL_COMPILE="no").glob("*.whl")
    shutil.unpack_archive(wheel, tmp_path / "installed", "zip")
    assert f"(commit {commit}, " in version(tmp_path / "installed")
    assert f"(commit {commit}, " in version(clone)
    (clone / "pyproject.toml").write_text("")
    assert f"(commit {commit}.modified, " in version(clone)


@pytest.mark.parametrize(
    ("line", "recipient"),
    [("", "whoever supplied this program"), ('Issues = "mailto:bugs@example.invalid"', "bugs@example.invalid")],
)
def test_a_bug_names_the_address_in_pyproject_or_else_the_supplier(tmp_path: Path, line: str, recipient: str) -> None:
    project = copy_source(tmp_path / "source") / "pyproject.toml"
    project.write_text(re.sub(r"\[project\.urls\]\n(.+\n)*", f"[project.urls]\n{line}\n", project.read_text()))
    [wheel] = build(project.parent, tmp_path / "dist", DQSHELL_COMPILE="no").glob("*.whl")
    shutil.unpack_archive(wheel, tmp_path / "installed", "zip")
    with_a_bug = "import dqshell.output.console as c, dqshell.start as s; c.Console.line = None; s.main()"
    words = [sys.executable, "-c", with_a_bug, "errors", "5"]
    done = subprocess.run(words, cwd=tmp_path / "installed", capture_output=True, text=True, check=False)
    assert f"Please report the bug to {recipient} and" in done.stderr


def test_the_source_archive_is_the_same_each_time(built: Path, tmp_path: Path) -> None:
    again = build(copy_source(tmp_path / "elsewhere"), tmp_path / "dist")
    assert (again / ARCHIVE).read_bytes() == (built / ARCHIVE).read_bytes()
    assert (again / WHEEL).read_bytes() == (built / WHEEL).read_bytes()


def test_the_source_archive_holds_what_it_takes_to_test_it(built: Path) -> None:
    with tarfile.open(built / ARCHIVE) as archive:
        names = {name.partition("/")[2] for name in archive.getnames()}
    assert {
        "dev",
        "README.md",
        "CONTRIBUTING.md",
        "LICENSE",
        "man/generate.py",
        "tests/conftest.py",
        "completions/_dqshell",
    } <= names


def test_what_is_installed_runs_and_brings_its_manual(built: Path, tmp_path: Path) -> None:
    pip = [sys.executable, "-m", "pip", "install", "-q", "--no-deps", "--no-compile", "--ignore-installed"]
    subprocess.run([*pip, "--prefix", str(tmp_path), str(built / WHEEL)], check=True, capture_output=True)
    [library] = tmp_path.rglob("site-packages")
    done = subprocess.run(
        [tmp_path / "bin" / "dqshell", "errors", "5"],
        capture_output=True,
        text=True,
        check=False,
        env=surroundings(PYTHONPATH=str(library)),
        cwd=tmp_path,
    )
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.startswith("exit code 5: ")
    for name in SHARED:
        assert (tmp_path / "share" / name).stat().st_size > 0
    for words, page in (["--help"], "1/dqshell.1"), (["backup", "-h"], "1/dqshell-data.1"), (["config", "-h"], "5/"):
        text = subprocess.check_output(
            [tmp_path / "bin" / "dqshell", *words], text=True, env=surroundings(PYTHONPATH=str(library)), cwd=tmp_path
        )
        assert f"man -l {tmp_path}/share/man/man{page}" in text
