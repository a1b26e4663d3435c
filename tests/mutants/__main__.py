"""Put faults into the code for outcomes and the quorum, one at a time, and show those that no test notices.

Each survivor needs a test, or an entry that says why it changes nothing (see area.py). Exits with 1 if any is left.
"""

# mutmut leaves out properties and other decorated functions, and cosmic-ray edits the working tree and starts pytest
# anew for each mutant. Neither removes a statement or one part of a condition, as people do by mistake.

import argparse
import json
import os
import sys
import tempfile
from collections import Counter
from importlib import import_module
from pathlib import Path

import pytest

from tests.mutants.area import Area, equivalents
from tests.mutants.areas.outcomes_and_quorum import AREAS
from tests.mutants.operators import Mutant, mutants_of
from tests.mutants.runner import Runner, Verdict, needs_nodes

ROOT = Path(__file__).parents[2]
LAST_RUN = ROOT / ".pytest_cache" / "killed-mutants.json"
NOTICED = (Verdict.KILLED, Verdict.HANGS)


class Campaign:
    """A plugin that takes over when pytest has collected the tests."""

    def __init__(self, areas: dict[str, Area], options: argparse.Namespace) -> None:
        self.counts: dict[str, Counter[Verdict]] = {}
        self._areas = areas
        self._options = options
        self._killed: dict[str, dict[str, str]] = json.loads(LAST_RUN.read_bytes()) if LAST_RUN.exists() else {}
        self._output = os.fdopen(os.dup(1), "w", buffering=1)  # pytest captures the standard output

    def pytest_runtestloop(self, session: pytest.Session) -> bool:
        if session.testsfailed:
            raise session.Interrupted("the tests could not be collected")
        if self._options.quick:
            session.items = [item for item in session.items if not needs_nodes(item)]
        # What pytest would write about each test is of no interest.
        session.config.pluginmanager.unregister(name="terminalreporter")
        runner = Runner(session)
        files = {str(ROOT / path) for area in self._areas.values() for path in area.sources}
        for test in runner.measure(files):
            self._say(f"not used, because it fails without a mutant: {test}")
        for name, area in self._areas.items():
            for path in area.sources:
                self._mutate(path, area, equivalents(name).get(path, set()), runner)
        return True

    def _mutate(self, path: str, area: Area, equivalent: set[str], runner: Runner) -> None:
        module = import_module(path.removesuffix(".py").replace("/", "."))
        mutants = [one for one in mutants_of((ROOT / path).read_text("utf-8")) if area.includes(path, one.name)]
        for name in sorted(equivalent - {one.name for one in mutants}):
            self._say(f"{path}: listed as equivalent, but there is no such mutant: {name}")
        if not self._options.again:
            self._killed.pop(path, None)
        killed = self._killed.setdefault(path, {})
        counts = self.counts[path] = Counter()
        for mutant in mutants:
            if mutant.name in equivalent:
                verdict = Verdict.EQUIVALENT
            elif killed.get(mutant.name) == Verdict.KILLED.value:  # on a busy machine, a test may only seem to hang
                verdict = Verdict.KILLED
            else:
                verdict = runner.judge(mutant, module)
            counts[verdict] += 1
            if verdict in NOTICED:
                killed[mutant.name] = verdict.value
            elif verdict is not Verdict.EQUIVALENT:
                self._show(path, mutant, verdict)
        LAST_RUN.parent.mkdir(exist_ok=True)
        LAST_RUN.write_text(json.dumps(self._killed), "utf-8")

    def _show(self, path: str, mutant: Mutant, verdict: Verdict) -> None:
        self._say(f"{path}:{mutant.old.lineno}: {verdict.value}\n  {mutant.name}")

    def _say(self, text: str) -> None:
        print(text, file=self._output)


def chosen_areas(words: list[str]) -> dict[str, Area]:
    """The areas with these names, and the parts of others that are in these files or folders."""
    chosen = {}
    for word in words:
        if word not in AREAS and not any(path.startswith(word) for area in AREAS.values() for path in area.sources):
            sys.exit(f"{word} is neither an area nor a file in one. The areas are: {', '.join(AREAS)}")
    for name, area in AREAS.items():
        is_whole = not words or name in words
        sources = {path: what for path, what in area.sources.items() if is_whole or path.startswith(tuple(words))}
        if sources:
            chosen[name] = Area(sources, area.tests)
    return chosen


def print_table(counts: dict[str, Counter[Verdict]]) -> None:
    rows = {**counts, "total": sum(counts.values(), Counter[Verdict]())}
    width = max(map(len, rows))
    print(" " * width, "generated", *(verdict.value for verdict in Verdict), sep="  ")
    for path, row in rows.items():
        cells = [f"{row[verdict]:{len(verdict.value)}}" for verdict in Verdict]
        print(path.ljust(width), f"{row.total():9}", *cells, sep="  ")


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev mutants", description=__doc__)
    parser.add_argument("what", nargs="*", metavar="AREA|FILE", help=f"default: {', '.join(AREAS)}")
    parser.add_argument("--quick", action="store_true", help="use only the tests that need no nodes")
    parser.add_argument("--again", action="store_true", help="skip the mutants that earlier runs have killed")
    parser.add_argument("--tests", nargs="+", metavar="FILE", help="use these tests instead of those of the area")
    options = parser.parse_args()
    os.chdir(ROOT)
    areas = chosen_areas(options.what)
    tests = options.tests or dict.fromkeys(test for area in areas.values() for test in area.tests)
    campaign = Campaign(areas, options)
    # Killed tests cannot clean up, so all their files go into one directory.
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as directory:
        tempfile.tempdir = os.environ["TMPDIR"] = directory
        arguments = ["-qq", "-p", "no:cacheprovider", "--assert=plain", f"--basetemp={directory}/t"]
        if code := pytest.main([*arguments, *tests], plugins=[campaign]):
            return code
    print_table(campaign.counts)
    left = {verdict for row in campaign.counts.values() for verdict in row} - {*NOTICED, Verdict.EQUIVALENT}
    return 1 if left else 0


if __name__ == "__main__":
    sys.exit(main())
