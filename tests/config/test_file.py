"""config.toml: what it can say, and that whatever is wrong in it is said with its line."""

from pathlib import Path
from time import monotonic

import pytest

from dqshell.config.file import ConfigFile, lines, read
from dqshell.errors import ConfigurationError
from dqshell.errors.facts import ExitCode
from tests.limits import AT_ONCE

WHOLE = """\
# How we work
[clusters.prod]
servers = ["n1.invalid:9001", "n2.invalid:9001"]
database = "library"
cert = "certs/me.crt"
key = "/etc/dqshell/me.key"
ca = "~/ca.crt"
pin = "abababababababababababababababababababababababababababababababab"
timeout = 2
wait = 7.5
read_only = true
prompt_color = "red"

[clusters."test lab"]
servers = "file:///srv/cluster.yaml"

[shell]
keys = "vi"
confirm = false

[queries]
overdue = '''
SELECT * FROM loans
WHERE due < date('now')'''
"""


def test_clusters_the_prompt_and_queries_have_their_sections(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", "/home/ada")
    file = ConfigFile("/home/ada/.config/dqshell/config.toml", WHOLE)
    assert file.problems == []
    assert file.clusters["prod"] == {
        "servers": "n1.invalid:9001,n2.invalid:9001",
        "database": "library",
        "cert": "/home/ada/.config/dqshell/certs/me.crt",
        "key": "/etc/dqshell/me.key",
        "ca": "/home/ada/ca.crt",
        "pin": "ab" * 32,
        "timeout": 2.0,
        "wait": 7.5,
        "read_only": True,
        "prompt_color": "red",
    }
    assert file.clusters["test lab"] == {"servers": "file:///srv/cluster.yaml"}
    assert file.shell == {"keys": "vi", "confirm": False}
    assert file.queries == {"overdue": "SELECT * FROM loans\nWHERE due < date('now')"}
    assert file.where("clusters", "test lab", "servers") == f"{file.path}, line 15"


def test_lines_are_known_however_toml_is_written() -> None:
    text = (
        '\n[a]\nx = [\n  1, # one\n  2]\ny.z = """\nq = 1\n[not.a.table]\n"""\n"k = k" = {b = 1}\n[ a . "b c" ]\n'
        'd = \'#\'\ne = ["]", \'\'\'[\'\'\'\'\', {f = 1}]\ng = """]\\""""""\n'
    )
    assert lines(text) == {
        ("a",): 2,
        ("a", "x"): 3,
        ("a", "y"): 6,
        ("a", "y", "z"): 6,
        ("a", "k = k"): 10,
        ("a", "k = k", "b"): 10,
        ("a", "b c"): 11,
        ("a", "b c", "d"): 12,
        ("a", "b c", "e"): 13,
        ("a", "b c", "g"): 14,
    }


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("[clusters.a]\nservres = 'a.invalid:1'", "line 2: unknown key 'servres': did you mean servers?"),
        (
            "[clusters.a]\nservers = 'a.invalid:1'\n\nread-only = true",
            "line 4: unknown key 'read-only': did you mean read_only",
        ),
        ("[shell]\nfrobnicate = 1", "line 2: unknown key 'frobnicate' (there are: mode, "),
        ("[cluster.a]\n", "line 1: unknown section 'cluster': did you mean clusters?"),
        ("servers = 'a.invalid:1'", "line 1: unknown section 'servers' (there are: clusters, shell, queries)"),
        ("\nshell = 'vi'", "line 2: 'shell' is a section: expected [shell]"),
        ("[clusters]\nservers = 'a.invalid:1'", "line 2: 'servers' is where a cluster is expected: [clusters.NAME]"),
        ("[clusters.a]\ntimeout = '3'", "line 2: timeout: expected a number of seconds, not '3'"),
        ("[clusters.a]\ntimeout = -1", "line 2: timeout: expected a number of seconds, not -1"),
        ("[clusters.a]\ntimeout = nan", "line 2: timeout: expected a number of seconds, not nan"),
        ("[clusters.a]\nwait = 00:00:30", "line 2: wait: expected a number of seconds, not 00:00:30"),
        ("[clusters.a]\nwait = true", "line 2: wait: expected a number of seconds, not true"),
        ("[clusters.a]\nread_only = 'yes'", "line 2: read_only: expected true or false, not 'yes'"),
        ("[clusters.a]\nservers = ['a.invalid:1', 2]", "line 2: servers: expected text or a list of texts, "),
        ("[clusters.a]\nservers = []", "line 2: servers: expected text or a list of texts, "),
        ("[clusters.a]\ncert = 7", "line 2: cert: expected a path, not 7"),
        ("[clusters.a.cert]\npath = 7", "line 1: cert: expected a path, not a section"),
        ("[clusters.a]\ndatabase = 'a\\u0000b'".replace("'", '"'), "line 2: database: expected text, not "),
        ("[shell]\nkeys = 'ed'", "line 2: keys: expected emacs or vi, not 'ed'"),
        ("[queries]\na = 'SELECT 1'\nb = 2", "line 3: query 'b': expected SQL as text, not 2"),
        ("[shell]\nkeys = 'vi'\nkeys = 'emacs'", "line 3: can"),
        ("[clusters.a]\nwait=1\n[clusters.a]", "line 3: can"),
        ("[shell\nkeys = 'vi'", "line 1: "),
        ("[shell]\nkeys = 'vi", "line 2: "),
        ("x = " + "[" * 5000, "line 1: "),
    ],
)
def test_what_is_wrong_is_said_with_its_line(text: str, problem: str) -> None:
    file = ConfigFile("config.toml", text)
    assert [one[: len(problem) + 13] for one in file.messages()] == [f"config.toml, {problem}"]
    with pytest.raises(ConfigurationError) as caught:
        file.check()
    assert caught.value.message == file.messages()[0]
    assert caught.value.exit_code is ExitCode.USAGE
    assert "DQSHELL_CONFIG" in caught.value.advice


