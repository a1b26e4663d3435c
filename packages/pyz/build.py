"""Make dqshell.pyz: the program and its dependencies in one file, which any Python from 3.10 on runs.

    python packages/pyz/build.py FILE PYTHON...

The dependencies are those of the environment that this runs in, without their parts in C: each of them does without.
Each PYTHON, and the one that runs this, compiles all for its own version. The same sources make the same file.
"""

from __future__ import annotations

import re
import shutil
import subprocess
import sys
import tempfile
import zipfile
from importlib.metadata import Distribution, distribution
from pathlib import Path

from packaging.requirements import Requirement
from packaging.specifiers import SpecifierSet

from dqshell import __version__
from dqshell.version import COMMIT_FILE, commit

ROOT = Path(__file__).parents[2]
OLDEST = "3.10"
NOT_USED = re.compile(r"pygments/lexers/(?!_|sql\.py)")  # a third of all modules
BEGINNING = (1980, 1, 1, 0, 0, 0)


def dependencies() -> dict[str, Distribution]:
    """All that dqshell needs to run on the oldest Python, by name."""
    found: dict[str, Distribution] = {}
    wanted = ["dqshell"]
    while wanted:
        for text in distribution(wanted.pop()).requires or []:
            requirement = Requirement(text)
            marker = requirement.marker
            if requirement.name in found or (marker and not marker.evaluate({"python_version": OLDEST, "extra": ""})):
                continue
            one = found[requirement.name] = distribution(requirement.name)
            if OLDEST not in SpecifierSet(one.metadata["Requires-Python"] or ""):
                sys.exit(f"{requirement.name} {one.version} does not run on Python {OLDEST}: install an older one")
            wanted.append(requirement.name)
    return found


def copy_sources(target: Path) -> None:
    """The modules and man pages of dqshell, its dependencies, and the licences of these."""
    ignored = shutil.ignore_patterns("__pycache__", "*.typed", "*.pyi", "*.so")
    shutil.copytree(ROOT / "dqshell", target / "dqshell", ignore=ignored)
    shutil.copytree(ROOT / "completions", target / "dqshell" / "completions")
    (target / "man").mkdir()
    for page in (ROOT / "man").glob("*.[1-9]"):  # see dqshell/manual.py
        shutil.copyfile(page, target / "man" / page.name)
    (target / "dqshell" / COMMIT_FILE).write_text(commit(), "ascii")
    # A bug's message takes the address for reports from the metadata.
    metadata = target / f"dqshell-{__version__}.dist-info" / "METADATA"
    metadata.parent.mkdir()
    metadata.write_text(distribution("dqshell").read_text("METADATA") or "", "utf-8")
    for one in dependencies().values():
        for file in one.files or []:
            path = file.as_posix()
            is_module = file.suffix == ".py" and not NOT_USED.match(path)
            if path.startswith("..") or not (is_module or ".dist-info/licenses/" in path or file.name == "METADATA"):
                continue
            (target / file).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(one.locate_file(file), target / file)  # type: ignore[arg-type]


def compile_sources(sources: Path, target: Path, python: str) -> None:
    """All modules, compiled by that Python, in a folder that is called like its version."""
    version = subprocess.check_output([python, "-c", "import sys; print('%d.%d' % sys.version_info[:2])"], text=True)
    folder = target / version.strip()
    if folder.exists():
        return
    shutil.copytree(sources, folder, ignore=shutil.ignore_patterns("*.dist-info", "man"))
    words = ["-m", "compileall", "-q", "-b", "--invalidation-mode", "unchecked-hash", "-s", str(folder), str(folder)]
    subprocess.run([python, "-I", *words], check=True)
    for path in folder.rglob("*.py"):
        path.unlink()


def pack(folder: Path, file: Path) -> None:
    """All files in a folder as a program."""
    with file.open("wb") as output:
        output.write(b"#!/usr/bin/env python3\n")
        with zipfile.ZipFile(output, "w", zipfile.ZIP_DEFLATED) as archive:
            for path in sorted(folder.rglob("*")):
                if path.is_file():
                    entry = zipfile.ZipInfo(path.relative_to(folder).as_posix(), BEGINNING)
                    entry.external_attr = 0o644 << 16
                    archive.writestr(entry, path.read_bytes(), zipfile.ZIP_DEFLATED)
    file.chmod(0o755)


def main(file: str, *pythons: str) -> None:
    with tempfile.TemporaryDirectory() as temporary:
        sources, whole = Path(temporary, "sources"), Path(temporary, "whole")
        copy_sources(sources)
        shutil.copytree(sources, whole)
        shutil.copyfile(Path(__file__).with_name("run.py"), whole / "__main__.py")
        for python in (*pythons, sys.executable):
            compile_sources(sources, whole, python)
        pack(whole, Path(file))


if __name__ == "__main__":
    main(*sys.argv[1:])
