"""What decides whether a run of the tests passes, tried on a small suite in a folder of its own."""

import re
import shutil
import subprocess
import sys
from itertools import product

import pytest

from tests.cli.program import ROOT, surroundings

pytestmark = pytest.mark.slow

SUITE = """
import pytest

@pytest.mark.sampled(2)
@pytest.mark.parametrize("case", range(7))
def test_matrix(case): pass

@pytest.mark.parametrize("reason", ["no IPv6", "lxd is not installed (./dev peers)", "no IPv6"])
def test_skipped(reason): pytest.skip(reason)

def test_fault(): assert False
"""


def test_a_run_samples_and_sums_up(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "test_it.py").write_text(SUITE)
    words = [sys.executable, "-m", "pytest", "-p", "tests.marks", "-p", "tests.summary", "-m", "not slow"]
    variables = surroundings(DQSHELL_TEST_SUMMARY="summary", PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
    shown = subprocess.run(words, env=variables, capture_output=True, text=True, check=False).stdout
    assert "1 failed, 2 passed, 3 skipped, 5 deselected" in shown
    assert "    2  no IPv6\n" in shown
    noted = (tmp_path / "summary").read_text().splitlines()
    assert noted == [
        "FAILED\ttest_it.py::test_fault\tassert False",
        "skipped (2): no IPv6",
        "NOT RUN (1): lxd is not installed (./dev peers)",
    ]


FAILING_SUITE = """
import os, pytest

@pytest.fixture
def untidy():
    yield
    raise OSError("left\\tbehind\\nand more")

def test_fault(): raise ValueError("first line\\nsecond line")
def test_teardown(untidy): pass
def test_setup(unknown): pass
def test_crash(): os._exit(1)
"""

LATE_SUITE = """
import pathlib

def test_late_once():
    is_first = not pathlib.Path("tried").exists()
    pathlib.Path("tried").touch()
    assert not is_first

def test_always_late(): raise TimeoutError("late")
"""


def summary_of(tmp_path, suite, command, parts="newest"):
    """The lines of .ci/run's summary, if each part runs this command on this suite."""
    shutil.copytree(ROOT / ".ci", tmp_path / ".ci")
    (tmp_path / "test_it.py").write_text(suite)
    (tmp_path / "dev").write_text(
        f'#!/bin/sh\n[ "$2" != --launcher ] || exit 0\n'
        f'pytest() {{ "{sys.executable}" -m pytest -p tests.summary -p xdist "$@"; }}\n{command}\n'
    )
    (tmp_path / "dev").chmod(0o755)
    variables = surroundings(PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
    words = [tmp_path / ".ci/run", *parts.split()]
    done = subprocess.run(words, env=variables, capture_output=True, text=True, check=False)
    return done.stdout.rpartition("\nSummary\n")[2].splitlines()


def test_ci_ends_with_each_failed_test_and_its_reason(tmp_path):
    (tmp_path / "test_import.py").write_text("import nothing_at_all")
    lines = summary_of(tmp_path, FAILING_SUITE, "pytest -n 1")
    assert lines[-6].endswith(": .ci/run newest")
    assert sorted(lines[-5:]) == [
        "ERROR in newest: test_import.py - ModuleNotFoundError: No module named 'nothing_at_all'",
        "ERROR in newest: test_it.py::test_setup - fixture 'unknown' not found",
        "ERROR in newest: test_it.py::test_teardown - OSError: left behind",
        "FAILED in newest: test_it.py::test_crash - worker 'gw0' crashed while running 'test_it.py::test_crash'",
        "FAILED in newest: test_it.py::test_fault - ValueError: first line",
    ]


def test_a_second_try_clears_only_the_test_that_passes_it_and_only_in_its_part(tmp_path):
    command = 'rm -f tried; pytest || { [ "$2" = forky ] && pytest --last-failed; }'
    lines = summary_of(tmp_path, LATE_SUITE, command, parts="trixie newest")
    assert "FLAKY: test_it.py::test_late_once" in lines
    assert [line.partition(" - ")[0] for line in lines[-4:]] == [
        "FAILED. To repeat the parts that have failed: .ci/run trixie newest",
        "FAILED in trixie: test_it.py::test_late_once",
        "FAILED in trixie: test_it.py::test_always_late",
        "FAILED in newest: test_it.py::test_always_late",
    ]


def test_many_failed_tests_fit_into_the_last_20_lines(tmp_path):
    suite = "import pytest\n@pytest.mark.parametrize('case', range(40))\ndef test_it(case): assert False"
    lines = summary_of(tmp_path, suite, "pytest")
    assert lines[-17].endswith(": .ci/run newest")
    assert (lines[-16], lines[-1]) == ("FAILED in newest: test_it.py::test_it[0] - assert False", "and 25 more")


@pytest.mark.parametrize(
    ("failing", "is_ci", "code", "runs"),
    [
        ("nothing", True, 0, 2),
        ("and not timing", True, 1, 1),
        ("--cache-clear", True, 0, 3),
        ("--cache-clear", False, 1, 2),
        (".py -n 3", False, 1, 2),  # no option of the caller gives them more workers
    ],
)
def test_only_the_tests_of_timing_get_a_second_try_and_only_in_ci(tmp_path, failing, is_ci, code, runs):
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/python").write_text(f'#!/bin/sh\necho run\ncase "$*" in *"{failing}"*) exit 1 ;; esac\n')
    (tmp_path / "bin/python").chmod(0o755)
    function = re.search(r"(?ms)^run_marked\(\) \{.*?^\}", (ROOT / "dev").read_text())[0]
    words = ["sh", "-euc", f"venv={tmp_path}; say() {{ :; }}; {function}; run_marked nodes"]
    variables = surroundings(DQSHELL_TEST_SUMMARY="summary" if is_ci else "")
    done = subprocess.run(words, cwd=ROOT, env=variables, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout.count("run")) == (code, runs), done


@pytest.mark.parametrize(
    ("category", "deprecations", "code"),
    [("DeprecationWarning", "", 0), ("DeprecationWarning", "error", 1), ("ResourceWarning", "", 1)],
)
def test_a_deprecation_fails_only_in_ci(tmp_path, category, deprecations, code):
    (tmp_path / "test_it.py").write_text(f"import warnings\ndef test_it(): warnings.warn('old', {category})\n")
    words = [sys.executable, "-m", "pytest", "-c", ROOT / "pyproject.toml", "--rootdir=.", "-p", "tests.conftest", "."]
    variables = surroundings(DQSHELL_TEST_DEPRECATIONS=deprecations, DQSHELL_TEST_SUMMARY="")
    done = subprocess.run(words, cwd=tmp_path, env=variables, capture_output=True, text=True, check=False)
    assert done.returncode == code, done
    assert ("1 failed" if code else "1 passed") in done.stdout


@pytest.mark.parametrize(
    ("chore", "code"),
    [("true", 0), ('[ "$1" != servers ]', 1), ('echo "NOT RUN: no lxd" >>"$DQSHELL_TEST_SUMMARY"', 1)],
)
def test_a_missing_server_fails_ci(tmp_path, chore, code):
    shutil.copytree(ROOT / ".ci", tmp_path / ".ci")
    (tmp_path / "dev").write_text(f"#!/bin/sh\n{chore}\n")
    (tmp_path / "dev").chmod(0o755)
    assert subprocess.run(["bash", tmp_path / ".ci/run"], capture_output=True, check=False).returncode == code


def test_ci_goes_on_after_a_failed_part_and_can_repeat_it_alone(tmp_path):
    def calls(command):
        (tmp_path / "calls").write_text("")
        done = subprocess.run(command, shell=True, cwd=tmp_path, capture_output=True, text=True, check=False)
        assert (done.returncode, done.stdout.endswith(": .ci/run others\n")) == (1, True), done
        return set((tmp_path / "calls").read_text().split())

    shutil.copytree(ROOT / ".ci", tmp_path / ".ci")
    (tmp_path / "dev").write_text('#!/bin/sh\necho "$1" >>calls\n[ "$1" != released ]\n')
    (tmp_path / "dev").chmod(0o755)
    assert calls(".ci/run") - calls(".ci/run others") == {"test", "try"}


def test_ci_runs_the_two_commands_of_the_readme_first(tmp_path):
    shutil.copytree(ROOT / ".ci", tmp_path / ".ci")
    (tmp_path / "dev").write_text('#!/bin/sh\n[ "$2" = --launcher ] || echo "$*" >>calls\n')
    (tmp_path / "dev").chmod(0o755)
    subprocess.run([tmp_path / ".ci/run"], capture_output=True, check=True)
    assert (tmp_path / "calls").read_text().splitlines()[:2] == ["try", "test"]


def test_ci_and_its_rest_together_run_each_test_once_on_each_server_that_matters(tmp_path):
    shutil.copytree(ROOT / ".ci", tmp_path / ".ci")
    (tmp_path / "dev").write_text('#!/bin/sh\nIFS="|"\necho "$*" >>calls\n')
    (tmp_path / "dev").chmod(0o755)
    subprocess.run(".ci/run && .ci/run --rest", shell=True, cwd=tmp_path, capture_output=True, check=True)
    runs = re.findall(r"(\w+)\|--marked\|([^|]+)", (tmp_path / "calls").read_text())
    runs.append(("test", "not slow"))  # the README's command
    for servers, slowness in product([False, True], range(3)):
        marks = {"nodes": True, "servers": servers, "slow": slowness > 0, "exhaustive": slowness > 1}
        chosen = sorted(server for server, expression in runs if eval(expression, {}, marks))
        assert chosen == (["forky", "test", "trixie"] if servers or slowness < 2 else ["forky"]), marks


def test_without_a_mirror_no_test_runs_on_the_wrong_server(tmp_path):
    (tmp_path / "tests").mkdir()
    for name in "dev", "tests/fetch.sh":
        shutil.copy(ROOT / name, tmp_path / name)
    (tmp_path / "apt-get").symlink_to(shutil.which("false"))
    variables = surroundings(PATH=f"{tmp_path}:/usr/bin:/bin")
    done = subprocess.run([tmp_path / "dev", "servers"], env=variables, capture_output=True, text=True, check=False)
    assert (done.returncode, "nothing was run" in done.stderr) == (1, True), done
    assert not (tmp_path / ".venv").exists()
