"""The program as a user has it: a command on the PATH."""

import shlex
from pathlib import Path

from tests.cli.program import command, surroundings


def with_dqshell(directory: Path, before: str = "", **variables: str) -> dict[str, str]:
    """Environment variables for programs that run `dqshell`. HOME is `directory`, so that nothing is kept.

    `before`: what a POSIX shell does to the arguments first.
    """
    programs = directory / "bin"
    programs.mkdir()
    program = programs / "dqshell"
    program.write_text(f'#!/bin/sh\n{before}\nexec {shlex.join(command())} "$@"\n')
    program.chmod(0o755)
    environment = surroundings(HOME=str(directory), TERM="xterm-256color", **variables)
    environment["PATH"] = f"{programs}:{environment['PATH']}"
    return environment
