"""The machine's config.toml lies below the user's."""

import json
import os
import struct
from threading import get_ident
from unittest.mock import patch

import pytest

from dqshell.commands.framework.call import Call
from dqshell.commands.prompt import queries
from dqshell.config import settings
from dqshell.config.merged import Configuration
from dqshell.driver import connect
from dqshell.errors import InterfaceError
from dqshell.system import interrupts
from tests.cli.program import within
from tests.config.machines import closed, cluster_yaml, public, write
from tests.facts import Facts

SYSTEM = "/etc/dqshell/config.toml"
OWN = "/home/.config/dqshell/config.toml"
PROD = "[clusters.prod]\nservers = 'a.invalid:1'\ncert = 'a.crt'\nwait = 1\n"


@pytest.fixture
def root(monkeypatch):
    with public() as root:
        monkeypatch.setattr(settings, "SYSTEM_FILE", f"{root}{SYSTEM}")
        yield root


def run(root, *words, **variables):
    return within(*words, **{"HOME": f"{root}/home", "DQSHELL_ROOT": "", **variables})


def shown(root, name="prod", **variables):
    done = run(root, "config", "-C", name, "-f", "json", **variables)
    assert done.code == 0, done
    return {row["key"]: (row["value"], row["origin"]) for row in json.loads(done.stdout)}


def test_the_user_overrides_single_keys_and_paths_begin_at_their_own_file(root):
    write(root, SYSTEM, f"{PROD}[shell]\nkeys = 'vi'\nmode = 'box'\n[queries]\na = '1'\nb = '2'\n")
    write(root, OWN, "[clusters.prod]\nwait = 2\nkey = 'a.key'\n[shell]\nmode = 'csv'\n[queries]\nb = '3'\n")
    found = shown(root)
    assert found["cert"] == (f"{root}/etc/dqshell/a.crt", f"{root}{SYSTEM}, line 3")
    assert found["key"] == (f"{root}/home/.config/dqshell/a.key", f"{root}{OWN}, line 3")
    assert [found[key][0] for key in ("wait", "keys", "mode", "a", "b")] == [2, "vi", "csv", "1", "3"]
    assert found["b"][1] == f"{root}{OWN}, line 7"


@pytest.mark.parametrize("system", [PROD, "not TOML"])
@pytest.mark.parametrize("line", ["servers = 'b.invalid:1'", "via = 'b.invalid:1=c.invalid:1'"])
def test_a_cluster_with_the_users_own_servers_stays_as_it_is(root, system, line):
    write(root, OWN, f"[clusters.prod]\n{line}\n")
    before = shown(root)
    write(root, SYSTEM, system)
    assert shown(root) == before
    with closed(root / "etc/dqshell"):
        assert shown(root) == before


def test_the_variable_replaces_both_files(root):
    write(root, SYSTEM, PROD)
    write(root, "other.toml", "")
    for path in "", f"{root}/other.toml":
        assert run(root, "config", "-C", "prod", DQSHELL_CONFIG=path).first == Facts("no cluster 'prod'")


@pytest.mark.parametrize("path", ["etc/dqshell", "etc/dqshell/config.toml"])
def test_a_file_that_cannot_be_read_is_not_taken_for_absent(root, path):
    write(root, SYSTEM, PROD)
    shown(root)  # imports what another user may be unable to read
    with closed(root / path):
        for words in ["config", "-C", "prod"], ["config"], ["config", "check"]:
            done = run(root, *words)
            assert f"cannot read the configuration file {root}{SYSTEM}" in done.stdout + done.stderr


@pytest.mark.parametrize("path", ["etc/dqshell", "etc/dqshell/config.toml", "keys", "keys/cluster.yaml", "keys/a.crt"])
def test_what_the_machine_keeps_for_root_is_no_mistake(root, path):
    tls = f"[clusters.tls]\nservers = 'a.invalid:1'\nca = '{root}/keys/a.crt'\n" if path.endswith("crt") else ""
    write(root, SYSTEM, tls or f"[clusters.prod]\nservers = 'file://{root}/keys/cluster.yaml'\n")
    write(root, "keys/cluster.yaml", cluster_yaml(["a.invalid:1"]))
    write(root, "keys/a.crt")
    write(root, OWN, "")
    run(root, "config", "check")  # imports what another user may be unable to read
    with closed(root / path):
        done, quiet = run(root, "config", "check"), run(root, "config", "check", "-q")
    assert (done.code, done.stdout, done.stderr) == (0, "", Facts("not checked", "cannot read", "sudo"))
    assert f"{SYSTEM}: no mistakes" not in done.stderr
    assert (quiet.code, quiet.stderr) == (0, "")


