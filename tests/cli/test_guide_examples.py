"""The examples in the guides for commands that check or explain something, from their text."""

import shlex

from tests.cli.program import within
from tests.hosts.pages import block


def test_the_examples_succeed(free_port, tmp_path):
    variables = {f"XDG_{kind}": str(tmp_path) for kind in ("STATE_HOME", "DATA_HOME", "CONFIG_HOME")}
    script = block("reaching", "config check") + block("scripts", "errors 5") + block("scripts", "dqshell settle")
    (tmp_path / "dqshell").mkdir()
    (tmp_path / "dqshell/config.toml").write_text('[clusters.prod]\nservers = ["n1.invalid:9001"]\n')
    try:
        servers = within("sandbox", "up", "--nodes", "1", "--port", str(free_port), **variables).stdout.strip()
        for line in ["dqshell library 'CREATE TABLE t (a)'", *script.splitlines()]:
            done = within(*shlex.split(line, comments=True)[1:], DQSHELL_SERVERS=servers, **variables)
            assert done.code == 0, (line, done)
    finally:
        assert within(*block("tutorial", "sandbox down").split()[1:], **variables).code == 0
