"""Real directories after each kind of accident, with a real node as the referee."""

from collections.abc import Iterator

import pytest

from tests.conftest import reserved_ports
from tests.tools.recovery.accidents import KINDS
from tests.tools.recovery.campaign import run_trial
from tests.tools.recovery.real_directories import Directories, make_directories

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def made(launcher: list[str], tmp_path_factory: pytest.TempPathFactory) -> Iterator[Directories]:
    with reserved_ports() as port:
        yield make_directories(tmp_path_factory.mktemp("real"), launcher, port, seed=1, snapshots=45)


@pytest.mark.parametrize("kind", KINDS)
def test_inspect_backup_and_recover_agree_with_the_node(made: Directories, launcher: list[str], kind: str) -> None:
    run_trial(made, launcher, KINDS.index(kind), [kind])
