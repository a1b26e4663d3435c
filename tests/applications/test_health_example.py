"""The manual shows what `health` says about a broken MicroK8s: here, real nodes with TLS and the files of one."""

import re
from pathlib import Path

from dqshell.shell_command import Sudo
from tests.cli.program import within
from tests.config.machines import MICROK8S, cluster_yaml, write
from tests.conftest import LATENCY_MS, running_sandbox

PAGE = Path(__file__).parents[2] / "docs/guides/applications.md"
COMMAND = "$ sudo dqshell -C microk8s health\n"


def test_the_manual_shows_the_health_of_a_broken_microk8s(launcher, tmp_path, monkeypatch):
    sudo = Sudo(("sudo",), ("sudo",), ("sudo", "dqshell"))  # the real one would also pass on the variables of this test
    monkeypatch.setattr("dqshell.commands.framework.writer.typed_sudo", lambda _: sudo)
    monkeypatch.setattr("dqshell.output.console.Console.on_terminal", True)
    shown = PAGE.read_text("utf-8").partition(COMMAND)[2].partition("```")[0]
    with running_sandbox(3, LATENCY_MS, launcher, tls=True) as sandbox:
        here = sandbox.nodes[0]
        backend = tmp_path / MICROK8S.lstrip("/")
        backend.parent.mkdir(parents=True)
        backend.symlink_to(here.home)
        for name, text in {
            "cluster.yaml": cluster_yaml(sandbox.addresses, [node.id for node in sandbox.nodes]),
            "info.yaml": f"Address: {sandbox.addresses[0]}\nID: {here.id}\nRole: 0\n",
            "cluster.crt": Path(sandbox.cert).read_text(),
            "cluster.key": Path(sandbox.key).read_text(),
        }.items():
            write(tmp_path, f"{MICROK8S}/{name}", text)
        sandbox.stop(1)
        sandbox.kill(2)

        done = within("-C", "microk8s", "health", SUDO_COMMAND="dqshell", DQSHELL_ROOT=str(tmp_path))
        shown = re.sub(r"[\d.]+(\d):19001", lambda match: sandbox.addresses[int(match[1]) - 1], shown)
        assert (" ".join(done.stdout.split()), done.code) == (" ".join(shown.split()), 3)

        sandbox.start(1)  # as it advises
        assert within("-C", "microk8s", "leader", "--fresh", DQSHELL_ROOT=str(tmp_path)).code == 0
