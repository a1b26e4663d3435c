"""Adds to a package what is not among the sources: the commit of the clone, and the optional compiled modules.

mypyc compiles the modules in COMPILED, which work on each value of a result. Only the version of Python that has built
them imports them. Any other takes their source, which is in the package, too. An editable installation never gets
them, because they would hide changes of the source.

Without a compiler, Python's headers or mypy the package is complete all the same, and slower with long results.
`dqshell doctor` tells which it is. DQSHELL_COMPILE=no leaves the modules out; DQSHELL_COMPILE=yes makes a failure an
error.

Run as a script, this puts the compiled modules into the clone, for the tests.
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

# A class that is not compiled cannot inherit from one that is, so all formats are here.
_FORMATS = "auto delimited json_text lines literals renderer sheet table tabulated".split()
COMPILED = [
    *(f"dqshell/render/{name}.py" for name in (*_FORMATS, "conversions", "formulas")),
    *(f"dqshell/wire/{name}.py" for name in ("row_values", "values")),
    "dqshell/node_data/copying/copy_rows.py",
    "dqshell/tools/import_export/marked_texts.py",
]

# The modules share one library, which has to lie within the package. pip builds without our libraries and their types,
# so no build looks at them.
_SETUP = """
import sys, setuptools, mypyc.build
options = ["--follow-imports=silent", "--no-site-packages", "--ignore-missing-imports"]
modules = mypyc.build.mypycify([*options, *sys.argv[1:]], opt_level="2", debug_level="0", group_name="dqshell.compiled")
setuptools.setup(name="dqshell", packages=[], ext_modules=modules, script_args=["build_ext", "--inplace"])
"""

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
            self._add_compiled_modules(build_data)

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

    def _add_compiled_modules(self, build_data: dict[str, Any]) -> None:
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
    """Copy the package from `root` into `folder`, and compile the modules there. Returns the new files.

    Raises RuntimeError with what mypyc has said.
    """
    shutil.copytree(root / "dqshell", folder / "dqshell", ignore=shutil.ignore_patterns("__pycache__", "*.so"))
    # The name of the folder must not get into the modules, so that each build gives the same bytes.
    flags = f"{os.environ.get('CPPFLAGS', '')} {shlex.quote(f'-ffile-prefix-map={folder}=.')}"
    compiler = os.environ.get("CC") or "cc"
    done = subprocess.run(
        [sys.executable, "-c", _SETUP, *COMPILED],
        cwd=folder,
        # With the LDSHARED of conda's Python, the modules would search for libraries in that Python's folder.
        env={**os.environ, "CC": compiler, "LDSHARED": f"{compiler} -shared", "CPPFLAGS": flags},
        capture_output=True,
        text=True,
        check=False,
    )
    if done.returncode:
        raise RuntimeError(f"mypyc has failed:\n{done.stdout}{done.stderr}")
    if ": warning: " in done.stdout:  # as for a generator that would become a list, and so may never end
        raise RuntimeError(f"the compiled modules may not do what their source does:\n{done.stdout}")
    return sorted(folder.glob("dqshell/**/*.so"))


if __name__ == "__main__":
    clone = Path(__file__).parent.parent
    with tempfile.TemporaryDirectory() as scratch:
        for module in compile_copy(clone, Path(scratch)):
            shutil.copy(module, clone / module.relative_to(scratch))
