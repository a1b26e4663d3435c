"""An input that fails says whether its earlier statements stay, because its owner is apt to run it again."""

import json
from pathlib import Path

import pytest

from tests.cli.program import within

DEBIT, WRONG = (
    "UPDATE accounts SET balance = balance - 10 WHERE balance;",
    "UPDATE acounts SET balance = 0 WHERE balance;",
)
STAYS = "stay applied"


@pytest.fixture
def run(servers, database, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("debit.sql").write_text(DEBIT)
    Path("rows.csv").write_text("-10\n")

    def run(*words, stdin=""):
        return within("-s", servers, database, *words, stdin=stdin)

    assert run("CREATE TABLE accounts (balance); INSERT INTO accounts VALUES (100)").code == 0
    return run


@pytest.mark.parametrize(
    ("words", "stdin"),
    [
        ([f"{DEBIT} {WRONG}"], ""),
        (["-q", "-e", DEBIT, "-e", "SELECT nothing"], ""),
        (["--read", "debit.sql", "-e", ".nonsense"], ""),
        ([".read debit.sql", ".read missing.sql"], ""),
        ([".import --csv rows.csv accounts", WRONG], ""),
        ([DEBIT, ".use other", WRONG], ""),
        (["--exactly-once", "--yes", f"BEGIN; {DEBIT} COMMIT; {WRONG}"], ""),
        (["--keep-going", f"{WRONG} {DEBIT}"], ""),
        (["--keep-going", f"{DEBIT} {WRONG} {WRONG}"], ""),
        ([], f"{DEBIT} BEGIN; {DEBIT}"),
        ([], f"{DEBIT}\nSELECT 'open"),
        ([], f"{DEBIT}\n\udcff"),
        ([], f"{DEBIT}\nSELECT :missing;"),
        ([f"SELECT 1; {WRONG}"], ""),
        ([f"CREATE TEMP TABLE t (a); PRAGMA foreign_keys=OFF; BEGIN; SELECT 1; COMMIT; {WRONG}"], ""),
        ([f"BEGIN; {DEBIT} {WRONG}"], ""),
        ([f"BEGIN; {DEBIT} ROLLBACK; {WRONG}"], ""),
        (["BEGIN", ".import --csv rows.csv accounts", WRONG], ""),
        (["--transaction", f"{DEBIT} {WRONG}"], ""),
    ],
    ids=str,
)
def test_it_is_said_once_if_the_data_has_changed(run, words, stdin):
    done = run(*words, stdin=stdin)
    has_changed = run("SELECT sum(balance) FROM accounts").stdout != "100\n"
    assert (done.code != 0, done.stderr.count(STAYS)) == (True, has_changed), done


def test_a_program_gets_the_number_of_the_last_commit(run):
    assert json.loads(run("--errors=json", f"SELECT 1; {DEBIT} SELECT 3; {WRONG}").stderr)["last_committed"] == 2
    assert json.loads(run("--errors=json", f"SELECT 1; {WRONG}").stderr)["last_committed"] is None


def test_at_the_prompt_only_the_same_input_counts(run, shell):
    for text, stays in (DEBIT, False), (WRONG, False), (f"{DEBIT} {WRONG}", True), (f".read debit.sql\n{WRONG}", True):
        shell.interpreter.run(text)
        assert (STAYS in shell.errors) == stays, text
