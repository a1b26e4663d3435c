"""After `sudo -E`, root leaves nothing of its own in the caller's home, and both find the records of either."""

import json
import os
import shlex
import subprocess
from contextlib import contextmanager, nullcontext
from pathlib import Path

import pytest

from dqshell.cluster.maintenance.rolling import restart_record as rolling
from dqshell.cluster.planning import drain_records
from dqshell.cluster.status.quorum import Member
from dqshell.commands.framework.journal_location import journal
from dqshell.commands.program import doctor
from dqshell.commands.prompt import queries
from dqshell.config import sandbox_file
from dqshell.config.settings import Preferences
from dqshell.driver import VOTER
from dqshell.driver.sessions.exactly_once.journal import Doubt
from dqshell.driver.sessions.exactly_once.token import CommitToken
from dqshell.errors import Error, Refused
from dqshell.repl.input_history import open_history
from dqshell.system import directories
from tests.cli.program import within
from tests.config.machines import as_another_user, public, write
from tests.conftest import STEADY_LATENCY_MS

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")

USER = 65534
MEMBERS = [Member(id, f"n{id}.invalid:1", VOTER) for id in (1, 2, 3)]
DOUBT = Doubt(CommitToken("ab", 1), "COMMIT", "shop", [], [])


@pytest.fixture
def home(monkeypatch, tmp_path):
    """The caller's home. That of root is `tmp_path`."""
    with public() as home:
        os.chown(home, USER, USER)
        monkeypatch.setenv("HOME", str(home))
        monkeypatch.setenv("SUDO_UID", str(USER))
        monkeypatch.delenv("XDG_STATE_HOME")
        monkeypatch.delenv("XDG_DATA_HOME", raising=False)
        monkeypatch.setattr(directories, "_home_of_root", lambda: str(tmp_path))
        yield home


@contextmanager
def as_earlier_versions():
    with pytest.MonkeyPatch.context() as patch:
        patch.delenv("SUDO_UID")
        yield


@contextmanager
def as_the_caller():
    with pytest.MonkeyPatch.context() as patch, as_another_user():
        patch.delenv("SUDO_UID")
        yield


@contextmanager
def after_plain_sudo():
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("HOME", directories._home_of_root())
        yield


def store():
    drain_records.new(MEMBERS[0], MEMBERS).save()
    rolling.new(MEMBERS, []).save()
    journal().add(DOUBT)
    queries.save("one", "SELECT 1")
    open_history(pytest.fail, lambda: True).store("SELECT 2")


def files(home):
    return {path: path.read_bytes() for path in home.rglob("*") if path.is_file()}


def follow(advice):
    words = shlex.split(advice.partition("run:")[2].lstrip().splitlines()[0].removeprefix("sudo "))
    assert words[-1].startswith(os.environ["HOME"])
    subprocess.run(words, check=True)


@pytest.mark.parametrize("variables", [(), ("XDG_STATE_HOME", "XDG_DATA_HOME")])
def test_all_that_root_stores_in_the_callers_home_is_the_callers(home, cluster, database, monkeypatch, variables):
    for name in variables:
        monkeypatch.setenv(name, str(home / name))
    store()
    assert within("-s", cluster.addresses[0], database, "CREATE TABLE t(a)").code == 0
    assert {path.lstat().st_uid for path in home.rglob("*")} == {USER}
    assert [path.suffix for path in files(home)] == [".json"] * 3
    assert not sandbox_file.default_directory().startswith(str(home))


def records():
    return [drain_records.find(MEMBERS[0], MEMBERS), rolling.load(MEMBERS), *journal().doubts()[0]]


@pytest.mark.parametrize("finisher", [as_the_caller, after_plain_sudo, nullcontext])
def test_all_see_the_records_until_one_of_them_finishes_the_work(home, finisher):
    everybody = as_the_caller, after_plain_sudo, nullcontext
    store()
    drain_records.note_early_undrain(MEMBERS[0], MEMBERS)
    with finisher():
        run = rolling.load(MEMBERS)
        run.restarted.append(MEMBERS[0].address)
        run.save()
    for somebody in everybody:
        with somebody():
            drain, run, doubt = records()
            assert (drain.id, run.restarted, doubt.statement) == (1, [MEMBERS[0].address], "COMMIT")
            assert drain_records.early_undrain(MEMBERS[0], MEMBERS)
            assert drain_records.warnings() == []

    with finisher():
        drain, run, doubt = records()
        drain.forget()
        run.forget()
        journal().remove(doubt)
    for somebody in everybody:
        with somebody():
            assert (records(), journal().doubts()[1]) == ([None, None], [])


def test_root_keeps_the_records_if_the_callers_home_cannot_take_them(home):
    (home / ".local").write_text("")
    store()
    assert len(list(filter(None, records()))) == 3


def test_the_caller_does_not_join_the_rolling_restart_of_root(home):
    with rolling.only_run(MEMBERS), as_the_caller():
        assert rolling.is_running(MEMBERS)


def test_a_directory_that_is_not_the_callers_is_used(home, monkeypatch, tmp_path):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    assert directories.state() == f"{tmp_path}/dqshell"


