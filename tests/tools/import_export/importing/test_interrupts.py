"""Ctrl-C at any moment of an import: who follows the hint has each record once, in the table or among the rejects."""

import json
import re
from itertools import count
from pathlib import Path
from typing import Any

import pytest
from openpyxl import Workbook

from dqshell.commands.sql.interpreter import Interpreter
from dqshell.driver import Listener, Session
from dqshell.errors import Error
from dqshell.errors.classes import Cancelled
from dqshell.errors.facts import ExitCode
from dqshell.sandbox.local import Sandbox
from dqshell.sql.loads import UsingTokens
from dqshell.sqltext.statement import Statement
from dqshell.system import interrupts
from dqshell.tools.import_export.importing.file_import import Import
from dqshell.tools.import_export.importing.import_plan import FileForm, ImportPlan
from dqshell.tools.import_export.importing.import_source import ImportSource
from dqshell.tools.import_export.importing.workbooks import SheetRecords
from tests.conftest import ClusterFactory
from tests.interrupt import Interrupt
from tests.memory import Shell, console, said

RECORDS = ("1", "2", "no number", "4", "two,fields")


@pytest.mark.slow
@pytest.mark.parametrize("times", [1, 2])
def test_an_import_that_was_interrupted_goes_on_where_it_ended(
    fresh_cluster: ClusterFactory, tmp_path: Path, times: int
) -> None:
    cluster = fresh_cluster(1)  # which is fast
    file, rejects = tmp_path / "n.csv", tmp_path / "rejects.jsonl"
    file.write_text("\n".join(RECORDS))

    def run(interrupt: Interrupt, skip: int) -> list[int]:
        """Import it; how many records to skip the next time: two numbers if it is unknown what became of some."""
        screen = console()
        plan = ImportPlan(str(file), "t", FileForm("csv"), skip=skip, batch=2, stops=False, reject=str(rejects))
        with (
            Session(cluster.addresses, "db", create=True) as session,
            UsingTokens(session),
            ImportSource.open(str(file)) as source,
        ):
            session.connect()
            try:
                with interrupt:
                    Import(session, screen, plan).run(source)
            except Error as error:
                session.connect()  # what is unknown is settled by that
                if "rows imported into t" not in said(screen.environment.stderr):
                    hints = re.findall(r"--skip (\d+)", getattr(error, "advice", ""))
                    return [int(hint) for hint in hints] or [skip]
        return [len(RECORDS)]

    with Session(cluster.addresses, "db", create=True) as other:
        other.run("CREATE TABLE t (n INTEGER CHECK (typeof(n) = 'integer'))")

        def held() -> list[str]:
            return [str(n) for (n,) in other.run("SELECT n FROM t ORDER BY n").fetchall()]

        for key in count(1):
            other.run("DELETE FROM t")
            rejects.write_text("")
            interrupt = Interrupt(key, times)
            skips = run(interrupt, 0)
            true = [skip for skip in skips if held() == [record for record in RECORDS[:skip] if record.isdigit()]]
            assert true, (key, skips, held())
            if true[0] < len(RECORDS):
                run(Interrupt(0), true[0])
            assert held() == ["1", "2", "4"], (key, skips)
            lines = rejects.read_text().splitlines()
            assert {json.loads(line)["line"] for line in lines} == {3, 5}, (key, skips)
            if not interrupt.came:
                return


@pytest.mark.slow
@pytest.mark.parametrize("command", ["import", ".import"])
def test_the_record_that_names_the_columns_of_a_new_table_is_never_a_row(
    fresh_cluster: ClusterFactory, tmp_path: Path, command: str
) -> None:
    cluster = fresh_cluster(1)  # which is fast
    file = tmp_path / "n.csv"
    file.write_text("n\n1\n2\n")

    def run(interrupt: Interrupt, skip: int) -> list[int]:
        """Import it; how many records to skip the next time: two numbers if it is unknown what became of some."""
        shell = Shell(Interpreter(session, console(), in_script=True))
        try:
            with interrupt:
                if command == ".import":
                    shell.run(f".import --skip {skip} {file} t")
                else:
                    Import(
                        session, shell.interpreter.console, ImportPlan(str(file), "t", FileForm("csv"), skip=skip)
                    ).run(source)
        except Error as error:
            shell.interpreter.console.error(error)
        errors = shell.errors
        session.connect()  # what is unknown is settled by that
        if "error:" not in errors or "after this statement" in errors:
            return [3]
        return [int(hint) for hint in re.findall(r"--skip (\d+)", errors)] or [skip]

    for key in count(1):
        with (
            Session(cluster.addresses, "db", exactly_once=True, create=True) as session,
            ImportSource.open(str(file)) as source,
        ):
            session.run("DROP TABLE IF EXISTS t")
            interrupt = Interrupt(key)
            skips = run(interrupt, 0)
            created = session.run("SELECT * FROM sqlite_master WHERE name = 't'").fetchall()
            rows = session.run("SELECT * FROM t").fetchall() if created else []
            true = len(rows) + bool(created)
            assert true in skips, (key, skips)
            if true < 3:
                with ImportSource.open(str(file)) as source:
                    run(Interrupt(0), true)
            assert [str(n) for [n] in session.run("SELECT * FROM t").fetchall()] == ["1", "2"], (key, skips)
        if not interrupt.came:
            return


@pytest.mark.usefixtures("hears")
def test_an_interrupt_of_the_last_commit_comes_too_late(
    cluster: Sandbox, database: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Whoever ran it again, because of an exit code, would have all of it twice."""
    file = tmp_path / "n.csv"
    file.write_text("n\n1\n2\n3\n")
    with Session(cluster.addresses, database, create=True) as session, ImportSource.open(str(file)) as source:
        run = session.run

        def interrupted(statement: Statement | str, *more: Any, **named: Any) -> object:
            result = run(statement, *more, **named)
            if getattr(statement, "sql", statement) == "COMMIT" and run("SELECT count(*) FROM t").fetchall() == [(3,)]:
                interrupts.note()
            return result

        monkeypatch.setattr(session, "run", interrupted)
        screen = console()
        assert Import(session, screen, ImportPlan(str(file), "t", FileForm("csv"), batch=2)).run(source) is ExitCode.OK
    assert "notice: 3 rows imported into t" in said(screen.environment.stderr)


@pytest.mark.usefixtures("hears")
def test_an_interrupt_ends_the_loading_of_a_spreadsheet(tmp_path: Path) -> None:
    book = Workbook(write_only=True)
    sheet = book.create_sheet()
    for number in range(200):
        sheet.append([number])
    book.save(tmp_path / "b.xlsx")
    interrupts.note()
    with ImportSource.open(str(tmp_path / "b.xlsx")) as source, pytest.raises(Cancelled):
        SheetRecords(source, FileForm("xlsx"), Listener())
