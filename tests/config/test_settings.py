"""Option > environment > file > profile, and where each value comes from."""

import os
from pathlib import Path

import pytest

from dqshell.config import settings
from dqshell.config.file import ConfigFile
from dqshell.config.merged import Configuration
from dqshell.config.settings import ChosenSettings
from dqshell.driver.routing.from_settings import select
from dqshell.errors import ConfigurationError
from tests.facts import Facts

TEXT = (
    "[clusters.prod]\nservers = 'p.invalid:1,q.invalid:2'\ndatabase = 'library'\ntimeout = 2\nread_only = true\n"
    "[clusters.other]\nservers = 'dqlite://o.invalid:1/books?timeout=3&read-only'\nwait = 4\n"
    "[shell]\npager = 'most'\n"
)
FILE = Configuration(ConfigFile("config.toml", TEXT))


def cluster(options: dict[str, object] | None = None, **variables: str) -> ChosenSettings:
    return select(options or {}, variables, FILE)


def told(found: ChosenSettings, *keys: str) -> list[tuple[object, str]]:
    return [(found[key], found.origin(key)) for key in keys]


def test_without_anything_there_are_defaults() -> None:
    found = cluster()
    assert told(found, "timeout", "wait", "read_only", "database") == [
        (5.0, "default"),
        (15.0, "default"),
        (False, "default"),
        (None, ""),
    ]
    assert found.name is None
    with pytest.raises(ConfigurationError, match="no servers given"):
        found.servers()


def test_an_option_beats_the_environment() -> None:
    variables = {"DQSHELL_SERVERS": "a.invalid:1,b.invalid:2", "DQSHELL_DATABASE": "db"}
    assert cluster(**variables).servers().addresses == ["a.invalid:1", "b.invalid:2"]
    found = cluster({"servers": "c.invalid:3"}, **variables)
    assert told(found, "servers", "database") == [("c.invalid:3", "--servers"), ("db", "DQSHELL_DATABASE")]


def test_an_option_beats_the_file_and_the_file_the_defaults() -> None:
    found = cluster({"cluster": "prod", "timeout": 1.0})
    assert found.name == "prod"
    assert told(found, "servers", "timeout", "read_only", "wait") == [
        ("p.invalid:1,q.invalid:2", "config.toml, line 2"),
        (1.0, "--timeout"),
        (True, "config.toml, line 5"),
        (15.0, "default"),
    ]


def test_the_environment_beats_the_file_for_a_cluster_that_it_names_itself() -> None:
    found = cluster(DQSHELL_CLUSTER="prod", DQSHELL_DATABASE="archive")
    assert told(found, "servers", "database") == [
        ("p.invalid:1,q.invalid:2", "config.toml, line 2"),
        ("archive", "DQSHELL_DATABASE"),
    ]


def test_a_cluster_named_by_an_option_is_not_mixed_with_another_that_was_exported() -> None:
    stale = {
        "DQSHELL_SERVERS": "a.invalid:1",
        "DQSHELL_DATABASE": "db",
        "DQSHELL_CLUSTER": "other",
        "DQSHELL_CERT": "x",
    }
    found = cluster({"cluster": "prod"}, **stale)
    assert (found.servers().addresses, found["database"], found["cert"]) == (
        ["p.invalid:1", "q.invalid:2"],
        "library",
        None,
    )


def test_servers_named_by_an_option_are_not_mixed_with_a_cluster_that_was_exported() -> None:
    found = cluster({"servers": "c.invalid:3"}, DQSHELL_CLUSTER="prod")
    assert (found.name, found.servers().addresses, found["read_only"]) == (None, ["c.invalid:3"], False)
    both = cluster({"servers": "c.invalid:3", "cluster": "prod"})
    assert (both.name, both.servers().addresses, both["read_only"]) == ("prod", ["c.invalid:3"], True)


def test_a_flag_that_is_not_given_does_not_hide_what_the_file_says() -> None:
    assert cluster({"cluster": "prod", "readonly": False}).flag("read_only")
    assert told(cluster({"cluster": "prod", "readonly": True}), "read_only") == [(True, "--readonly")]


@pytest.mark.parametrize("choice", [{"ca": "c.crt"}, {"pin": "p.crt"}, {"insecure": True}])
def test_whom_to_trust_is_one_choice(choice: dict[str, object]) -> None:
    """A pin that was written down, or that any server is trusted, does not outdo an option."""
    file = Configuration(
        ConfigFile(
            "/etc/x.toml", "[clusters.a]\nservers = 'a.invalid:1'\nca = 'ca.crt'\npin = 'pin.crt'\ninsecure = true\n"
        )
    )
    found = settings.cluster({"cluster": "a", **choice}, {}, file)
    assert {key: found[key] for key in ("ca", "pin", "insecure") if found[key]} == choice
    assert settings.cluster({"cluster": "a"}, {}, file)["pin"] == "/etc/pin.crt"
    assert found.is_configured("insecure") is ("insecure" in choice)


def test_paths_begin_at_the_file_that_they_stand_in() -> None:
    file = Configuration(
        ConfigFile(
            "/etc/x.toml",
            "[clusters]\na.servers = 'file://a.yaml'\nb.servers = 'dqlite://b.invalid:1?cert=b.crt&pin=/p'\n",
        )
    )
    assert settings.cluster({"cluster": "a"}, {}, file)["servers"] == "file:///etc/a.yaml"
    found = settings.cluster({"cluster": "b"}, {}, file)
    assert (found["servers"], found["cert"], found["pin"]) == ("b.invalid:1", "/etc/b.crt", "/p")
    assert settings.cluster({"servers": "dqlite://b.invalid:1?cert=b.crt"}, {}, None)["cert"] == "b.crt"


