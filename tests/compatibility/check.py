"""Hold today's program against the released ones: `./dev released [COMMIT...] [OPTION OF PYTEST...]`.

For each release, this runs its own tests (see rewriting.py, selection.py and wording.py), and side_by_side.py with the
installed release. What fails is a difference, and only those in differences.py are allowed.

`newest` is for CI, which also runs today's suite. So it leaves out the files of tests that have not changed since. It
also leaves out the tests of timing, which today's suite runs apart, on a quiet machine.

`manual` runs the examples in the README and the docs of the newest release, with that release's tests of them.
"""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import tempfile
from itertools import takewhile
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

from tests.isolation import is_isolated
from tests.summary import note

from . import manual
from .differences import DIFFERENCES, RELEASES, UNRELIABLE
from .rewriting import rewrite
from .selection import marked_as_timing, renamed, select, select_examples, unchanged_files
from .wording import Wording

HERE = Path(__file__).parent
ROOT = HERE.parent.parent
IN_PARALLEL = ["-n", "5", "--dist", "loadfile"]  # for two cores: most of the time they wait
# For the tests of a release. They cannot know what a later Python deprecates.
AGAINST_TODAY = ["-p", f"tests.{HERE.name}.today", "-W", "ignore::DeprecationWarning"]


def main(arguments: list[str]) -> int:
    named = list(takewhile(lambda word: not word.startswith("-"), arguments))
    options = arguments[len(named) :]
    releases = [find_release("newest" if named == ["manual"] else name) for name in named or RELEASES]
    if not is_isolated():
        sys.exit(
            "Nothing was checked. The tests of releases name addresses of others, to which `recover` would connect. So "
            "they need a network namespace with only loopback, which could not be made. Run ./dev released as root."
        )
    problems = []
    for release in releases:
        with tempfile.TemporaryDirectory(prefix="dqshell-") as directory:
            if named == ["manual"]:
                problems += replay_manual(release, Path(directory), options)
            else:
                failed = find_differences(release, Path(directory), options, only_changed=named == ["newest"])
                problems += judge(release, failed, is_complete=not options)
    print("\n".join(problems) or f"Today's program keeps the promises of {', '.join(releases)}.")
    return 1 if problems else 0


def find_release(name: str) -> str:
    """The release that an argument names. Exits if there is none, or if this copy of the repository lacks it."""
    found = [release for release in RELEASES if name.startswith(release)]
    if not found and name != "newest":
        sys.exit(f"{name} is not a release. These are: {', '.join(RELEASES)}; the first is also called newest.")
    release = (found or RELEASES)[0]
    if subprocess.run(f"git cat-file -e {release}", shell=True, cwd=ROOT, capture_output=True, check=False).returncode:
        sys.exit(
            f"The release {release} is not in this copy of the repository, so nothing was checked. In a shallow clone, "
            "run: git fetch --unshallow. A tarball has no history: install git, and clone the repository."
        )
    return release


def unpack(release: str, directory: Path) -> tuple[Path, dict[str, str]]:
    """Unpack and install a release. Returns its source, and the environment variables for tests."""
    tree, installed, home = directory / "tree", directory / "installed", directory / "home"
    directory.chmod(0o755)  # some tests run the program as another user
    tree.mkdir()
    home.mkdir()
    archive = subprocess.run(["git", "archive", release], cwd=ROOT, stdout=subprocess.PIPE, check=True).stdout
    subprocess.run(["tar", "-x"], input=archive, cwd=tree, check=True)
    pip = [
        sys.executable,
        "-m",
        "pip",
        "--disable-pip-version-check",
        "install",
        "--quiet",
        "--root-user-action=ignore",
    ]
    subprocess.run([*pip, "--no-index", "--no-deps", "--no-build-isolation", "--target", installed, tree], check=True)
    shutil.rmtree(tree / "tests" / HERE.name, ignore_errors=True)  # today's takes its place
    variables = {name: value for name, value in os.environ.items() if not name.startswith("XDG_")}
    variables |= {"HOME": str(home), "DQSHELL_TEST_RELEASED": str(installed), "DQSHELL_TEST_RELEASED_COMMIT": release}
    return tree, variables


def find_differences(release: str, directory: Path, options: list[str], *, only_changed: bool) -> set[str]:
    """The names of the tests that fail."""
    tree, variables = unpack(release, directory)
    left_out = set()  # whole files, and single tests
    if only_changed:
        left_out = unchanged_files(tree, ROOT) | marked_as_timing(ROOT)
    rewrite(tree, Wording.of_package(tree / "dqshell"))
    tests = [test for test in select(tree) if renamed(test) not in left_out and test.partition("::")[0] not in left_out]
    if left_out:
        print(f"Unchanged files and tests of timing are left to ./dev test. For all, run: ./dev released {release}")
    for test in sorted(UNRELIABLE.keys() & tests):
        tests.remove(test)
        report(f"skipped (1): {test} of {release}: {UNRELIABLE[test]}")
    (tree / "tests" / HERE.name).symlink_to(HERE)

    print(f"{release}: what it stored and printed", flush=True)
    failed = run_and_show(release, ROOT, [f"tests/{HERE.name}/side_by_side.py"], options, variables)
    print(f"{release}: its own tests", flush=True)
    return failed | run_and_show(release, tree, tests, [*AGAINST_TODAY, *options], variables)


