"""DelimitedRecords are read while there is time, and what is wrong with them is said in its turn."""

import io
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from dqshell.errors import Error, InterfaceError
from dqshell.tools.import_export.importing.delimited_records import CSV, DelimitedRecords
from dqshell.tools.import_export.importing.file_loader import ReadAhead
from dqshell.tools.import_export.importing.import_plan import FileForm
from dqshell.tools.import_export.importing.import_source import ImportSource
from dqshell.tools.import_export.importing.row_maker import Chunk, RowMaker
from dqshell.tools.import_export.importing.target_table import TargetColumn


@pytest.fixture
def opened(tmp_path: Path) -> Iterator[Callable[[str], ImportSource]]:
    with ExitStack() as stack:

        def from_file(text: str) -> ImportSource:
            (tmp_path / "f").write_text(text)
            return stack.enter_context(ImportSource.open(str(tmp_path / "f")))

        yield from_file


def ahead(source: ImportSource, some: int = 100, batch: int = 10_000) -> ReadAhead:
    records = DelimitedRecords(source, CSV)
    return ReadAhead(RowMaker(records, [TargetColumn("a", "")], FileForm("csv")).take, some, batch, source)


def rows(chunks: ReadAhead) -> list[object]:
    return [value for chunk in chunks if chunk.pack for value in chunk.pack.values]


def test_nothing_is_lost_or_doubled_however_much_was_read_before(opened: Callable[[str], ImportSource]) -> None:
    wanted = [str(number) for number in range(1000)]
    for times in (0, 1, 5, 100):
        chunks = ahead(opened("\n".join(wanted)))
        for _ in range(times):
            chunks.read_on()
        assert rows(chunks) == wanted
        assert not chunks.read_on()


def test_no_more_is_read_than_the_next_batch_needs(opened: Callable[[str], ImportSource]) -> None:
    for text in ("x\n" * 100_000, "x" * 9_999 + "\n", "x" * 3_000_000 + "\n"):
        chunks = ahead(opened(text * (100 if len(text) < 20_000 else 4)))
        read_on = 0
        while chunks.read_on():
            read_on += 1
        assert 0 < read_on <= 100
        assert next(iter(chunks)).end <= 6_500_000


def test_chunks_fill_a_batch_exactly(opened: Callable[[str], ImportSource]) -> None:
    chunks = ahead(opened("x\n" * 500_000), some=63, batch=1000)
    counts = [chunk.count for chunk in chunks]
    assert counts == ([63] * 15 + [55]) * 500


def test_a_source_that_may_have_to_be_waited_for_is_not_read_before_it_is_needed() -> None:
    source = ImportSource("a pipe", io.BufferedReader(io.BytesIO(b"1\n2\n")))
    chunks = ahead(source)
    assert not chunks.read_on()
    assert source.offset == 0
    assert rows(chunks) == ["1", "2"]


def test_of_such_a_source_what_was_read_is_used(monkeypatch: pytest.MonkeyPatch) -> None:
    source = ImportSource("a pipe", io.BufferedReader(io.BytesIO(b"x\n" * 250 + b'"x"\n' * 50 + b'"x\ny"\n' * 50)))
    chunks = ahead(source)
    first = next(iter(chunks)).count
    monkeypatch.setattr(source, "read", None)
    while chunks.read_on():
        pass
    assert chunks._ahead == 250
    monkeypatch.undo()
    assert first + len(rows(chunks)) == 350


def test_what_cannot_be_read_is_an_error_behind_what_could(opened: Callable[[str], ImportSource]) -> None:
    fine = [Chunk(None, 1, [(1, "fine")].__getitem__)]

    def take(number: int, may_wait: bool) -> Chunk:
        if fine:
            return fine.pop()
        raise InterfaceError("cannot read on")

    chunks = ReadAhead(take, 100, 10_000, opened("whatever"))
    while chunks.read_on():
        pass
    taken = iter(chunks)
    assert next(taken).record(0) == (1, "fine")
    with pytest.raises(Error, match="cannot read on"):
        list(taken)
