"""Adds to a package what is not among the sources: the commit of the clone, and the optional compiled module.

That is dqshell/wire/row_values.py, compiled by mypyc. Only the version of Python that has built it imports it. Any
other takes the source, which is in the package, too. An editable installation never gets the module, because it would
hide changes of the source.

Without a compiler, Python's headers or mypy the package is complete all the same, and slower with long results.
`dqshell doctor` tells which it is. DQSHELL_COMPILE=no leaves the module out; DQSHELL_COMPILE=yes makes a failure an
error.
"""

import os
import runpy
import shlex
import shutil
import subprocess
import sys
import sysconfig
import tempfile
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

SOURCE = "dqshell/wire/row_values.py"

# pip runs this before it looks at `requires-python`, and an older Python would stumble over the program's syntax.
if sys.version_info < (3, 15):
    sys.exit(
        f"dqshell needs Python 3.15 or newer, and this is {sys.version_info[0]}.{sys.version_info[1]}. "
        "docs/guides/install.md says how to get it, and has a package that brings its own."
    )


class Additions(BuildHookInterface):  # type: ignore[type-arg]
    def dependencies(self) -> list[str]:
        """What pip and its like fetch for the build. They need not fetch mypyc if it could not work."""
        if self.target_name == "wheel" and os.environ.get("DQSHELL_COMPILE") != "no" and _has_compiler():
            return ["mypy", "setuptools"]
        return []

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        self._scratch = tempfile.TemporaryDirectory()
        if version == "editable":  # that runs in the clone, and asks git each time
            return
        self._add_commit(build_data)
        if self.target_name == "wheel":
            self._add_compiled_module(build_data)

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        self._scratch.cleanup()

    def _add_commit(self, build_data: dict[str, Any]) -> None:
        """Only a clone needs this. A source archive that was made from one has the file already."""
        names = runpy.run_path(str(Path(self.root, "dqshell/version.py")))
        commit = names["commit_of"](Path(self.root))
        if commit:
            file = Path(self._scratch.name, names["COMMIT_FILE"])
            file.write_text(commit, "ascii")
            build_data["force_include"][str(file)] = f"dqshell/{file.name}"

    def _add_compiled_module(self, build_data: dict[str, Any]) -> None:
        choice = os.environ.get("DQSHELL_COMPILE", "")
        if choice == "no":
            return
        folder = Path(self._scratch.name)
        try:
            files = compile_copy(Path(self.root), folder)
        except RuntimeError:
            if choice == "yes":
                raise
            return
        platform = sysconfig.get_platform().replace("-", "_").replace(".", "_")
        build_data["pure_python"] = False
        build_data["tag"] = f"py3-none-{platform}"
        for file in files:
            build_data["force_include"][str(file)] = str(file.relative_to(folder))


def _has_compiler() -> bool:
    compiler = shlex.split(os.environ.get("CC") or "cc")[0]
    return bool(shutil.which(compiler)) and Path(sysconfig.get_path("include"), "Python.h").exists()


def compile_copy(root: Path, folder: Path) -> list[Path]:
    """Copy the package from `root` into `folder`, and compile the module there. Returns the new files.

    Raises RuntimeError with what mypyc has said.
    """
    shutil.copytree(root / "dqshell", folder / "dqshell", ignore=shutil.ignore_patterns("__pycache__", "*.so"))
    # The name of the folder must not get into the module, so that each build gives the same bytes.
    flags = f"{os.environ.get('CPPFLAGS', '')} {shlex.quote(f'-ffile-prefix-map={folder}=.')}"
    compiler = os.environ.get("CC") or "cc"
    done = subprocess.run(
        [sys.executable, "-m", "mypyc", "--follow-imports=silent", SOURCE],
        cwd=folder,
        # With the LDSHARED of conda's Python, the module would search for libraries in that Python's folder.
        env={**os.environ, "CC": compiler, "LDSHARED": f"{compiler} -shared", "CPPFLAGS": flags},
        capture_output=True,
        text=True,
        check=False,
    )
    if done.returncode:
        raise RuntimeError(f"mypyc cannot compile {SOURCE}:\n{done.stdout}{done.stderr}")
    return sorted(folder.glob("dqshell/**/*.so"))