def test_a_dsn_ranks_where_it_stands() -> None:
    found = cluster({"servers": "dqlite://c.invalid:3,[::1]:4/my%2Fdb?timeout=7&cert=me.crt", "timeout": 9.0})
    assert found.servers().addresses == ["c.invalid:3", "[::1]:4"]
    assert told(found, "database", "cert", "timeout") == [
        ("my/db", "--servers"),
        ("me.crt", "--servers"),
        (9.0, "--timeout"),
    ]
    assert cluster({"servers": "dqlite://a.invalid:1/db?"}).servers().addresses == ["a.invalid:1"]
    filed = cluster({"cluster": "other"})
    assert (filed.servers().addresses, filed["database"], filed["timeout"]) == (["o.invalid:1"], "books", 3.0)
    assert (filed["wait"], filed["read_only"]) == (4.0, True)


@pytest.mark.parametrize(
    ("dsn", "problem"),
    [
        ("dqlite://", "--servers: no servers in 'dqlite://'"),
        ("dqlite:///db", "--servers: no servers in 'dqlite:///db'"),
        ("dqlite://me:secret@a.invalid:1/db", Facts("--servers", "DSN cannot have", "password")),
        ("dqlite://a.invalid:1/db?tmeout=3", "--servers: unknown parameter 'tmeout'"),
        ("dqlite://a.invalid:1/db?servers=b.invalid:1", "--servers: unknown parameter 'servers'"),
        ("dqlite://a.invalid:1/db?timeout=soon", "--servers: timeout: expected a number of seconds, not 'soon'"),
        ("dqlite://a.invalid:1/db?timeout", "--servers: timeout: expected a number of seconds, not ''"),
        ("dqlite://a.invalid:1/db?wait=1&wait=2", "--servers: wait occurs twice"),
        ("dqlite://a.invalid:1/db/table", Facts("--servers", "slash", "'db/table'")),
    ],
)
def test_a_dsn_that_is_wrong_is_refused_in_one_line(dsn: str, problem: str) -> None:
    with pytest.raises(ConfigurationError) as caught:
        cluster({"servers": dsn})
    assert caught.value.message == problem


def test_a_cluster_that_nobody_knows_is_refused_with_the_nearest_name() -> None:
    for name, advice in (
        ("", "You can use these names: other, prod, "),
        ("prd", "Did you mean prod?"),
        ("zzz", "You can use these names: other, prod, "),
    ):
        with pytest.raises(ConfigurationError, match=f"there is no cluster '{name}'") as caught:
            cluster({"cluster": name})
        assert caught.value.advice.startswith(advice)


def test_the_file_is_where_xdg_says_unless_a_variable_says_otherwise() -> None:
    assert settings.locate({"HOME": "/h"}) == "/h/.config/dqshell/config.toml"
    assert settings.locate({"HOME": "/h", "XDG_CONFIG_HOME": "/x"}) == "/x/dqshell/config.toml"
    assert settings.locate({"HOME": "/h", "DQSHELL_CONFIG": "/etc/c.toml"}) == "/etc/c.toml"
    assert settings.locate({"HOME": "/h", "DQSHELL_CONFIG": ""}) is None


def test_a_file_that_is_not_there_is_missed_only_if_it_was_named(tmp_path: Path) -> None:
    assert settings.load({"HOME": str(tmp_path)}) is None
    with pytest.raises(ConfigurationError, match=r"cannot read .*/none: no such file or directory"):
        settings.load({"DQSHELL_CONFIG": str(tmp_path / "none")})
    (tmp_path / "dqshell").mkdir()
    (tmp_path / "dqshell" / "config.toml").write_text("[shell]\nkeys = 'vi'\n")
    file = settings.load({"XDG_CONFIG_HOME": str(tmp_path)})
    assert file is not None
    assert file.own.shell == {"keys": "vi"}
    (tmp_path / "dqshell" / "config.toml").write_text("[shell]\nkeys = 'ed'\n")
    with pytest.raises(ConfigurationError, match="line 2: keys"):
        settings.load({"XDG_CONFIG_HOME": str(tmp_path)})


def test_the_prompt_has_settings_of_its_own(tmp_path: Path) -> None:
    path = tmp_path / "config.toml"
    path.write_text(TEXT)
    found = settings.Preferences({"PAGER": "less", "DQSHELL_CONFIG": str(path)})
    assert told(found, "pager", "keys", "confirm") == [
        ("most", f"{path}, line 10"),
        ("emacs", "default"),
        (True, "default"),
    ]
    assert told(settings.Preferences({"PAGER": "less", "DQSHELL_CONFIG": ""}), "pager") == [("less", "PAGER")]


def test_a_file_that_is_a_pipe_is_read_once() -> None:
    """As in DQSHELL_CONFIG=<(decrypt config.toml), which the prompt needs twice."""
    reader, writer = os.pipe()
    os.write(writer, b"[shell]\nkeys = 'vi'\n")
    os.close(writer)
    variables = {"DQSHELL_CONFIG": f"/dev/fd/{reader}"}
    try:
        for _ in range(2):
            assert settings.Preferences(variables)["keys"] == "vi"
    finally:
        os.close(reader)
        settings._pipes.clear()  # another file may come to have that number
