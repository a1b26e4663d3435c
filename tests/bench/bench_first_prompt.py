"""From start to the first prompt, on a cluster that is up. Milliseconds.

Run it by `./dev bench first_prompt`. Whole processes on a terminal of their own, in turn with a program that only
shows prompt-toolkit's prompt.
"""

import os
import sys
import tempfile
import time
from collections.abc import Sequence

import pexpect

from dqshell.sandbox.local import Sandbox
from tests.bench import big

RUNS = 20


def milliseconds(arguments: Sequence[str], shown: str, variables: dict[str, str]) -> float:
    """Until a Python with these arguments shows a text on its terminal."""
    begun = time.perf_counter()
    child = pexpect.spawn(sys.executable, list(arguments), env=variables, encoding="utf-8")
    try:
        child.expect_exact(shown, timeout=30)
        return (time.perf_counter() - begun) * 1000
    finally:
        child.close(force=True)


def main() -> None:
    with tempfile.TemporaryDirectory() as state, Sandbox.private(3, latency_ms=100) as sandbox:
        variables = {**os.environ, "XDG_STATE_HOME": state, "DQSHELL_CONFIG": "", "TERM": "xterm"}
        prompt = ["-m", "dqshell", "-s", ",".join(sandbox.addresses), "demo"]
        bare = ["-c", "import prompt_toolkit; prompt_toolkit.prompt('begun')"]
        pairs = [
            (milliseconds(bare, "begun", variables), milliseconds(prompt, "demo", variables)) for _ in range(RUNS + 1)
        ][1:]
    theirs, ours = zip(*pairs, strict=True)
    print(f"the first prompt: {big.compared(ours, theirs, 'bare prompt', 'ms')}")


if __name__ == "__main__":
    main()
