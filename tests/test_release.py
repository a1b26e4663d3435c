"""`./dev release`, in a small repository whose chores only write down that they were called."""

import re
import shutil
import subprocess
import sys

import pytest

from tests.cli.program import ROOT, surroundings
from tests.facts import Facts

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not shutil.which("git"), reason="git is missing")]

CHORES = """#!/bin/sh
echo "$0 $* $DQSHELL_TEST_LAUNCHER" >>build/calls
case $1 in
    packages) mkdir "$2" && echo wheel >"$2/a.whl" ;;
    peers) command -v lxd >>build/calls ;;
    hosts) eval "$HOSTS" ;;
    bench) [ "$3" != csv ] || [ ! -e build/slow ] ;;
esac
"""
COMMIT = "git -c user.name=test -c user.email=test@example.invalid commit -q --allow-empty -am change"


@pytest.fixture
def clone(tmp_path):
    files = {
        "dev": CHORES,
        ".ci/run": CHORES,
        "my programs/lxd": "",
        "lib/libdqlite.so.1": "",
        ".gitignore": "/build/\n/dist/\n",
        "CHANGELOG.md": "# Changelog\n\n## [1.2.3] - 2027-01-31\n",
        "dqshell/__init__.py": '__version__ = "1.2.3"\n',
    }
    for name in "packages/release.py", "tests/bench/check.py", "dqshell/sandbox/node.py":
        files[name] = (ROOT / name).read_text()
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)
    shell(tmp_path, f"git init -q && git add . && {COMMIT}")
    return tmp_path


def shell(folder, command):
    return subprocess.check_output(command, shell=True, cwd=folder, env=surroundings(), text=True)


def release(clone, *options, hosts=""):
    words = [sys.executable, clone / "packages/release.py", *options]
    return subprocess.run(words, cwd=clone, env=surroundings(HOSTS=hosts), capture_output=True, text=True, check=False)


def test_a_complete_release_runs_the_named_programs_and_leaves_checksums(clone):
    done = release(clone, "--applications", "my programs", "--aftermath", "lib")
    assert (done.returncode, "skipped" in done.stdout.lower()) == (0, False), done
    assert shell(clone / "dist/1.2.3", "sha256sum --check SHA256SUMS") == "a.whl: OK\nchecks.txt: OK\n"
    calls = (clone / "build/calls").read_text()
    for call in ".ci/run", "deb --test", "--check insert", f"{clone}/my programs/lxd", f"_PATH={clone}/lib":
        assert call in calls


def test_it_names_the_checks_and_tests_that_it_has_skipped(clone):
    done = release(clone, "--skip", "ci", "combinations", hosts='echo "skipped (2): no IPv6" >>"$DQSHELL_TEST_SUMMARY"')
    assert done.stdout.endswith("skipped: applications, aftermath, combinations, ci\n"), done
    assert ".ci/run" not in (clone / "build/calls").read_text()
    record = (clone / "dist/1.2.3/checks.txt").read_text()
    for words in "SKIPPED ci", "SKIPPED aftermath", "passed  hosts", "skipped (2): no IPv6":
        assert words in record


@pytest.mark.parametrize("hosts", ["exit 1", 'echo "NOT RUN: no lxd" >>"$DQSHELL_TEST_SUMMARY"', "touch new", COMMIT])
def test_a_failure_or_a_change_during_the_checks_leaves_no_packages(clone, hosts):
    done = release(clone, hosts=hosts)
    assert (done.returncode, "No release was made" in done.stderr) == (1, True), done
    assert not (clone / "dist").exists()
    (clone / "new").unlink(missing_ok=True)
    assert "running hosts" in release(clone).stdout


def test_it_goes_on_with_the_checks_that_have_not_passed_for_this_commit(clone):
    def running(*options, hosts=""):
        return re.findall(r"running ([\w-]+)", release(clone, *options, hosts=hosts).stdout)

    assert running("--only", "deb") == ["deb"]
    shell(clone, COMMIT)
    assert running("--only", "ci", "deb", "hosts", hosts="exit 1") == ["hosts", "deb", "ci"]
    assert running("--only", "ci", "hosts") == ["hosts"]
    assert not (clone / "dist").exists()
    assert {"hosts", "deb", "ci", "production"} & set(running()) == {"production"}
    record = (clone / "dist/1.2.3/checks.txt").read_text()
    assert record == Facts("FAILED  hosts", "passed  ci", "hosts, attempt 2", "passed  hosts")


def test_it_repeats_only_the_part_of_a_long_check_that_has_failed(clone):
    shell(clone, "mkdir build && touch build/slow")
    assert release(clone).stderr.endswith("failed: benchmarks-csv\n")
    (clone / "build/slow").unlink()
    assert release(clone).returncode == 0
    calls = (clone / "build/calls").read_text()
    assert [calls.count(part) for part in ("--check csv", "--check insert", "deb --test")] == [2, 1, 1]


@pytest.mark.parametrize(
    ("change", "cause"),
    [
        ("touch notes", "?? notes"),
        (f"sed -i '2a ## [Unreleased]' CHANGELOG.md && {COMMIT}", "[Unreleased]"),
        ("mkdir -p dist/1.2.3", "dist/1.2.3 exists"),
        (f"rm lib/* && {COMMIT}", "lib has no libdqlite.so.1 or libdqlite.so.0"),
    ],
)
def test_it_refuses_before_it_runs_anything(clone, change, cause):
    shell(clone, change)
    done = release(clone, "--aftermath", "lib")
    assert (done.returncode > 0, cause in done.stderr) == (True, True), done
    assert not (clone / "build").exists()
