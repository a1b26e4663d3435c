"""Somebody who types the examples of the guides, in a home of their own."""

import os
import re
import subprocess
from collections.abc import Sequence
from pathlib import Path

from tests.cli.program import Finished
from tests.commands.examples import EXAMPLES
from tests.hosts import pages
from tests.limits import LIMIT
from tests.on_path import with_dqshell
from tests.screen import Screen

_NODE = re.compile(r"10\.0\.0\.(\d):\d+")
_STRICT_SHELL = ["bash", "--norc", "-e", "-o", "pipefail", "-c"]
_WAITING = re.compile(r"(?P<question>.*\[y/N\] )|(?P<prompt>\w+@[\d.:]+> )|exit code (?P<code>\d+)\.")


def plain_lines() -> list[tuple[str, str]]:
    """The lines of the guides that need no test of their own, each with its page.

    Such a line has a command of examples.py, and no option or pipe, as in `dqshell describe 10.0.0.4:9001  # comment`.
    """
    names = "|".join(example.name for example in EXAMPLES)
    plain = re.compile(rf"^dqshell (?:{names})(?: \w[\w.:-]*)*(?: +#.*)?$", re.MULTILINE)
    guides = sorted(file.stem for file in pages.ROOT.glob("docs/guides/*.md"))
    return [(page, line) for page in guides for script in pages.scripts(page) for line in plain.findall(script)]


class Reader:
    """The nodes of the guides stand for `addresses`. Applications are looked for in `home`, and sudo does nothing."""

    def __init__(self, home: Path, addresses: Sequence[str] = (), **variables: str) -> None:
        self.home = home
        self.addresses = addresses
        self.variables = with_dqshell(home, DQSHELL_ROOT=str(home), DQSHELL_CREATE="", PAGER="cat", **variables)
        self.install("sudo", '#!/bin/sh\nexec "$@"\n')

    def install(self, program: str, script: str) -> None:
        path = self.home / "bin" / program
        path.write_text(self.localized(script))
        path.chmod(0o755)
        assert os.access(path, os.X_OK), "the shell would go on to the real program"

    def localized(self, text: str) -> str:
        """The text with the test's nodes, and with a /var inside the home."""
        text = _NODE.sub(lambda node: self.addresses[(int(node[1]) - 1) % len(self.addresses)], text)
        assert "10.0.0." not in text, "that address may be somebody's"
        return re.sub(r"(?<!\w)/var/", f"{self.home}/var/", text)

    def run(self, script: str, code: int = 0) -> Finished:
        """Run it without a terminal, up to the first command that fails."""
        process = subprocess.run(
            [*_STRICT_SHELL, self.localized(script)],
            env=self.variables,
            cwd=self.home,
            input=b"",
            capture_output=True,
            timeout=LIMIT,
            check=False,
            start_new_session=True,
        )
        done = Finished(process.stdout, process.stderr, process.returncode)
        assert done.code == code, f"{script}\n{done}"
        return done

    def terminal(self, script: str) -> Screen:
        stay = """trap 'printf "\\nexit code $?."; read' EXIT\n"""
        return Screen([*_STRICT_SHELL, stay + self.localized(script)], self.variables, self.home, columns=240)

    def type(self, script: str) -> str:
        """Run it on a terminal, agree to each question, and leave each prompt. Returns what is on the screen."""
        with self.terminal(script) as screen:
            answered = -1

            def is_waiting() -> bool:
                return screen.row > answered and _WAITING.fullmatch(screen.before_cursor) is not None

            while True:
                screen.wait_for(is_waiting, "a question, a prompt or the end")
                waiting = _WAITING.fullmatch(screen.before_cursor)
                if waiting["code"]:
                    shown = "\n".join(screen.lines)
                    assert waiting["code"] == "0", f"{script}\n{shown}"
                    return shown
                answered = screen.row
                screen.type("y\r" if waiting["question"] else ".quit\r")