@pytest.mark.slow
def test_mistakes_are_found_in_both_files(root):
    write(root, SYSTEM, f"{PROD}read_onyl = true\n")
    assert run(root, "config", "-C", "prod").first == Facts(f"{root}{SYSTEM}, line 5")
    assert f"{SYSTEM}, line 3" in run(root, "doctor").stdout
    write(root, OWN, "[shel]\n")
    rows = json.loads(run(root, "config", "check", "-f", "json").stdout)
    assert {row["file"] for row in rows} == {f"{root}{OWN}", f"{root}{SYSTEM}"}


def test_commands_the_library_and_completion_know_the_machines_clusters(root, cluster, database, monkeypatch):
    write(root, SYSTEM, f"[clusters.prod]\nservers = {cluster.addresses}\ndatabase = '{database}'\ncreate = true\n")
    assert run(root, "-C", "prod", "-e", "SELECT 1").stdout == "1\n"
    assert "prod" in run(root, _DQSHELL_COMPLETE="bash_complete", COMP_LINE="dqshell -C pr").stdout
    monkeypatch.setattr("os.environ", {"HOME": str(root)})
    connection = connect("prod")
    assert connection.execute("SELECT 1").fetchall() == [(1,)]
    connection.close()


def test_sudo_says_where_to_describe_a_cluster_of_the_callers_file(root):
    write(root, OWN, PROD)
    done = run(root, "config", "-C", "prod", HOME="/nowhere", SUDO_USER="ada")
    assert (done.code, done.stderr) == (2, Facts("under sudo", f"{root}{SYSTEM}"))


def test_no_commands_are_taken_from_the_file_of_a_container(root, monkeypatch):
    write(root, SYSTEM, f"{PROD}startup = '.timer on'\n[shell]\npager = 'more'\nstartup = '.mode box'\n")
    assert [command.text for command in settings.Preferences({}).startup("prod")] == [".mode box", ".timer on"]
    monkeypatch.setattr(settings, "SYSTEM_FILE", SYSTEM)
    preferences = settings.Preferences({"DQSHELL_ROOT": str(root)})
    assert (preferences.clusters, preferences.startup("prod"), preferences["pager"]) == (["prod"], [], None)
    assert preferences.notices == [Facts(f"{root}{SYSTEM}", "ignored")]


MANY = "".join(f"[clusters.c{number}]\nservers = 'a.invalid:1'\n" for number in range(50))


def test_check_does_not_list_the_clusters_anew_for_each_cluster(root):
    write(root, OWN, MANY)
    with patch.object(Configuration, "__init__", autospec=True, side_effect=Configuration.__init__) as listing:
        assert run(root, "config", "check").code == 0
    assert listing.call_count < 5


def test_a_signal_ends_check_at_the_next_cluster(root, monkeypatch):
    write(root, OWN, MANY)
    monkeypatch.setattr(interrupts._signals, "thread", get_ident())
    with patch.object(Call, "reach", side_effect=lambda quietly: interrupts.note()) as reach:
        done = run(root, "config", "check")
    interrupts.forget()
    assert (done.code, reach.call_count) == (130, 1)


COMMANDS = f"{PROD}startup = '.timer on'\n[shell]\npager = 'more'\n[queries]\nwho = '.shell id'\n"
as_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can give a file away")


@as_root
@pytest.mark.parametrize("path", ["etc/dqshell", "elsewhere", "elsewhere/config.toml"])
@pytest.mark.parametrize(("user", "group", "mode"), [(54321, 0, 0o755), (0, 54321, 0o775), (0, 0, 0o757)])
def test_no_commands_are_taken_from_a_file_that_another_user_can_change(root, path, user, group, mode):
    write(root, "elsewhere/config.toml", COMMANDS)
    (root / "etc/dqshell").mkdir(parents=True)
    (root / "etc/dqshell/config.toml").symlink_to("../../elsewhere/config.toml")
    assert settings.Preferences({})["pager"] == "more"
    os.chown(root / path, user, group)
    (root / path).chmod(mode)
    preferences = settings.Preferences({})
    assert (preferences.clusters, preferences.startup("prod"), preferences["pager"]) == (["prod"], [], None)
    assert (preferences.queries, preferences.notices) == ({}, [Facts("ignored", path)])
    assert run(root, "config", "check").stderr == Facts("ignored", path)
    assert settings.Preferences({"DQSHELL_CONFIG": f"{root}{SYSTEM}"})["pager"] == "more"


