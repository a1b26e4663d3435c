"""Members of the MicroCeph on PATH, without Ceph. Each has a /var and a host name of its own, as on its own machine."""

import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

from tests.cli.program import Finished, surroundings
from tests.driver.nodes import wait_until
from tests.peers.conftest import start_process

PATIENCE_SECONDS = 120
STATE = "/var/snap/microceph/common/state"

_SNAP = {
    "SNAP": "/var/snap/microceph/programs",
    "SNAP_NAME": "microceph",
    "SNAP_COMMON": "/var/snap/microceph/common",
    "SNAP_DATA": "/var/snap/microceph/current",
}
_ENTER = 'mount --bind "$1" /var && hostname "$2" && shift 2 && exec "$@"'
_PROGRAMS = f"""
dqshell() {{ {shlex.quote(sys.executable)} -m dqshell "$@"; }}
microceph() {{ command microceph --state-dir {STATE} "$@"; }}  # as the snap runs it
"""


class Machine:
    """One member. `top` is the folder for the files of all."""

    def __init__(self, top: Path, number: int) -> None:
        self.name = f"m{number}"
        self.host = f"127.7.{os.getpid() % 256}.{number}"  # the port is fixed, and other tests may run beside this one
        self.address = f"{self.host}:7443"
        self.var = top / self.name
        self.state = self.var / STATE.removeprefix("/var/")
        self.state.mkdir(parents=True)
        self._daemon: subprocess.Popen[bytes] | None = None

    def _inside(self, *words: str) -> list[str]:
        return ["unshare", "--mount", "--uts", "sh", "-c", _ENTER, "sh", str(self.var), self.name, *words]

    def run(self, line: str) -> Finished:
        """Run a line in this machine's shell."""
        variables = surroundings(**_SNAP, DQSHELL_ROOT="", XDG_STATE_HOME="/var/state", XDG_DATA_HOME="/var/data")
        done = subprocess.run(
            self._inside("sh", "-c", _PROGRAMS + line),
            env=variables,
            cwd=self.var.parent,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=PATIENCE_SECONDS,
            check=False,
        )
        return Finished(done.stdout, done.stderr, done.returncode)

    def succeed(self, line: str) -> Finished:
        done = self.run(line)
        assert done.code == 0, (line, done)
        return done

    def dqshell(self, words: str) -> Finished:
        return self.run(f"dqshell -C microceph {words}")

    def start(self) -> None:
        log = self.var.with_suffix(".log")
        words = self._inside("microcephd", "--state-dir", STATE)
        daemon = self._daemon = start_process(words, log, **_SNAP, DQLITE_SOCKET=f"@{self.host}")

        def is_ready() -> bool:
            assert daemon.poll() is None, log.read_text()[-3000:]
            done = self.run("microceph cluster sql 'SELECT 1'")
            return done.code == 0 or "not yet initialized" in done.stderr  # it is in no cluster yet

        wait_until(is_ready, f"{self.name} does not get ready", PATIENCE_SECONDS)

    def restart(self) -> None:
        assert self._daemon is not None
        self._daemon.terminate()
        self._daemon.wait(PATIENCE_SECONDS)
        self.start()

    def kill(self) -> None:
        if self._daemon is not None:
            self._daemon.kill()
            self._daemon.wait()

    def bootstrap(self) -> None:
        self.start()
        self.succeed(f"microceph cluster bootstrap --defer-ceph --microceph-ip {self.host}")

    def join(self, member: Machine) -> None:
        """Start, and join the cluster of `member`."""
        self.start()
        token = member.succeed(f"microceph cluster add {self.name}").stdout.strip()
        self.succeed(f"microceph cluster join {token} --defer-ceph --microceph-ip {self.host}")

    def roles(self) -> dict[str, str]:
        """The role of each member, by name, as MicroCeph itself reads it from its table."""
        table = self.succeed("microceph cluster sql 'SELECT name, role FROM core_cluster_members'").stdout
        return dict(re.findall(r"\| (m\d) +\| (\S*) +\|", table))
