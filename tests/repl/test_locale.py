"""What is typed or given as an argument has the encoding of the locale, and is UTF-8 in the database."""

import os
import subprocess

import pexpect
import pytest

from dqshell.driver import Session
from tests.cli.program import command, dqshell, surroundings
from tests.facts import Facts
from tests.limits import LIMIT

pytestmark = pytest.mark.slow

CAFE = "café".encode()
LIKE_UTF_8 = "Ã©"  # its bytes in Latin-1 are those of é in UTF-8


@pytest.fixture(scope="module")
def latin_1(tmp_path_factory):
    """The variables for that locale."""
    folder = tmp_path_factory.mktemp("locales")
    subprocess.run(["localedef", "-i", "en_US", "-f", "ISO-8859-1", str(folder / "en_US.ISO-8859-1")], check=True)
    return {"LOCPATH": str(folder), "LC_ALL": "en_US.ISO-8859-1"}


def stored(cluster, database):
    with Session(cluster.addresses, database) as session:
        return [value for (value,) in session.run("SELECT CAST(a AS BLOB) FROM t").fetchall()]


@pytest.fixture(params=["Latin-1", "Latin-1 in UTF-8 mode", "POSIX"])
def terminal_and_locale(request, latin_1):
    """The encoding of the user's terminal, and the variables of a locale in which that is right."""
    if request.param == "POSIX":  # as under cron
        return "utf-8", {"LC_ALL": "POSIX"}
    is_utf_8_mode = request.param.endswith("mode")  # Python's default
    return "latin-1", {**latin_1, "PYTHONUTF8": str(int(is_utf_8_mode))}


def script_named(name: bytes, folder) -> bytes:
    """Write a script, which is in UTF-8 in any locale, and return its path."""
    path = folder / os.fsdecode(name + b".sql")
    path.write_text("INSERT INTO t VALUES ('café');", "utf-8")
    return os.fsencode(path)


@pytest.mark.parametrize("term", ["xterm", "dumb"])
def test_a_statement_at_the_prompt(cluster, database, tmp_path, terminal_and_locale, term):
    encoding, variables = terminal_and_locale
    program, *words = command("-s", cluster.addresses[0], database)
    variables = surroundings(XDG_STATE_HOME=str(tmp_path), TERM=term, PROMPT_TOOLKIT_NO_CPR="1", **variables)
    with pexpect.spawn(program, words, env=variables, timeout=LIMIT, use_poll=True) as terminal:
        terminal.expect_exact(b"@")  # of the prompt
        terminal.send(f"CREATE TABLE t(a); INSERT INTO t VALUES ('café'), ('{LIKE_UTF_8}');\r".encode(encoding))
        terminal.send(b".read " + script_named("café".encode(encoding), tmp_path) + b"\rSELECT 'the' || 'End';\r")
        terminal.expect_exact(b"theEnd")
    assert stored(cluster, database) == [CAFE, LIKE_UTF_8.encode(), CAFE]
    if term != "dumb":
        assert (tmp_path / "dqshell/history").read_bytes().count(CAFE) == 2


def test_arguments(cluster, database, tmp_path, terminal_and_locale):
    encoding, variables = terminal_and_locale
    insert = os.fsdecode(f"INSERT INTO t VALUES ('café'), ('{LIKE_UTF_8}'), (:name)".encode(encoding))
    read = os.fsdecode(b".read " + script_named("café".encode(encoding), tmp_path))
    parameter = os.fsdecode("name=café".encode(encoding))
    words = "-s", cluster.addresses[0], "--param", parameter, database, "CREATE TABLE t(a)", insert, read
    done = dqshell(*words, **variables)
    assert (done.code, stored(cluster, database)) == (0, [CAFE, LIKE_UTF_8.encode(), CAFE, CAFE]), done


def test_the_editor_uses_the_encoding_of_the_locale(cluster, database, latin_1):
    words = "-s", cluster.addresses[0], database
    variables = {**latin_1, "VISUAL": r"sed -i 's/X/caf\xe9/'"}
    done = dqshell(*words, "CREATE TABLE t(a)", ".edit INSERT INTO t VALUES ('X');", **variables)
    assert (done.code, stored(cluster, database)) == (0, [CAFE]), done
    done = dqshell(*words, stdin=".edit SELECT '日本';\n", **variables)
    assert (done.code, done.stderr) == (1, Facts("cannot be edited", "UTF-8 locale"))