def test_of_many_problems_the_first_is_told_and_what_shows_the_others() -> None:
    file = ConfigFile("c", "[shell]\nmoed = 1\n[clusters.a]\nwait = ''\ntimeout = ''\n")
    assert [text.partition(":")[0] for text in file.messages()] == ["c, line 2", "c, line 4", "c, line 5"]
    with pytest.raises(ConfigurationError, match="c, line 2: unknown key 'moed': did you mean mode") as caught:
        file.check()
    assert "`dqshell config check` shows all mistakes" in caught.value.advice


def test_a_file_that_cannot_be_read_is_named_with_its_reason(tmp_path: Path) -> None:
    path = tmp_path / "config.toml"
    path.write_bytes(b"[shell]\n# caf\xe9\n")
    assert read(str(path)).messages() == [f"{path}, line 2: not UTF-8"]
    for problem, where in (
        (f"cannot read the configuration file {tmp_path}: is a directory", tmp_path),
        (f"cannot read the configuration file {tmp_path}/none: no such file or directory", tmp_path / "none"),
    ):
        with pytest.raises(ConfigurationError) as caught:
            read(str(where))
        assert caught.value.message == problem


def test_a_long_text_takes_no_longer_for_each_of_its_lines() -> None:
    text = "[queries]\nq = '''\n" + "SELECT [1]\n" * 50_000 + "'''\nx = 7\n"
    begun = monotonic()
    [problem] = ConfigFile("f", text).messages()
    assert problem.startswith("f, line 50004: query 'x'")
    assert monotonic() - begun < AT_ONCE


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("a." * 99_999 + "a = 1", "a key has more than 16 parts"),
        ("a." * 998 + "a = 1", "a key has more than 16 parts"),
        ("[" + "'=' . " * 99_999 + "a]", "a key has more than 16 parts"),
        ("a = " + "[" * 100_000, "a value is nested more than 16 levels deep"),
        ("a = " + "{a.a.a.a.a.a = " * 200 + "1" + "}" * 200, "a value is nested more than 16 levels deep"),
        ('a = "' + '\\"' * 100_000, "unterminated string"),
        ("a" * 100_000 + " = 1", "unknown key 'aaa"),
        ("wait = 0x" + "f" * 100_000, "wait: expected"),
        ("database = 0x" + "f" * 100_000, "database: expected"),
    ],
    ids=lambda value: value[:20],
)
def test_a_contrived_file_is_refused_quickly_and_briefly(text: str, problem: str) -> None:
    begun = monotonic()
    [message] = ConfigFile("c.toml", f"[clusters.prod]\n{text}").messages()
    assert monotonic() - begun < AT_ONCE
    assert message.startswith(f"c.toml, line 2: {problem}")
    assert len(message) < 500


def test_dots_and_brackets_in_texts_and_comments_have_no_limit() -> None:
    many = ".[{" * 100
    text = f"# {many}\n[queries]\na = '{many}'\nb = \"{many}\"\nc = '''\n{many}'''\nd = \"\"\"\n{many}\"\"\"\n"
    file = ConfigFile("c.toml", text)
    assert (file.problems, file.queries) == ([], dict.fromkeys("abcd", many))
