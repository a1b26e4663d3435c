"""What the hosts need of the kernel, and their control groups."""

import os
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.hosts.image import FIRST_UID

GROUP_PREFIX = "dqshell-host-"
_PRIVATE = "unshare --mount sh -ec 'mount -t tmpfs none /dev/shm; cd /dev/shm; {}'"
# Each feature, and a command that fails without it.
FEATURES = {
    "namespaces": "unshare --net --mount --uts --ipc --cgroup --pid --fork true",
    "user namespaces (the sysctl user.max_user_namespaces)": "unshare --user true",
    "a /proc in user namespaces, which most containers forbid": "unshare -Ur --pid --fork --mount-proc true",
    "bridges (the module bridge)": "unshare --net ip link add one type bridge",
    "virtual Ethernet (the module veth)": "unshare --net ip link add one type veth peer name other",
    "overlay file systems (the module overlay)": _PRIVATE.format(
        "mkdir l u w m; mount -t overlay -o lowerdir=l,upperdir=u,workdir=w none m"
    ),
    "a writable cgroup2 file system": "findmnt --types cgroup2 --options rw",
}


def missing_feature() -> str:
    """The first feature that this kernel lacks or forbids, with the error; "" if it has all."""
    for feature, command in FEATURES.items():
        done = subprocess.run(["sh", "-c", command], capture_output=True, text=True, check=False)
        if done.returncode:
            return f"{feature}\n{done.stderr}".strip()
    return ""


def _own_group() -> Path:
    mounts = subprocess.check_output(["findmnt", "-ln", "--types", "cgroup2", "--output", "TARGET"], text=True)
    groups = Path("/proc/self/cgroup").read_text("utf-8").splitlines()
    return Path(mounts.splitlines()[0] + next(line[3:] for line in groups if line.startswith("0::")))


@contextmanager
def control_group() -> Iterator[Path]:
    """A group below that of this process, which the systemd of a host may manage."""
    group = Path(tempfile.mkdtemp(prefix=f"{GROUP_PREFIX}{os.getpid()}-", dir=_own_group()))
    try:
        group.chmod(0o755)
        for name in (".", "cgroup.procs", "cgroup.subtree_control", "cgroup.threads"):
            os.chown(group / name, FIRST_UID, FIRST_UID)
        yield group
    finally:
        _remove(group)


def remove_abandoned_groups() -> None:
    """They are all that a test leaves behind if it is killed."""
    for group in _own_group().glob(f"{GROUP_PREFIX}*"):
        owner = group.name.removeprefix(GROUP_PREFIX).partition("-")[0]
        if not Path("/proc", owner).exists() and "populated 0" in (group / "cgroup.events").read_text("ascii"):
            _remove(group)


def _remove(group: Path) -> None:
    for folder, _, _ in os.walk(group, topdown=False):
        Path(folder).rmdir()
