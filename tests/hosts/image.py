"""The Debian 13 from which all test hosts boot. It is made once, and again when its definition changes."""

import os
import shutil
import stat
import sys
from pathlib import Path

from tests.deb.fresh_root import Root, mirror

HERE = Path(__file__).parent
FOLDER = HERE.parents[1] / ".servers/hosts"
IMAGE = FOLDER / "debian"

# Root of a host is this user of the real machine, so it has no rights there.
FIRST_UID = 1_500_000_000
UIDS = 1_000_000

PACKAGES = (
    *("systemd", "systemd-sysv", "dbus", "libpam-systemd", "ifupdown", "iproute2", "openssh-server", "sudo", "cron"),
    *("procps", "curl", "jq", "less", "sqlite3", "bsd-mailx", "dma", "prometheus-node-exporter", "promtool"),
    *("incus-base", "lxd", "lxd-client", "go-dqlite"),  # these bring libdqlite
)


def make_image() -> None:
    script = (HERE / "image.sh").read_text("utf-8")
    definition = f"{PACKAGES}\n{script}"
    made_from = FOLDER / "made-from"
    if made_from.exists() and made_from.read_text("utf-8") == definition:
        return

    print("Making the image of the hosts. That takes a few minutes, but only the first time.", flush=True)
    source = mirror() or sys.exit("The hosts cannot be made, because apt knows no mirror of Debian.")
    shutil.rmtree(FOLDER, ignore_errors=True)
    IMAGE.mkdir(parents=True)
    root = Root(IMAGE)
    made = root.make("trixie", source, *PACKAGES)
    if made.returncode:
        sys.exit(f"mmdebstrap could not make the image:\n{made.stderr[-2000:]}")
    root.run("sh", "-c", script)
    root.run("apt-get", "distclean")
    _shift_owners(IMAGE)
    made_from.write_text(definition, "utf-8")


def _shift_owners(top: Path) -> None:
    for folder, folders, files in os.walk(top):
        for path in (Path(folder, name) for name in (".", *folders, *files)):
            before = path.lstat()
            if before.st_uid >= FIRST_UID:  # it was met before, under another name
                continue
            os.lchown(path, before.st_uid + FIRST_UID, before.st_gid + FIRST_UID)
            if before.st_mode & (stat.S_ISUID | stat.S_ISGID):  # a new owner clears these
                path.chmod(before.st_mode)
