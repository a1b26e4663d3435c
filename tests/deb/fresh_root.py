"""A minimal Debian in a folder. Needs root and mmdebstrap."""

import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

VARIABLES = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "LC_ALL": "C.UTF-8", "TERM": "xterm-256color"}
PATH = f"/usr/local/bin:{VARIABLES['PATH']}"
# The mounts are in a namespace of their own, so they end with the last process, and deleting the folder is safe.
ENTER = 'mount --rbind /dev "$0/dev" && mount -t proc proc "$0/proc" && exec chroot "$0" "$@"'


def mirror() -> str | None:
    """The Debian mirror that this machine uses."""
    words = ["apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian", "Component: main"]
    return min(subprocess.check_output(words, text=True).split(), default=None)


@dataclass(frozen=True)
class Root:
    path: Path

    def make(self, release: str, mirror: str, *packages: str) -> subprocess.CompletedProcess[str]:
        options = ["--mode=root", "--variant=apt", f"--include={','.join(packages)}", "--skip=cleanup/apt/lists"]
        # Images for containers accept old lists in this way, and so must a root in them.
        settings = ["apt-config", "dump", "Acquire::Check-Valid-Until", "Acquire::Check-Date", "Acquire::http"]
        options += [f"--aptopt={line}" for line in subprocess.check_output(settings, text=True).splitlines()]
        options += ["--dpkgopt=force-unsafe-io"]
        words = ["unshare", "--mount", "mmdebstrap", *options, release, str(self.path), mirror]
        return subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)

    def __truediv__(self, path: str) -> Path:
        return self.path / path.lstrip("/")

    def command(self, *words: str) -> list[str]:
        return ["unshare", "--mount", "sh", "-c", ENTER, str(self.path), *words]

    def install(self, *packages: str | Path) -> None:
        """Install packages of Debian by their names, and others from their files on this machine."""
        words = [self.copy(package) if isinstance(package, Path) else package for package in packages]
        self.run("apt-get", "install", "--yes", "--no-install-recommends", *words)

    def copy(self, file: Path) -> str:
        """Returns the path of the copy, as programs inside see it."""
        shutil.copy(file, self / "/tmp")
        return f"/tmp/{file.name}"

    def run(self, *words: str, code: int = 0, **variables: str) -> str:
        """Run a program inside, check its exit code, and return its output."""
        done = subprocess.run(
            self.command(*words),
            env={**VARIABLES, "PATH": PATH, "DEBIAN_FRONTEND": "noninteractive", **variables},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == code, f"{words}\n{done.stdout}{done.stderr}"
        return done.stdout