@pytest.mark.parametrize(
    ("query", "is_kept"),
    [
        ("SELECT t.a, .5 FROM t WHERE b LIKE '\\%' ESCAPE '\\'", True),
        ("SELECT 2 *\n  .5", True),
        ("SHOW TABLES;\nDELETE FROM t;", True),
        ("SELECT 1;\n\t.shell id", False),
        ("\\! id", False),
    ],
)
def test_plain_queries_are_taken_from_another_machines_file(root, query, is_kept):
    write(root, f"disk{settings.SYSTEM_FILE}", f"[queries]\nq = {json.dumps(query)}\n")
    preferences = settings.Preferences({"DQSHELL_ROOT": f"{root}/disk"})
    assert preferences.queries == ({"q": query} if is_kept else {})
    assert preferences.notices == ([] if is_kept else [Facts("ignored", "belongs to another system")])
    if not is_kept:
        with pytest.raises(InterfaceError) as raised:
            queries.find("q", preferences)
        assert [raised.value.advice] == preferences.notices


def test_no_commands_are_taken_from_a_file_that_an_acl_lets_another_user_write(root):
    write(root, SYSTEM, COMMANDS)
    owner, user, group, mask, others = (1, 6, -1), (2, 6, 54321), (4, 4, -1), (16, 6, -1), (32, 4, -1)  # tag, mode, id
    acl = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in (owner, user, group, mask, others))
    try:
        os.setxattr(f"{root}{SYSTEM}", "system.posix_acl_access", acl)
    except OSError:
        pytest.skip("the file system has no ACLs")
    preferences = settings.Preferences({})
    assert (preferences["pager"], preferences.notices) == (None, [Facts("ignored", "ACL")])


@as_root
def test_the_owner_of_the_machines_file_keeps_its_commands(root, monkeypatch):
    write(root, SYSTEM, COMMANDS)
    os.chown(f"{root}{SYSTEM}", 54321, 0)
    monkeypatch.setattr(os, "geteuid", lambda: 54321)
    assert settings.Preferences({})["pager"] == "more"


@pytest.mark.parametrize("machine", ["'a.invalid:1'\nread_only = true", "'dqlite://a.invalid:1?read_only=true'"])
@pytest.mark.parametrize(
    ("own", "replaces_the_file", "is_read_only"),
    [
        ("via = 'a.invalid:1=b.invalid:1'", False, True),
        ("servers = 'a.invalid:1'", False, True),
        ("wait = 1", True, True),
        ("wait = 1", False, True),
        ("servers = 'a.invalid:1'\nread_only = false", False, False),
        ("servers = 'dqlite://a.invalid:1?read_only=false'", True, False),
    ],
)
def test_the_machines_read_only_holds_unless_it_is_lifted_by_name(root, machine, own, replaces_the_file, is_read_only):
    write(root, SYSTEM, f"[clusters.prod]\nservers = {machine}\n")
    write(root, OWN, f"[clusters.prod]\n{own}\n")
    variables = {"DQSHELL_CONFIG": f"{root}{OWN}"} if replaces_the_file else {}
    variables |= {"HOME": f"{root}/home"}
    configuration = settings.load(variables)
    chosen = settings.cluster({"cluster": "prod"}, variables, configuration)
    assert (chosen.flag("read_only"), f"{root}{SYSTEM}" in chosen.origin("read_only")) == (is_read_only, is_read_only)
    assert not settings.cluster({"cluster": "prod", "no_readonly": True}, variables, configuration).flag("read_only")


def test_a_write_through_a_tunnel_is_refused(root, cluster, database):
    write(root, SYSTEM, f"[clusters.prod]\nservers = {cluster.addresses}\nread_only = true\n")
    write(root, OWN, f"[clusters.prod]\nvia = {[f'{address}={address}' for address in cluster.addresses]}\n")
    done = run(root, "-C", "prod", database, "CREATE TABLE t(a)")
    assert (done.code, done.stderr) == (7, Facts("read-only", f"{root}{SYSTEM}"))
