"""A command's name is always the command, and `dqshell sql NAME` opens a database of that name."""

import shlex
import subprocess

import pytest

from tests.cli.program import Running, command, dqshell, surroundings
from tests.limits import LIMIT

pytestmark = pytest.mark.slow


@pytest.fixture
def sh(fresh_cluster, tmp_path):
    variables = surroundings(
        DQSHELL_SERVERS=fresh_cluster(1).addresses[0],
        DQSHELL_CREATE="",
        XDG_STATE_HOME=str(tmp_path / "state"),
    )

    def run(script):
        script = f'dqshell() {{ {shlex.join(command())} "$@"; }}\n{script}'
        done = subprocess.run(
            ["sh", "-ec", script],
            input="",
            capture_output=True,
            text=True,
            env=variables,
            cwd=tmp_path,
            timeout=LIMIT,
            check=False,
        )
        assert done.returncode == 0, done.stderr
        return done.stdout

    return run


@pytest.mark.parametrize("name", ["history", "nodes"])
def test_sql_opens_a_database_with_the_name_of_a_command(sh, name):
    script = f"""
        echo 'CREATE TABLE t(a);' | dqshell sql --yes {name}
        dqshell sql {name} 'INSERT INTO t VALUES (1)'
        dqshell sql {name} .tables 'SELECT a FROM t'
    """
    assert sh(script).split() == ["t", "1"]


def test_a_command_does_not_wait_for_an_open_pipe_although_a_database_has_its_name(cluster, tmp_path):
    variables = {"DQSHELL_SERVERS": cluster.addresses[0], "XDG_STATE_HOME": str(tmp_path)}
    for sql in "CREATE TABLE IF NOT EXISTS t (a)", "SELECT * FROM t":
        assert dqshell("sql", "report", sql, **variables).code == 0
    with Running("report", **variables) as run:
        assert run.stdout.readline().startswith(b"# dqshell report")
