"""From Tab to the completed word, in a real bash, on a cluster that is up. Milliseconds.

Run it by `./dev bench tab`. Each kind of word in turn, and with them a dry run of the command that is completed.
"""

import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import pexpect

from dqshell.sandbox.local import Sandbox

ROOT = Path(__file__).parent.parent.parent
ROUNDS = 25
READY = "READY "


def dry_run(variables: dict[str, str]) -> float:
    begun = time.perf_counter()
    subprocess.run(["dqshell", "transfer", "--dry-run"], env=variables, check=True, capture_output=True)
    return (time.perf_counter() - begun) * 1000


class Bash:
    """One that knows dqshell's completion, on a terminal of its own."""

    def __init__(self, variables: dict[str, str]) -> None:
        self._child = pexpect.spawn("bash --norc --noprofile -i", env=variables, encoding="utf-8", dimensions=(24, 200))
        self._child.delaybeforesend = None
        self._child.sendline("bind 'set enable-bracketed-paste off' 'set bell-style none'; PS1='REA''DY '")
        self._child.expect_exact(READY, timeout=30)
        self._child.sendline(f"source {ROOT}/completions/dqshell.bash")
        self._child.expect_exact(READY, timeout=30)

    def tab(self, typed: str, added: str) -> float:
        """Milliseconds until Tab, behind this text, has added that one."""
        self._child.send(typed)
        self._child.expect_exact(typed, timeout=30)
        begun = time.perf_counter()
        self._child.send("\t")
        self._child.expect_exact(added, timeout=30)
        taken = (time.perf_counter() - begun) * 1000
        self._child.send("\x15\r")  # ^U: a ^C could end the completion instead of the line
        self._child.expect_exact(READY, timeout=30)
        return taken

    def close(self) -> None:
        self._child.close(force=True)


def main() -> None:
    with tempfile.TemporaryDirectory() as home, Sandbox.private(3, latency_ms=100) as sandbox:
        address = sandbox.addresses[2]
        words = {
            "a command": ("dqshell tra", "nsfer "),
            "an option": ("dqshell transfer --expect", "-leader "),
            "a format": ("dqshell nodes -f markd", "own "),
            "a node": (f"dqshell transfer {address}", " "),
        }
        variables = {
            **os.environ,
            "HOME": home,
            "TERM": "dumb",  # so that nothing but the text is shown
            "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
            "DQSHELL_SERVERS": ",".join(sandbox.addresses),
            "DQSHELL_CONFIG": "",
        }
        for line in ["--yes", "demo", "CREATE TABLE t (n)"], ["demo", "SELECT 1"]:  # a transfer needs a database
            subprocess.run(["dqshell", *line], env=variables, check=True, capture_output=True)
        bash = Bash(variables)
        try:
            times: dict[str, list[float]] = {name: [] for name in words}
            dry_runs: list[float] = []
            for _ in range(ROUNDS + 1):
                dry_runs.append(dry_run(variables))
                for name, (typed, added) in words.items():
                    times[name].append(bash.tab(typed, added))
        finally:
            bash.close()
    print(f"{'the dry run':13} median {statistics.median(dry_runs[1:]):6.1f}, worst {max(dry_runs[1:]):6.1f}")
    for name, taken in times.items():
        print(f"{name:13} median {statistics.median(taken[1:]):6.1f}, worst {max(taken[1:]):6.1f}")
    slowest = max(statistics.median(taken[1:]) for taken in times.values())
    print(f"the slowest takes {slowest / statistics.median(dry_runs[1:]):.2f} times as long as the dry run")


if __name__ == "__main__":
    main()
