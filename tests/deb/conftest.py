"""The Debian package and the tarball in a fresh Debian without Python: ./dev deb --test [RELEASE].

DQSHELL_TEST_DEB and DQSHELL_TEST_TARBALL are their files, and DQSHELL_TEST_RELEASE is the release of Debian.
"""

import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.deb.fresh_root import Root, mirror


@pytest.fixture(scope="session")
def package() -> Path:
    return Path(os.environ.get("DQSHELL_TEST_DEB") or pytest.skip("there is no package: run ./dev deb --test"))


@pytest.fixture(scope="session")
def tarball() -> Path:
    return Path(os.environ.get("DQSHELL_TEST_TARBALL") or pytest.skip("there is no tarball: run ./dev deb --test"))


@pytest.fixture(scope="session")
def debian(package: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Root]:
    if os.geteuid() != 0:
        pytest.skip("a fresh root needs root")
    if not shutil.which("mmdebstrap"):
        pytest.skip("there is no mmdebstrap")
    if subprocess.run(["unshare", "--mount", "true"], capture_output=True, check=False).returncode:
        pytest.skip("this machine allows no mount namespace")
    source = mirror() or pytest.skip("apt knows no mirror of Debian")
    root = Root(tmp_path_factory.mktemp("debian"))
    tools = "systemd", "man-db", "bash-completion", "zsh", "sudo", "ca-certificates", "tzdata"
    made = root.make(os.environ.get("DQSHELL_TEST_RELEASE", "bookworm"), source, *tools)
    if made.returncode:
        pytest.skip(f"mmdebstrap cannot make a root here:\n{made.stderr[-1000:]}")
    root.path.chmod(0o755)
    yield root
    shutil.rmtree(root.path)


@pytest.fixture(scope="module")
def root(debian: Root, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Root]:
    """Each file of tests gets a copy of its own."""
    root = Root(tmp_path_factory.mktemp("root"))
    subprocess.run(["cp", "-aT", debian.path, root.path], check=True)
    yield root
    shutil.rmtree(root.path)
