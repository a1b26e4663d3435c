"""Which code is mutated, which tests are to notice it, and which mutants no test can notice.

areas/outcomes_and_quorum.py has the AREAS. The file NAME.txt beside it lists the equivalent mutants of the area NAME:
the path of a source file, below it the names of its mutants as they are printed, and below each group the reason.

    dqshell/cluster/status/quorum.py
      Standing.works: self.tolerates >= 0 -> self.tolerates > -1
        # It is an integer.
"""

from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path

FOLDER = Path(__file__).parent / "areas"


@dataclass
class Area:
    """`sources` has the path of each file, and patterns for the functions that are mutated, separated by spaces.

    "*" is all, "Plan.*" the methods of a class, and "* -*.__str__" all but some. `tests` are arguments for pytest.
    """

    sources: dict[str, str]
    tests: list[str]

    def includes(self, path: str, mutant_name: str) -> bool:
        function = mutant_name.partition(":")[0]
        matches = [one for one in self.sources[path].split() if fnmatchcase(function, one.removeprefix("-"))]
        return bool(matches) and not matches[-1].startswith("-")


def equivalents(area_name: str) -> dict[str, set[str]]:
    """The names of the equivalent mutants of each source file."""
    file = FOLDER / f"{area_name}.txt"
    found: dict[str, set[str]] = {}
    names: set[str] = set()
    for line in file.read_text("utf-8").splitlines() if file.exists() else []:
        if not line.strip() or line.lstrip().startswith("#"):
            continue
        if line.startswith(" "):
            names.add(line.strip())
        else:
            names = found.setdefault(line, set())
    return found
