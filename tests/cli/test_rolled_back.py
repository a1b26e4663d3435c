"""After OR ROLLBACK or RAISE(ROLLBACK), the rest of the transaction is not committed without its beginning."""

from pathlib import Path

import pytest

from dqshell.sandbox.local import Sandbox
from tests.aftermath import check
from tests.aftermath.client import Client
from tests.cli.program import Finished, within
from tests.facts import Facts
from tests.repl.terminal import Terminal

SCHEMA = """CREATE TABLE t (n UNIQUE); CREATE TABLE once (n UNIQUE ON CONFLICT ROLLBACK);
CREATE TRIGGER no_debt BEFORE INSERT ON t WHEN new.n + 0 < 0 BEGIN SELECT RAISE(ROLLBACK, 'not covered'); END;"""

FAILURES = {
    "trigger": "INSERT INTO t VALUES (-1);",
    "clause": "INSERT OR ROLLBACK INTO t VALUES (1);",
    "table": "INSERT INTO once VALUES (1), (1);",
    "import": ".import --csv debts.csv t",
}


def inserts(*numbers: int) -> str:
    return "".join(f"INSERT INTO t VALUES ({number});\n" for number in numbers)


class Bank:
    def __init__(self, cluster: Sandbox, database: str) -> None:
        self.cluster, self.database = cluster, database
        self.words = "-s", ",".join(cluster.addresses), database

    def run(self, script: str, *options: str) -> Finished:
        return within(*self.words, *options, stdin=script)

    def numbers(self) -> list[int]:
        with Client(self.cluster, check.leader(self.cluster).address, self.database) as client:
            return [number for (number,) in client.query("SELECT n + 0 FROM t ORDER BY 1")]


@pytest.fixture
def bank(cluster: Sandbox, database: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Bank:
    monkeypatch.chdir(tmp_path)
    Path("debts.csv").write_text("5\n-1\n6\n")
    Path("good.csv").write_text("7\n")
    bank = Bank(cluster, database)
    done = bank.run(SCHEMA)
    assert done.code == 0, done
    return bank


@pytest.mark.parametrize("failure", FAILURES)
@pytest.mark.parametrize(("first", "options"), [("", ["--keep-going"]), (".bail off\n", [])], ids=["option", "bail"])
def test_a_script_goes_on_only_after_the_transaction(failure: str, first: str, options: list[str], bank: Bank) -> None:
    done = bank.run(f"{first}BEGIN;\n{inserts(1)}{FAILURES[failure]}\n{inserts(2)}COMMIT;\n{inserts(3)}", *options)
    assert (done.code, bank.numbers(), done.stderr) == (1, [3], Facts("rolled back")), done


@pytest.mark.parametrize(
    ("begin", "rest"),
    [
        ("BEGIN IMMEDIATE;", f"{inserts(2)}ROLLBACK;"),
        ("BEGIN;", f"{inserts(*range(10, 200))}END;"),
        ("BEGIN;", ".import --csv good.csv t\nCOMMIT;"),
        ("BEGIN; SAVEPOINT s;", f"ROLLBACK TO s;\n{inserts(2)}RELEASE s;\n{inserts(4)}COMMIT;"),
        ("BEGIN;", f"SAVEPOINT s;\n{inserts(2)}RELEASE s;\n{inserts(4)}COMMIT;"),
        ("SAVEPOINT s;", f"{inserts(2)}RELEASE s;"),
        (f"BEGIN;\n{inserts(*range(10, 200))}", f"{inserts(*range(200, 300))}COMMIT;"),
    ],
    ids=["rollback", "batch", "import", "rollback to", "later savepoint", "savepoint", "within a batch"],
)
def test_nothing_of_the_rest_stays_however_the_transaction_is_written(begin: str, rest: str, bank: Bank) -> None:
    done = bank.run(f"{begin}\n{inserts(1, -1)}{rest}\nBEGIN;\n{inserts(3)}COMMIT;\n", "--keep-going")
    assert (done.code, bank.numbers()) == (1, [3]), done


@pytest.mark.parametrize("options", [[], ["--exactly-once", "--yes"]], ids=["plain", "exactly once"])
def test_the_rule_holds_after_use_and_in_a_file(options: list[str], bank: Bank) -> None:
    Path("transfer.sql").write_text(f"BEGIN;\n{inserts(1, -1, 2)}COMMIT;\n")
    done = bank.run(f".use {bank.database}\n.read transfer.sql\n{inserts(3)}", "--keep-going", *options)
    assert (done.code, bank.numbers()) == (1, [3]), done


@pytest.mark.parametrize("failure", FAILURES)
@pytest.mark.parametrize("rest", [inserts(2), f"COMMIT;\nBEGIN;\n{inserts(2)}COMMIT;\n", ".import --csv good.csv t\n"])
def test_one_transaction_around_all_keeps_nothing(failure: str, rest: str, bank: Bank) -> None:
    done = bank.run(f".bail off\n{inserts(1)}{FAILURES[failure]}\n{rest}", "--transaction")
    assert (done.code, bank.numbers()) == (1, []), done


@pytest.mark.parametrize("failure", ["trigger", "table"])
def test_outside_a_transaction_only_the_statement_fails(failure: str, bank: Bank) -> None:
    done = bank.run(f"{inserts(1)}{FAILURES[failure]}\n{inserts(2)}", "--keep-going")
    assert (done.code, bank.numbers()) == (1, [1, 2]), done


def test_an_ordinary_conflict_leaves_the_transaction_open(bank: Bank) -> None:
    done = bank.run(f"BEGIN;\n{inserts(1, 1, 2)}COMMIT;\n", "--keep-going")
    assert (done.code, bank.numbers()) == (1, [1, 2]), done


@pytest.mark.slow
def test_the_prompt_runs_nothing_until_the_transaction_is_ended(bank: Bank, tmp_path: Path) -> None:
    with Terminal(*bank.words, home=tmp_path) as terminal:
        terminal.run("BEGIN;")
        terminal.run("INSERT INTO t VALUES (1);")
        assert " ".join(terminal.run(FAILURES["trigger"])) == Facts("not covered", "rolled back")
        assert " ".join(terminal.run("INSERT INTO t VALUES (2);")) == Facts("error", "ROLLBACK")
        terminal.run("ROLLBACK;")
        terminal.run("INSERT INTO t VALUES (3);")
    assert bank.numbers() == [3]