def test_what_was_stored_there_is_found_until_it_is_settled(home):
    with as_earlier_versions():
        store()
    before = files(home)
    assert queries.find("one", Preferences({})) == "SELECT 1;\n"
    assert list(open_history(pytest.fail, lambda: True).load_history_strings()) == ["SELECT 2"]
    assert journal().has(journal().doubts()[0][0])
    assert files(home) == before
    run = rolling.load(MEMBERS[:2])
    run.restarted.append(MEMBERS[0].address)
    run.save()
    assert rolling.load(MEMBERS).restarted == run.restarted

    run.forget()
    journal().remove(DOUBT)
    drain_records.find(MEMBERS[0], MEMBERS).forget()
    assert {path.name for path in files(home)} == {"history", "one.sql"}
    assert rolling.load(MEMBERS) is None


def test_root_does_not_join_the_callers_rolling_restart(home, monkeypatch):
    monkeypatch.delenv("SUDO_UID")
    with rolling.only_run(MEMBERS):
        monkeypatch.setenv("SUDO_UID", str(USER))
        assert rolling.is_running(MEMBERS)
        with pytest.raises(Refused), rolling.only_run(MEMBERS):
            pass


@pytest.mark.slow
def test_an_earlier_drain_is_reversed(home, fresh_cluster):
    first, second, _ = fresh_cluster(latency_ms=STEADY_LATENCY_MS).addresses
    assert within("-s", first, "weight", second, "7").code == 0
    with as_earlier_versions():
        assert within("-s", first, "drain", "--yes", "--no-proof", second).code == 0
    assert within("-s", first, "undrain", "--yes", second).code == 0
    assert json.loads(within("-s", first, "describe", second, "-f", "json").stdout)["Weight"] == 7
    assert not list(home.rglob("*.json"))


def test_the_callers_links_lead_root_to_change_nothing(home, tmp_path):
    elsewhere = tmp_path / "elsewhere"
    write(elsewhere, "ab-1.json")
    state = home / ".local/state/dqshell"
    state.mkdir(parents=True)
    (state / "doubts").symlink_to(elsewhere)
    (state / "history").symlink_to(elsewhere / "ab-1.json")
    store()
    journal().remove(DOUBT)
    assert files(elsewhere) == {elsewhere / "ab-1.json": b"x"}


@pytest.mark.parametrize("is_roots", [True, False])
@pytest.mark.parametrize(
    ("denied", "read"),
    [
        ("state/dqshell", lambda: drain_records.find(MEMBERS[0], MEMBERS)),
        ("state/dqshell/drained/*", lambda: drain_records.find(MEMBERS[0], MEMBERS)),
        ("state/dqshell/rolling/*", lambda: rolling.load(MEMBERS)),
        ("state/dqshell/doubts", lambda: journal().doubts()[0]),
        ("share/dqshell/queries", lambda: queries.find("one", Preferences({}))),
        ("share/dqshell/queries/*", lambda: queries.find("one", Preferences({}))),
    ],
)
def test_what_cannot_be_read_is_reported_with_a_command_that_helps(home, denied, read, is_roots):
    with as_earlier_versions():
        store()
    if not is_roots:
        subprocess.run(["chown", "-R", str(USER), home], check=True)
    next(home.glob(f".local/{denied}")).chmod(0o700 if is_roots else 0)
    with as_another_user(), pytest.raises(Error, match="cannot read") as raised:
        read()
    follow(raised.value.advice)
    with as_another_user():
        assert read()
        store()


@pytest.mark.slow
@pytest.mark.parametrize("words", [["health"], ["transfer", "--dry-run", "--unsafe"], ["doctor"]])
def test_commands_that_can_go_on_name_the_remedy(home, cluster, monkeypatch, words):
    with as_earlier_versions():
        assert within("-s", cluster.addresses[0], *words).code == 0
        assert Path(directories.state()).owner() == "root"
    monkeypatch.setattr(directories, "cache", directories.state)  # and not a folder in /dev/shm
    # The test changes only its effective user, so it may not read /proc/PID/root of its children. doctor could start a
    # node, but would not find it again to stop it.
    monkeypatch.setattr(doctor, "_check_sandbox", lambda call: doctor.CheckResult(doctor.WARNING, "not checked"))
    with as_another_user():
        done = within("-s", cluster.addresses[0], *words)
    assert done.code == (6 if words == ["doctor"] else 0)
    follow(done.stdout + done.stderr)
    with as_another_user():
        assert drain_records.warnings() == []


def test_nobody_is_advised_to_take_over_what_a_link_leads_to(home):
    with public() as shared:
        (home / ".local").symlink_to(shared)
        with as_another_user(), pytest.raises(Error) as raised:
            store()
    assert "chown" not in raised.value.advice


def test_all_settings_of_the_caller_hold(home):
    write(home, ".config/dqshell/config.toml", "[shell]\nstartup = '.timer on'\npager = 'more'\nkeys = 'vi'\n")
    preferences = Preferences({"HOME": str(home)})
    assert (preferences.startup("")[0].text, preferences["pager"], preferences["keys"]) == (".timer on", "more", "vi")