def replay_manual(release: str, directory: Path, options: list[str]) -> list[str]:
    """One line for each problem."""
    tree, variables = unpack(release, directory)
    rewrite(tree, Wording.of_package(tree / "dqshell"))
    tests = select_examples(tree)
    if not tests:
        return [f"{release}: no test of its manual was found, so nothing was replayed."]
    (tree / "tests" / HERE.name).symlink_to(HERE)

    def replay(chosen: list[str], program: str) -> tuple[set[str], dict[str, Any]]:
        notes = tempfile.mkdtemp(dir=directory)
        words = [*AGAINST_TODAY, "-p", f"tests.{HERE.name}.replaying", "--dist=load", *options]
        failed = run_and_show(release, tree, chosen, words, variables | {manual.NOTES: notes, manual.PROGRAM: program})
        return failed, manual.read_notes(Path(notes))

    print(f"{release}: its manual, with today's program", flush=True)
    failed, notes = replay(tests, str(ROOT))
    problems = []
    if on_a_terminal := sorted(test for test, note in notes.items() if note["runs"]):
        print(f"{release}: its console blocks with its own program, because a screen shows no exit codes", flush=True)
        _, released = replay(on_a_terminal, variables["DQSHELL_TEST_RELEASED"])
        problems += [f"{release}: {test} fails with the release itself." for test in {*on_a_terminal} - {*released}]
        for test, difference in manual.other_exit_codes(released, notes).items():
            print(f"{test}: {difference}")
            failed.add(test)

    replayed, left_out = manual.count_blocks(tree, notes)
    print("Not replayed in full, each with its first such line:", *left_out, sep="\n  ")
    counts = ", ".join(f"{replayed[language]} {language}" for language in manual.LANGUAGES)
    print(f"{release}: {replayed.total()} blocks of its manual were replayed ({counts}).")
    report(
        f"skipped ({len(left_out)}): blocks in the manual of {release} that need hosts or other programs, or whose "
        "test is missing, replaces a part of the program, or did not pass. docs/internals is not counted."
    )
    if not replayed or (not options and len(replayed) < len(manual.LANGUAGES)):
        problems.append(f"{release}: too little of its manual was replayed ({counts}).")
    return problems + judge(release, failed, is_complete=False)


def run_and_show(release: str, root: Path, tests: list[str], options: list[str], variables: dict[str, str]) -> set[str]:
    """Run tests. Those that fail, and are not on the list, are run again alone to show how. They count in any case."""
    with tempfile.NamedTemporaryFile(suffix=".xml") as results:
        failed = run(root, tests, [*IN_PARALLEL, "--tb=no", f"--junit-xml={results.name}", *options], variables)
        first_run = results.read()
    known = {test for test in failed if any(one.covers(release, test) for one in DIFFERENCES)}
    if known:
        print(f"{len(known)} of the failures are on the list of differences.", flush=True)
    if failed == known:
        return known
    print("Once more, what has failed and is not on the list:", flush=True)
    again = run(root, sorted(failed - known), ["--tb=short", *options], variables)
    for test in sorted(failed - known - again):
        report(f"FLAKY: {test} of {release}. If the test is at fault, list it in UNRELIABLE with the reason.")
        for case in ElementTree.fromstring(first_run).iter("testcase"):
            if test.endswith(f"::{case.get('name')}"):
                print("".join(case.itertext()), flush=True)  # how it has failed
    return failed


def report(line: str) -> None:
    """Say it now, and at the end of CI."""
    print(line, flush=True)
    note(line)


def run(root: Path, tests: list[str], options: list[str], variables: dict[str, str]) -> set[str]:
    with tempfile.TemporaryDirectory() as cache:
        words = [sys.executable, "-m", "pytest", "-q", "-rN", "-o", f"cache_dir={cache}", *options, *tests]
        code = subprocess.run(words, cwd=root, env=variables, check=False).returncode
        if code == 1:
            return set(json.loads(Path(cache, "v/cache/lastfailed").read_text("utf-8")))
    if code not in (0, 5):  # 5: the options select none of these tests
        sys.exit(f"pytest could not run the tests (exit code {code}).")
    return set()


def judge(release: str, failed: set[str], *, is_complete: bool) -> list[str]:
    """One line for each difference that is not on the list, and, after a complete run, for each needless entry."""
    problems = [
        f"{release}: {test} fails. Mend the program. If the release was wrong, or only the wording differs, say so in "
        f"{HERE.name}/differences.py."
        for test in sorted(failed)
        if not any(one.covers(release, test) for one in DIFFERENCES)
    ]
    if is_complete:
        problems += [
            f"{release}: {test} does not fail any more. Take it out of {HERE.name}/differences.py."
            for one in DIFFERENCES
            for test in one.needless(release, failed)
        ]
    return problems


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
