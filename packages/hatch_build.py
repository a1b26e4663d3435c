"""Adds to a package what is not among the sources: the commit of the clone, and the optional compiled module.

That is dqshell/wire/_rows.c, for every Python from 3.10 on (abi3).

Without a compiler or Python's headers the package is complete all the same, and slower with long results. `dqshell
doctor` tells which it is. DQSHELL_COMPILE=no leaves the module out; DQSHELL_COMPILE=yes makes a failure an error.
"""

from __future__ import annotations

import os
import runpy
import shlex
import subprocess
import sysconfig
import tempfile
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

SOURCE = "dqshell/wire/_rows.c"
MODULE = "dqshell/wire/_rows.abi3.so"


class Additions(BuildHookInterface):  # type: ignore[type-arg]  # not generic in Debian 12
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        self._scratch = tempfile.TemporaryDirectory()
        if version != "editable":  # that runs in the clone, and asks git each time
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
        module = Path(self.root, MODULE)
        module.unlink(missing_ok=True)
        if choice == "no":
            return
        flags = [flag for name in ("CPPFLAGS", "CFLAGS", "LDFLAGS") for flag in shlex.split(os.environ.get(name, ""))]
        error = compile_to(module, Path(self.root, SOURCE), *flags)
        if not error:
            platform = sysconfig.get_platform().replace("-", "_").replace(".", "_")
            build_data["pure_python"] = False
            build_data["tag"] = f"cp310-abi3-{platform}"
            build_data["artifacts"].append(MODULE)
        elif choice == "yes":
            raise RuntimeError(error)


def compile_to(module: Path, source: Path, *flags: str) -> str:
    """Compile the module; "" if that worked, and else what the compiler said."""
    compiler = shlex.split(os.environ.get("CC", "cc"))
    include = f"-I{sysconfig.get_path('include')}"
    try:
        done = subprocess.run(
            [*compiler, "-std=c11", "-O2", "-shared", "-fPIC", *flags, include, str(source), "-o", str(module)],
            capture_output=True,
            text=True,
            check=False,
        )
    except OSError as error:
        return f"{compiler[0]}: {error.strerror}"
    if done.returncode:
        module.unlink(missing_ok=True)
        return done.stderr or f"{compiler[0]} ended with {done.returncode}"
    return ""
