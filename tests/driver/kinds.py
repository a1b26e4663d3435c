"""Name kinds of servers by one of their releases, so that a further kind changes the meaning of no name."""

from dqshell.driver.quirks import releases
from dqshell.driver.quirks.releases import KINDS, Releases

FLAWS = {name: value for name, value in vars(releases).items() if isinstance(value, Releases)}


def kind_of(version: str) -> Releases:
    return next(kind for kind in KINDS if kind.may(Releases(version, version)))


def since(version: str) -> tuple[Releases, ...]:
    """The kind of this release, and all later ones."""
    return KINDS[KINDS.index(kind_of(version)) :]
