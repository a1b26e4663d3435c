"""Habits from psql, on a real terminal."""

import pytest

from tests.facts import Facts
from tests.repl.terminal import CTRL_C, CTRL_R, ENTER, Terminal

pytestmark = pytest.mark.slow

CTRL_P = "\x10"


@pytest.fixture
def prompt(cluster, database, tmp_path):
    with Terminal("-s", cluster.addresses[0], database, home=tmp_path, VISUAL="sed -i s/old/older/") as terminal:
        yield terminal


def test_an_edited_statement_is_in_the_history_unless_it_was_kept_out(prompt):
    for line in " SELECT 'old secret';", "\\e", ".edit", "SELECT 'old';", "\\e":
        prompt.clear()
        prompt.run(line)
    prompt.type(CTRL_P)
    prompt.wait_for(lambda: prompt.before_cursor.endswith("SELECT 'older';"), "the edited statement")
    history = (prompt.home / "dqshell/history").read_text()
    assert "+SELECT 'older';\n" in history
    assert "secret" not in history


def test_words_of_psql_do_their_work(prompt):
    prompt.run("CREATE TABLE t (a); CREATE VIEW v AS SELECT 42 AS answer;")
    assert prompt.run("\\sv v") == ["CREATE VIEW v AS SELECT 42 AS answer;"]
    assert "\n".join(prompt.run("\\dt+")) == Facts("t", "size", "4.1 KB")
    for has_header in False, True:
        prompt.clear()
        prompt.run("\\t")
        shown = "\n".join(prompt.run("SELECT * FROM v;"))
        assert (shown, "answer" in shown) == (Facts(42), has_header)


def test_a_cluster_in_place_of_a_database_leads_to_connect(cluster, database, tmp_path):
    config = tmp_path / "config.toml"
    config.write_text(f'[clusters.prod]\nservers = "{cluster.addresses[1]}"\ndatabase = "{database}"\n')
    with Terminal("-s", cluster.addresses[0], database, home=tmp_path, DQSHELL_CONFIG=str(config)) as prompt:
        prompt.run("CREATE TABLE t (a);")
        assert " ".join(prompt.run(f".connect {database}")).endswith(f".use {database}")
        assert prompt.run(f"\\c {cluster.addresses[1]}")[-1].strip() == f".connect {cluster.addresses[1]}"
        advised = prompt.run("\\c prod")[-1].strip()
        assert advised == ".connect prod"
        prompt.run(advised)
        assert prompt.run(".tables") == ["t"]


def test_help_takes_the_words_of_a_statement(terminal):
    assert "\n".join(terminal.run("help drop index;")) == Facts("lang_dropindex.html")


def test_timing_shows_the_time_once_in_every_format(prompt):
    prompt.run("\\timing")
    for mode in "box", "csv":
        prompt.clear()
        prompt.run(f".mode {mode}")
        shown = prompt.run("SELECT 1;")
        # On a busy machine, the footer may only have the time until the first row.
        times = [line for line in shown if line.startswith(("Run Time", "1 row (")) and "the first" not in line]
        assert len(times) == 1, shown


@pytest.mark.parametrize(
    ("line", "hint"),
    [
        ("SELECT 6 * 7 \\gexec", ".read FILE"),
        ("SELECT 6 * 7 AS n \\gset my_", ".parameter set"),
        ("SELECT 6 * 7 \\gdesc", "CREATE TEMP VIEW"),
        ("SELECT 6 * 7 \\crosstabview", "GROUP BY"),
        ("SELECT 6 * 7 \\g out.txt", ".once FILE"),
        ("SELECT 6 * 7 \\watch i=1", ".watch"),
        ("SELECT (6 * 7 \\gset", ".parameter set"),
        ("SELECT 6 * 7 \\p", "a line of its own"),
        ("SELECT 1; \\dt", "a line of its own"),
        ("SHOW PROCESSLIST", ".nodes"),
        ("show full processlist\\G", ".nodes"),
        ("\\copy t(a, b) from t.csv csv", "--columns"),
        ("SELECT readfile('f');", "dqshell shared"),
    ],
)
def test_a_habit_is_answered_at_once_with_what_to_type(line, hint, terminal):
    shown = terminal.run(line)
    assert " ".join(" ".join(shown).split()) == Facts(hint)
    assert "42" not in shown
    assert terminal.run("SELECT 'next';")[0] == "next"


def test_a_pasted_ending_of_psql_stops_the_paste(terminal):
    terminal.type("SELECT 1\r\\gexec\rSELECT 6 * 7;\r")
    terminal.expect("1 later statement was not run")
    assert terminal.text == Facts(".read FILE")


def test_an_index_and_a_trigger_are_described(prompt):
    prompt.run("CREATE TABLE t (a); CREATE INDEX i ON t (a);")
    prompt.run("CREATE TRIGGER g AFTER DELETE ON t BEGIN SELECT 1; END;")
    assert prompt.run("\\d i") == ["index i on t", "Definition:", "  CREATE INDEX i ON t (a)"]
    assert prompt.run("\\d g")[0] == "trigger g on t"


def test_a_search_ignores_the_case_unless_it_has_a_capital(prompt):
    for word in "a Join", "b JOIN", "other":
        prompt.run(f"SELECT '{word}';")
    for wanted, found in ("join", "b JOIN"), ("Join", "a Join"):
        prompt.clear()
        prompt.type(CTRL_R + wanted)
        prompt.expect(f"SELECT '{found}';")
        prompt.type(ENTER)
        prompt.wait_for(lambda: "i-search" not in prompt.text, "the end of the search")
        assert f"SELECT '{found}';" in prompt.text
        prompt.type(CTRL_C)
