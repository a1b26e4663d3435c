"""The table of the campaigns names only what exists, and ./dev campaign starts each as the table says."""

import re
import shlex
import shutil
import subprocess
import sys

import pytest

from tests.cli.program import ROOT, surroundings
from tests.facts import Facts

from .table import CAMPAIGNS, CHORES, Need

PROGRAMS = [name for name, campaign in CAMPAIGNS.items() if not campaign.start.startswith("./dev")]
COMMIT = "git add . && git -c user.name=test -c user.email=test@example.invalid commit -q -m change"


def enter(folder, *arguments):
    words = [sys.executable, "-B", "-m", "tests.campaigns", *arguments]
    return subprocess.run(words, cwd=folder, env=surroundings(), capture_output=True, text=True, check=False)


def files_of(campaign):
    first, *rest = shlex.split(campaign.start)
    return [word for word in rest if "/" in word] if first == "./dev" else [f"{first.replace('.', '/')}.py"]


def test_each_path_and_module_exists():
    paths = " ".join([*CHORES.values(), *(campaign.paths for campaign in CAMPAIGNS.values())]).split()
    paths += [file for campaign in CAMPAIGNS.values() for file in files_of(campaign)]
    # A folder that was moved away may have left its __pycache__.
    gone = [path for path in paths if not (ROOT / path).is_file() and not any((ROOT / path).glob("*.*"))]
    assert gone == []


def test_the_table_has_all_tests_that_take_a_number_of_seeds():
    listed = [ROOT / file for campaign in CAMPAIGNS.values() for file in files_of(campaign)]
    seeded = [file for file in ROOT.glob("tests/**/*.py") if re.search(r'get\("DQSHELL_TEST_SEEDS"', file.read_text())]
    assert seeded
    assert [file for file in seeded if not any(map(file.is_relative_to, listed))] == []


def test_dev_provides_each_need():
    provided = re.findall(r"(?m)^ +([A-Z]+)\) ", (ROOT / "dev").read_text())
    assert {Need[name] for name in provided} == set(Need) - {Need.ROOT}


@pytest.mark.slow
@pytest.mark.parametrize("name", [*PROGRAMS, "prompt"])
def test_help_names_the_entrance(name):
    done = enter(ROOT, name, "--help")
    assert (done.returncode, done.stdout.startswith(f"usage: ./dev campaign {name} ")) == (0, True), done


def test_lxd_gets_a_network_of_its_own_and_help_needs_nothing():
    for name in "twin", "lxd-outcomes":
        assert "LOOPBACK" in enter(ROOT, "--needs", name).stdout.split()
        assert enter(ROOT, "--needs", name, "--help").stdout == ""


def test_an_unknown_name_is_refused():
    done = enter(ROOT, "sock")
    assert (done.returncode, done.stderr) == (2, Facts("sock", "./dev campaign"))


@pytest.mark.parametrize(
    ("arguments", "seeds", "options"),
    [([], 100, ""), (["7", "-x"], 7, " -x"), (["-n", "2"], 100, " -n 2")],
)
def test_seeded_tests_get_their_size_and_the_options_of_pytest(tmp_path, arguments, seeds, options):
    (tmp_path / "dev").write_text('#!/bin/sh\necho "$DQSHELL_TEST_SEEDS $*"\nexit 3\n')
    (tmp_path / "dev").chmod(0o755)
    done = enter(tmp_path, "prompt", *arguments)
    assert done.returncode == 3
    assert done.stdout.endswith(f"\n{seeds} test tests/repl/test_ways_in.py{options}\n")
    assert f"./dev campaign prompt {seeds} " in done.stdout


@pytest.mark.skipif(not shutil.which("git"), reason="git is missing")
def test_the_list_marks_what_the_changes_call_for(tmp_path):
    def add(name, text=""):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)

    def marks_after(command):
        subprocess.run(command, shell=True, cwd=tmp_path, env=surroundings(), check=True)
        listed = enter(tmp_path).stdout.partition("\n! An uncommitted")[0]
        assert set(CAMPAIGNS) <= set(listed.split())
        return re.findall(r"(?m)^([!*] \S+)", listed)

    shutil.copytree(ROOT / "tests/campaigns", tmp_path / "tests/campaigns")
    add("tests/__init__.py")
    add("tests/compatibility/release.py", 'RELEASE = "released"')
    add("dqshell/repl/old.py", "# released")
    assert marks_after(f"git init -q && {COMMIT}") == []  # without the release's commit
    assert marks_after("git tag released") == []
    add("dqshell/tools/compare/new.py")
    add("dqshell/replica.py")
    assert marks_after("true") == ["! compare"]
    assert marks_after(f"{COMMIT} && git mv dqshell/repl/old.py dqshell") == ["! prompt", "* compare"]
