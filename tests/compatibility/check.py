"""Replay the examples of the last release's manual against today's program: `./dev released [OPTION OF PYTEST...]`.

The release is unpacked, and its own tests of the manual run on its own code. Only the examples get today's program,
through the plugin in replay.py. So today's private modules are free to change.
"""

import os
import shutil
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.isolation import is_isolated

from .release import CHANGES, RELEASE, TESTS

HERE = Path(__file__).parent
ROOT = HERE.parent.parent
IN_PARALLEL = ["-n", "3", "--dist=load"]  # the tests mostly wait


def main(options: list[str]) -> int:
    if not is_isolated():
        sys.exit(
            "Nothing was checked. The examples name addresses of others, so they need a network namespace with only "
            "loopback, which could not be made. Run ./dev released as root."
        )
    with TemporaryDirectory(prefix="dqshell-") as directory:
        tree = Path(directory)
        unpack(tree)
        change_examples(tree)
        code = replay(tree, options)
    if code == 0:
        print(f"The examples in the manual of {RELEASE} work with today's program.")
    elif code == 1:
        print("If an example has changed on purpose, list it in tests/compatibility/release.py. Else mend the program.")
    return code


def unpack(tree: Path) -> None:
    """Unpack the release. Exits if this copy of the repository lacks it."""
    archive = subprocess.run(f"git archive {RELEASE}", shell=True, cwd=ROOT, capture_output=True, check=False)
    if archive.returncode != 0:
        sys.exit(
            f"The release {RELEASE} is not in this copy of the repository, so nothing was checked. In a shallow clone, "
            "run: git fetch --unshallow. A tarball has no history: install git, and clone the repository."
        )
    subprocess.run(["tar", "-x"], input=archive.stdout, cwd=tree, check=True)


def change_examples(tree: Path) -> None:
    """Apply the deliberate changes to the release's manual. Exits if one does not fit."""
    for change in CHANGES:
        page = tree / change.page
        text = page.read_text("utf-8")
        count = text.count(change.before)
        if count != 1:
            sys.exit(f"{change.page} of {RELEASE} must have {change.before!r} once, but has it {count} times.")
        page.write_text(text.replace(change.before, change.after), "utf-8")


def replay(tree: Path, options: list[str]) -> int:
    """Run the release's tests of its manual. Returns the exit code of pytest."""
    shutil.copytree(HERE, tree / "today")
    variables = {**os.environ, "DQSHELL_TEST_TODAY": str(ROOT)}
    variables.pop("DQSHELL_TEST_DEPRECATIONS", None)  # the release cannot know what a later Python deprecates
    words = [sys.executable, "-m", "pytest", "-q", "-p", "today.replay", *IN_PARALLEL, *options, *TESTS]
    return subprocess.run(words, cwd=tree, env=variables, check=False).returncode


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
