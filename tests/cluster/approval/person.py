"""Run dqshell in this process, on a terminal where somebody says yes."""

import re
from collections.abc import Callable
from dataclasses import dataclass
from io import StringIO

from dqshell.cli.main import run
from dqshell.system.environment import Environment
from tests.cli.program import SETTLED
from tests.cluster.approval.worlds import World
from tests.memory import Answers, Terminal


@dataclass
class Talk:
    """What dqshell has written before the answer and after it, with the nodes' letters in place of their addresses."""

    code: int
    shown: str
    said: str
    summary: str  # what is shown without -v


class _Keyboard(Answers):
    def __init__(self, meanwhile: Callable[[], object]) -> None:
        super().__init__()
        self._meanwhile = meanwhile

    def readline(self, size: int | None = -1) -> bytes:
        self._meanwhile()
        return b"y\n"


class _Screen(Terminal):
    """Whoever reads it restarts a node when dqshell asks for that."""

    def __init__(self, world: World, on_text: Callable[[str], object]) -> None:
        super().__init__()
        self._world = world
        self._on_text = on_text

    def write(self, text: str) -> int:
        self._on_text(text)
        for letter, address in self._world.addresses.items():
            if f"Restart {address} now" in text:
                self._world.restart(letter)
        return super().write(text)


def answer_yes(
    world: World,
    line: str,
    meanwhile: Callable[[], object] = bool,
    *,
    at_prompt: bool = False,
    on_text: Callable[[str], object] = bool,
) -> Talk:
    """Run a command with -v, in which a capital letter stands for a node's address, and ID for the id of F.

    `meanwhile` happens while the question waits. `at_prompt`: run the dot-command, in a session that is connected.
    `on_text` gets each message as it is written.
    """
    values = {**world.addresses, "ID": str(world.id_of("F"))}
    words = [values.get(word, word) for word in line.split()]
    variables = {**SETTLED, "TERM": "dumb"}
    if at_prompt:
        words = ["db", "-e", "SELECT 1", "-e", f".{' '.join(words)}"]
    else:
        variables["DQSHELL_DATABASE"] = "db"
    stdout, stderr = StringIO(), _Screen(world, on_text)
    asked_at = []

    def wait() -> None:
        asked_at.append(len(stderr.getvalue()))
        meanwhile()

    servers = ",".join(world.addresses[letter] for letter in "ABC")
    environment = Environment(_Keyboard(wait), stdout, stderr, variables)
    code = run(["-v", "-s", servers, *words], environment)
    assert len(asked_at) <= 1, stderr.getvalue()

    def with_letters(text: str) -> str:
        for letter, address in world.addresses.items():
            text = text.replace(address, f"<{letter}>")
        return re.sub(r"\s+", " ", text)

    text, at = stderr.getvalue(), next(iter(asked_at), 0)
    summary = re.sub(r"(?m)^detail: .*", "", text[:at])
    return Talk(int(code), with_letters(text[:at]), with_letters(text[at:] + stdout.getvalue()), with_letters(summary))
