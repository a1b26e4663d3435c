"""Damage real data directories, and hold `inspect`, `backup --directory` and `recover` against a real node.

DQSHELL_TEST_LAUNCHER chooses the libdqlite. A directory that shows a fault is kept, and its path is printed.
"""

import os
import re
import shlex
import shutil
import sqlite3
import subprocess
import sys
from collections import Counter
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory, mkdtemp

from dqshell.node_data.inspection.inspect import Inspection, inspect
from dqshell.node_data.places.data_places import DataPlace
from tests.campaigns.table import parser_with_size
from tests.cli.program import within
from tests.conftest import reserved_ports
from tests.tools.recovery.accidents import DETECTABLE, HARMLESS, KINDS, TRACEABLE, Accidents
from tests.tools.recovery.real_directories import (
    DATABASE,
    ROWS,
    Directories,
    Rows,
    Verdict,
    make_directories,
    start_a_copy,
)

NEVER = 10_000  # entries between snapshots
_PER_CLUSTER = 40  # trials


class Trial:
    """One damaged directory, `home`. `is_harmless`: it still has all rows."""

    def __init__(self, made: Directories, top: Path, launcher: Sequence[str], seed: int, kinds: Sequence[str]) -> None:
        self.made = made
        self.launcher = launcher
        self.home = top / "home"
        chance = Random(seed)
        shutil.copytree(chance.choice(made.newest), self.home)
        accidents = Accidents(self.home, made, chance)
        self.done = [what for kind in kinds if (what := getattr(accidents, kind)())]
        # This tells whose directory it is.
        (self.home / "server-info").write_text(f"v1\n{made.address}\n1\n")
        self.is_harmless = HARMLESS.issuperset(kinds)
        self.is_clear = (HARMLESS | DETECTABLE).issuperset(kinds)
        self.is_traceable = (HARMLESS | TRACEABLE).issuperset(kinds)
        if {"numbered_from_one", "closed_segment_from_elsewhere"}.issubset(kinds):
            self.is_traceable = False  # the second may overwrite the first, under the same name
        # A node may abort on pages that do not belong together, and no prediction tells when.
        self.may_abort = not {"wrong_pages", "closed_up", "numbered_from_one"}.isdisjoint(kinds)

    def start(self, home: Path) -> Verdict:
        return start_a_copy(home, self.launcher, self.made.address)

    def judge(self) -> str:
        """Raise AssertionError if dqshell and the node disagree. Returns what the node did."""
        node = self.start(self.home)
        inspection = inspect(DataPlace(str(self.home), "home"))
        rows, is_complete = self.back_up()
        self.check_verdict(inspection, node, rows)
        if self.is_harmless:
            assert (rows, is_complete) == (self.made.rows, True), "backup lacks rows after a harmless accident"
        if self.is_clear and inspection.directory.has_all_pages and rows is not None:
            assert self.is_real(rows), "backup has rows that never were together"
        if is_complete and self.is_real(node.rows):
            assert set(node.rows) <= set(rows), "backup ends with 0, and lacks rows that the node has"
        self.check_advice(inspection, rows)
        self.check_recovery(inspection, node, rows)
        if not node.starts:
            return "does not start"
        return "has all rows" if node.rows == self.made.rows else "starts, but lacks rows"

    def is_real(self, rows: Rows | None) -> bool:
        """Whether the cluster once had these rows."""
        return rows is not None and rows == self.made.rows[: len(rows)]

    def back_up(self) -> tuple[Rows | None, bool]:
        """The rows of a backup, None if it has no sound table; and whether the command ended with 0."""
        path = self.home.with_name("backup.db")
        done = within("backup", DATABASE, str(path), "--directory", str(self.home))
        assert done.code in (0, 1), done
        if not path.with_suffix(".db.json").exists():
            return None, False
        with closing(sqlite3.connect(path)) as connection:
            has_table = connection.execute("SELECT 1 FROM sqlite_master").fetchall()
            return connection.execute(ROWS).fetchall() if has_table else None, done.code == 0

    def check_verdict(self, inspection: Inspection, node: Verdict, rows: Rows | None) -> None:
        start, last = inspection.start, inspection.directory.last.index
        said = " ".join(one.means for one in inspection.damage)
        if self.may_abort and ("Whether the node starts depends" in said or (not node.starts and "may abort" in said)):
            return
        assert node.starts == ("does not start" not in said) == (not start.fails_at), f"{start}; the node: {node.says}"
        if node.starts and rows is not None and not start.wrong and inspection.directory.has_all_pages:
            if not inspection.damage or start.last == last:
                assert node.rows == rows, f"{start}; the node has other rows than the backup: {node.says}"
            elif node.rows is not None:
                assert 0 <= len(rows) - len(node.rows) <= last - start.last, f"{start}; {len(node.rows)} rows"
        named = {one.finding.file for one in (*inspection.damage, *inspection.notes)}
        usual = re.compile(r"metadata[12]|dqlite-lock|server-info|\d+-\d+|open-\d+|snapshot-\d+-\d+-\d+(\.meta)?")
        named = {name.partition("/")[0] for name in named}
        assert all(usual.fullmatch(name) or name in named for name in os.listdir(self.home)), "a file is not named"

    def check_advice(self, inspection: Inspection, rows: Rows | None) -> None:
        """Do what `inspect` says, unless that is `recover`."""
        damage = inspection.damage
        if any(one.finding.proper_name for one in damage):
            self.check_renaming(inspection)
            return
        if not damage or any(one.is_loss for one in damage):
            return
        mended = self.home.with_name("mended")
        shutil.copytree(self.home, mended)
        for one in damage:
            assert bool(one.moves) == one.advice.startswith("Move")
            for name in one.moves:
                (mended / name).unlink(missing_ok=True)
            if one.extends:
                with (mended / one.finding.file).open("ab") as file:
                    file.write(bytes(8 << 20))
        node = self.start(mended)
        assert node.starts, f"the node does not start after the advice: {node.says}"
        assert node.rows == rows, f"the node has other rows after the advice: {node.says}"

    def check_renaming(self, inspection: Inspection) -> None:
        """Put files back as `inspect` says. If it then misses nothing, the node must have all rows."""
        if not self.is_traceable:
            return
        mended = self.home.with_name("mended")
        shutil.copytree(self.home, mended)
        again = inspection
        for _ in range(3):  # it says to inspect again, which may show more
            for one in again.damage:
                if one.finding.proper_name:
                    subprocess.run(one.to_type[0], shell=True, cwd=mended, stdin=subprocess.DEVNULL, check=True)
            again = inspect(DataPlace(str(mended), "mended"))
        assert not any(one.finding.proper_name for one in again.damage), "more files are to be put back"
        if not (again.damage or again.directory.left_out or any(one.finding.kind == "newer" for one in again.notes)):
            node = self.start(mended)
            assert node.rows == self.made.rows, f"the node lacks rows after the files were put back: {node.says}"

    def check_recovery(self, inspection: Inspection, before: Verdict, rows: Rows | None) -> None:
        recovered = self.home.with_name("recovered")
        shutil.copytree(self.home, recovered)
        done = within("recover", str(recovered), "--keep", self.made.address, "--yes", "--force")
        if done.code:
            assert not inspection.directory.has_all_pages or not inspection.directory.members, done
            assert sorted(os.listdir(recovered)) == sorted(os.listdir(self.home))
            return
        node = self.start(recovered)
        if "It leads within seconds" not in done.stdout:
            assert "may abort" in done.stdout, done
            assert not self.is_harmless, done
            if self.may_abort:
                return
        elif rows is not None or self.may_abort:
            assert node.rows is not None or "no such table" in node.says, f"a leader was promised: {node.says}"
        assert node.starts, f"the node does not start after recover: {node.says}"
        assert rows is None or node.rows == rows, f"recover and backup have other rows: {node.says}"
        if self.is_harmless:
            assert "lost: nothing" in done.stderr, done
        if self.is_traceable and node.rows != self.made.rows:
            assert "lost: nothing" not in done.stderr, done
        if self.is_real(before.rows) and "does not repair databases" not in done.stderr:
            announced = sum(map(int, re.findall(r"lost: .*?(\d+) transaction", done.stderr)))
            assert len(set(before.rows) - set(node.rows or ())) <= announced, done


