"""To follow one table or row gives the same as to read everything.

For more seeds: ./dev campaign following
"""

from contextlib import closing
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

import pytest

from dqshell.data_directory.segments import Frames
from dqshell.node_data.places.data_places import DataPlace
from dqshell.node_data.places.packed import PackedFolder
from dqshell.node_data.replay.moment import DatabasePages
from dqshell.node_data.replay.timed_log import LogEvent, open_log
from dqshell.tools.history.changes import SCHEMA, UNREADABLE
from dqshell.tools.history.history import history
from tests.campaigns.table import parser_with_size
from tests.cli.program import within
from tests.data_directory.build import SIZE, page
from tests.tools.history.recorded import log_of, record, recorded_home
from tests.tools.history.test_history import check


def compare(path: Path, seed: int) -> int:
    """Returns the number of changes that were compared."""
    home, database = recorded_home(path)
    chance = Random(seed)
    states = record(home, database, chance, 50)
    later = []
    for statement in "DROP TABLE loose", "CREATE INDEX long ON lines(text)", "VACUUM", "DELETE FROM books WHERE id % 2":
        database.connection.execute(statement)
        if found := database.run():
            later.append(found)
            states.append(database.rows())
    home.write(51, later)
    assert within("archive", str(home), str(path / "to")).code == 0
    with log_of(home) as log:
        steps = list(history(log, 1, log.last))
    for step in steps:
        assert UNREADABLE not in [one.change for one in step.changes]
        check(step, states)
    everything = [(step.event.index, one) for step in steps for one in step.changes]
    rows = [(one.table, one.key) for _, one in everything if one.change != SCHEMA and isinstance(one.key, int)]
    wanted = [(table, None) for table in sorted({one.table for _, one in everything})] + chance.sample(rows, 6)
    count = 0
    with open_log(DataPlace("", "to", PackedFolder(str(path / "to"), 0)), is_lazy=True) as log:
        for table, key in wanted:
            followed = history(log, 1, log.last, None, table.upper(), None if key is None else str(key))
            found = [(step.event.index, one) for step in followed for one in step.changes if key in (None, one.key)]
            assert found == [(at, one) for at, one in everything if one.table == table and key in (None, one.key)]
            count += len(found)
    return count


@pytest.mark.slow
@pytest.mark.parametrize("seed", [1])
def test_following_misses_no_change(tmp_path: Path, seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("dqshell.tools.history.history._PAGES_PER_ENTRY", 10**6)  # however large the database is
    assert compare(tmp_path, seed) > 100


def test_an_index_with_long_keys_may_get_the_root_of_a_table(tmp_path: Path) -> None:
    first = "CREATE TABLE old AS SELECT 1 a", "CREATE TABLE t AS SELECT printf('%2000d', 1) v"
    home, _ = recorded_home(tmp_path, first, ("DROP TABLE old", "CREATE INDEX i ON t(v)"))
    with log_of(home) as log:
        [step] = history(log, 2, 2)
    assert [(one.change, one.table) for one in step.changes if one.change != SCHEMA] == [("delete", "old")]


def test_a_page_that_was_skipped_replaces_one_in_memory(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("dqshell.node_data.replay.moment._MAX_DIRTY_PAGES", 1)
    with closing(DatabasePages()) as pages:
        pages.keep({2: page(1)})
        pages.defer(LogEvent(2, 1, Frames("library", SIZE, [2], 0)), lambda *_: page(2))
        pages.keep({3: page(3), 4: page(4)})  # too many, so all go to the file
        assert [pages.read(number) for number in (2, 3, 4)] == [page(2), page(3), page(4)]


if __name__ == "__main__":
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("dqshell.tools.history.history._PAGES_PER_ENTRY", 10**6)
        for number in range(parser_with_size("following", __doc__).parse_args().size):
            with TemporaryDirectory() as directory:
                print(number, compare(Path(directory), number), flush=True)
