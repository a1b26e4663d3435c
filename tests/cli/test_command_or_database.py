"""Scripts for a database go on working although a later release has a command of its name."""

import shlex
import subprocess

import pytest

from tests.cli.program import Running, command, surroundings
from tests.limits import LIMIT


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


@pytest.mark.sampled(1)
@pytest.mark.parametrize("name", ["archive", "compare", "history", "report"])
def test_sql_reaches_the_database(sh, name):
    script = f"""
        echo 'CREATE TABLE t(a);' | dqshell {name}
        dqshell {name} 'INSERT INTO t VALUES (1)'
        dqshell -e 'INSERT INTO t VALUES (2)' {name}
        printf '%s\\n' '-- a comment' 'INSERT INTO t VALUES (3);' > script.sql
        dqshell {name} --read script.sql
        dqshell {name} --transaction < script.sql
        (sleep 2; echo 'BEGIN;'; sleep 0.1; echo 'INSERT INTO t VALUES (4); COMMIT;') | dqshell {name}
        dqshell {name} .tables 'SELECT a FROM t'
    """
    assert sh(script).split() == ["t", "1", "2", "3", "3", "4"]


@pytest.mark.slow
def test_the_command_leaves_other_input_to_the_shell(sh):
    loop = "while read -r host; do dqshell report; done"
    said = sh(f"printf 'one\\ntwo\\n' > hosts; {loop} < hosts; cat hosts | {loop}")
    assert said.count("## Versions") == 4


def test_the_command_does_not_wait_for_a_silent_pipe(cluster, tmp_path):
    with Running("-s", cluster.addresses[0], "report", XDG_STATE_HOME=str(tmp_path)) as run:
        assert run.stdout.readline().startswith(b"# dqshell report")
