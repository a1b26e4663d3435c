"""Refusals of SQL, and of the arguments that come with it, say what to do instead."""

from pathlib import Path

import pytest

from dqshell import driver
from dqshell.errors import ConfigurationError, ProgrammingError
from tests.cli.test_short_forms import run
from tests.facts import Facts

__all__ = ["run"]


def test_a_refused_write_names_the_setting_and_the_option(run, cluster, tmp_path):
    Path("c.toml").write_text(f"[clusters.a]\nservers = '{cluster.addresses[0]}'\nread_only = true\n")
    variables = {"DQSHELL_CONFIG": str(tmp_path / "c.toml"), "DQSHELL_SERVERS": ""}
    done = run("-C a {database} 'DELETE FROM books'", **variables)
    assert (done.code, done.stderr) == (7, Facts("read_only", "c.toml", "--no-readonly"))
    assert run("-C a {database} --no-readonly 'DELETE FROM books'", **variables).code == 0
    assert "--no-readonly" not in run("--readonly 'DELETE FROM books'").stderr


def test_a_refused_restore_shows_where_force_goes(run):
    assert run("'.backup b.db'").code == 0
    assert run("--yes '.restore b.db'").stderr == Facts("`.restore --force FILE`")
    assert run("--yes '.restore --force b.db'").code == 0


def test_isolation_level_points_to_autocommit(cluster, database):
    with pytest.raises(ConfigurationError) as caught:
        driver.connect(cluster.addresses, database, isolation_level=None)
    assert "autocommit=True" in caught.value.advice
    connection = driver.connect(cluster.addresses, database, autocommit=True, create=True)
    with pytest.raises(ProgrammingError, match="of type object is not an SQL value"):
        connection.execute("SELECT ?", [object()])
    connection.close()
