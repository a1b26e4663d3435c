"""./dev hosts [ARG...]: prepare the test hosts, and run pytest on them. Needs root."""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.hosts import pages
from tests.hosts.image import HERE, make_image
from tests.hosts.kernel import missing_feature, remove_abandoned_groups
from tests.hosts.machines import Rack


def build_package(folder: str) -> Path:
    print("Building the package.", flush=True)
    words = ["env", f"PYTHON={sys.executable}", pages.ROOT / "packages/build.sh", folder, "deb"]
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    if done.returncode:
        sys.exit(f"The package could not be built:\n{done.stderr}")
    return Path(done.stdout.splitlines()[-1])


def install(package: Path, layer: Path) -> None:
    """Install the package on one host as the README says, and keep the changed files for all hosts."""
    command = pages.line("README", "apt install ./dqshell").removeprefix("./dev deb && ")
    with Rack() as rack:
        [host] = rack.add()
        shutil.copy(package, host.file("/home/op"))
        host.as_root(f"cd /home/op; {command}")
        host.shut_down()
        host.save_disk(layer)
    shutil.rmtree(layer / "var/log")


def main(*arguments: str) -> int:
    if feature := missing_feature():
        sys.exit(f"Nothing was run. The test hosts need what this kernel lacks or forbids: {feature}")
    make_image()
    words = [sys.executable, "-B", "-m", "pytest", "-p", "no:cacheprovider", "--timeout=900", "-o", f"testpaths={HERE}"]
    with tempfile.TemporaryDirectory() as folder:
        layer = Path(folder, "layer")
        install(build_package(folder), layer)
        try:
            words += arguments or ["-n", "5", "--dist=worksteal"]  # most of the time, the tests wait
            return subprocess.call(words, env={**os.environ, "DQSHELL_TEST_HOSTS": str(layer)})
        finally:
            remove_abandoned_groups()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
