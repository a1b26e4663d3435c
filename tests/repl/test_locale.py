"""What is typed in a Latin-1 locale is UTF-8 in the database."""

import subprocess

import pexpect
import pytest

from dqshell.driver import Session
from tests.cli.program import command, dqshell, surroundings
from tests.limits import LIMIT

CAFE = "café".encode()


@pytest.fixture(scope="module")
def latin_1(tmp_path_factory):
    """The variables for that locale."""
    folder = tmp_path_factory.mktemp("locales")
    subprocess.run(["localedef", "-i", "en_US", "-f", "ISO-8859-1", str(folder / "en_US.ISO-8859-1")], check=True)
    return {"LOCPATH": str(folder), "LC_ALL": "en_US.ISO-8859-1"}


def stored(cluster, database):
    with Session(cluster.addresses, database) as session:
        return [value for (value,) in session.run("SELECT CAST(a AS BLOB) FROM t").fetchall()]


@pytest.mark.parametrize("term", ["xterm", "dumb"])
def test_a_statement_at_the_prompt(cluster, database, tmp_path, latin_1, term):
    keys = b"CREATE TABLE t(a); INSERT INTO t VALUES ('caf\xe9'), ('" + CAFE + b"'); SELECT 'the' || 'End';\r"
    program, *words = command("-s", cluster.addresses[0], database)
    variables = surroundings(XDG_STATE_HOME=str(tmp_path), TERM=term, PROMPT_TOOLKIT_NO_CPR="1", **latin_1)
    with pexpect.spawn(program, words, env=variables, timeout=LIMIT, use_poll=True) as terminal:
        terminal.expect_exact(b"@")  # of the prompt
        terminal.send(keys)
        terminal.expect_exact(b"theEnd")
    assert stored(cluster, database) == [CAFE, CAFE]
    if term != "dumb":
        assert (tmp_path / "dqshell/history").read_bytes().count(CAFE) == 2


@pytest.mark.parametrize("utf_8_mode", ["0", "1"])  # the second is the default from Python 3.15 on
def test_arguments(cluster, database, tmp_path, latin_1, utf_8_mode):
    cafe = "caf\udce9"
    (tmp_path / f"{cafe}.sql").write_text("INSERT INTO t VALUES ('café');", "utf-8")
    statements = "CREATE TABLE t(a)", f"INSERT INTO t VALUES ('{cafe}'), (:name)", f".read {tmp_path}/{cafe}.sql"
    words = "-s", cluster.addresses[0], "--param", f"name={cafe}", database, *statements
    done = dqshell(*words, PYTHONUTF8=utf_8_mode, **latin_1)
    assert (done.code, stored(cluster, database)) == (0, [CAFE] * 3), done
