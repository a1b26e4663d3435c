"""The releases, and the only differences from them that are allowed. Each one is in the changelog, too."""

from __future__ import annotations

from dataclasses import dataclass

RELEASES = ["45629e6", "e150fa5", "d110a99", "0ea4518"]  # the newest first


@dataclass(frozen=True)
class Difference:
    """`mended` is the wrong result of the releases. `tests` has those that fail since, with the releases they are of.

    A test is named without its file. Without its parameters, the name stands for all of them.
    """

    mended: str
    tests: dict[str, str]

    def covers(self, release: str, test: str) -> bool:
        return any(release in self.tests.get(name, "") for name in _names(test))

    def needless(self, release: str, failed: set[str]) -> list[str]:
        names = {name for test in failed for name in _names(test)}
        return [name for name, releases in self.tests.items() if release in releases and name not in names]


def _names(test: str) -> tuple[str, str]:
    name = test.partition("::")[2]
    return name, name.partition("[")[0]


DIFFERENCES: list[Difference] = []