def run_trial(made: Directories, launcher: Sequence[str], seed: int, kinds: Sequence[str], keep: bool = False) -> str:
    """Returns what the node did. Raises AssertionError. `keep`: the directory that shows a fault stays."""
    with TemporaryDirectory() as top:
        trial = Trial(made, Path(top), launcher, seed, kinds)
        try:
            return trial.judge()
        except Exception as error:
            kept = shutil.copytree(trial.home, mkdtemp(prefix="dqshell-fault-"), dirs_exist_ok=True) if keep else ""
            raise AssertionError(f"seed {seed}: {'; '.join(trial.done)}: {kept}\n  {error!r}") from error


def main(trials: int, first: int) -> int:
    launcher = shlex.split(os.environ.get("DQSHELL_TEST_LAUNCHER", ""))
    outcomes: Counter[str] = Counter()
    for begin in range(first, first + trials, _PER_CLUSTER):
        with TemporaryDirectory() as top, reserved_ports() as port:
            made = make_directories(Path(top), launcher, port, begin, (25, 45, NEVER)[begin // _PER_CLUSTER % 3])
            for seed in range(begin, min(begin + _PER_CLUSTER, first + trials)):
                chance = Random(seed)
                try:
                    kinds = chance.choices(KINDS, k=chance.choice([1, 1, 2, 3]))
                    kinds += ["closed_segment_from_elsewhere"] * chance.choice([0, 0, 2])
                    outcomes[run_trial(made, launcher, seed, kinds, keep=True)] += 1
                except AssertionError as error:
                    outcomes["FAULT"] += 1
                    print(error, flush=True)
    print(dict(outcomes))
    return 1 if outcomes["FAULT"] else 0


if __name__ == "__main__":
    parser = parser_with_size("recovery", __doc__)
    parser.add_argument("--seed", type=int, default=0, help="of the first trial")
    options = parser.parse_args()
    sys.exit(main(options.size, options.seed))
