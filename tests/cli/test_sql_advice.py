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


@pytest.mark.parametrize(
    ("sql", "name"),
    [
        ("SELECT\xa0count(*)\xa0FROM books", "U+00A0 NO-BREAK SPACE"),
        ("SELECT * FROM books\u200b", "U+200B ZERO WIDTH SPACE"),
        ('SELECT * FROM "books\u200e"', "U+200E LEFT-TO-RIGHT MARK"),
        ("SELECT 1\u202f+ 1", "U+202F NARROW NO-BREAK SPACE"),
        ("SELECT 1;\u3000", "U+3000 IDEOGRAPHIC SPACE"),
        ("SELECT ti\xadtle FROM books", "U+00AD SOFT HYPHEN"),
        ("SELECT * FROM\ufeff books", "U+FEFF ZERO WIDTH NO-BREAK SPACE"),
        ("CREATE TRIGGER t AFTER DELETE ON books BEGIN SELECT 1;\xa0END;", "U+00A0 NO-BREAK SPACE"),
    ],
    ids=ascii,
)
@pytest.mark.parametrize("option", ["", "--readonly"])
def test_an_invisible_character_is_named(run, option, sql, name):
    done = run(f"{option} '{sql}'")
    assert (done.code != 0, done.stderr) == (True, Facts(name))
    if "\xa0" in sql and not option:
        assert run(f"'{sql.replace('\xa0', ' ')}'").code == 0


def test_an_invisible_character_in_a_text_or_a_comment_is_not_blamed(shell):
    assert shell.run("SELECT 'a\xa0b' AS \"c\xa0d\" /* \xa0 */;") == "a\xa0b\n"
    shell.run("SELECT 'a\xa0b' AS \"c\xa0d\" /* \xa0 */, zażółć;")
    said = shell.errors
    assert (said, "invisible" in said) == (Facts("no such column"), False)
