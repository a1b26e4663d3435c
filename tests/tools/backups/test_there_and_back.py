"""Awkward databases are restored, backed up, and restored over themselves. SQLite must find the same in each copy.

The examples are seeded. For more of them: ./dev campaign backups
"""

import os
import sqlite3
from contextlib import closing
from pathlib import Path
from random import Random

import pytest

from dqshell.node_data.copying.backup import publish
from dqshell.system.atomic_file import AtomicFile
from dqshell.tools.backups import restore
from tests.cli.program import within
from tests.conftest import ClusterFactory
from tests.tools.backups.awkward import everything_in, make_awkward


def as_backup(source: Path, path: Path) -> None:
    """Copy a file, and give the copy a manifest."""
    with AtomicFile(str(path)) as main, AtomicFile(f"{path}.json") as manifest:
        main.file.write(source.read_bytes())
        main.file.flush()
        publish(main, manifest, str, "library", "a.invalid:9001", "leader", 0)


@pytest.mark.sampled(2)
@pytest.mark.parametrize("seed", range(int(os.environ.get("DQSHELL_TEST_SEEDS", "8"))))
def test_every_value_comes_back_with_its_type_and_its_bytes(
    seed: int, fresh_cluster: ClusterFactory, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    random = Random(seed)
    make_awkward(tmp_path / "made.db", random)
    expected = everything_in(tmp_path / "made.db")
    with closing(sqlite3.connect(tmp_path / "made.db")) as made:
        [(auto_vacuum, page_size)] = made.execute("SELECT * FROM pragma_auto_vacuum, pragma_page_size")
    as_backup(tmp_path / "made.db", tmp_path / "0.db")
    servers = ("-s", fresh_cluster(nodes=1).addresses[0])
    for turn in range(2):
        monkeypatch.setattr(restore, "MAX_ONE_TRANSACTION_BYTES", random.choice([0, 1 << 30]))
        done = within(*servers, "restore", "--force", "--yes", str(tmp_path / f"{turn}.db"), "library")
        assert done.code == 0, done
        if turn == 0:
            assert ("auto_vacuum" in done.stderr, "page_size" in done.stderr) == (auto_vacuum != 0, page_size != 4096)
        done = within(*servers, "backup", "library", str(tmp_path / f"{turn + 1}.db"))
        assert done.code == 0, done
        assert not done.stderr or "table of_view" in done.stderr  # SQLite 3.44 sees that its index is out of date
        found = everything_in(tmp_path / f"{turn + 1}.db")
        assert found.keys() == expected.keys()
        assert [name for name in expected if found[name] != expected[name]] == []
