"""Run by either program: run many command lines, each in a fork, so that the program is imported only once.

It reads a JSON array of [arguments, variables], and prints one of [exit code, first line of stdout].
"""

from __future__ import annotations

import json
import os
import pkgutil
import runpy
import sys
from importlib import import_module
from tempfile import TemporaryFile

from dqshell import commands


def run(arguments: list[str], variables: dict[str, str]) -> tuple[int, str]:
    with TemporaryFile("w+", encoding="utf-8") as output:
        if not os.fork():
            os.dup2(output.fileno(), 1)
            os.environ.update(variables)
            sys.argv[1:] = arguments
            runpy.run_module("dqshell", run_name="__main__")
            sys.exit()
        code = os.waitstatus_to_exitcode(os.wait()[1])
        if code == 2 and arguments[-1] == "--yes":  # a command that asks nothing may have got this option later
            return run(arguments[:-1], variables)
        output.seek(0)
        return code, output.readline().strip()


if __name__ == "__main__":
    for module in pkgutil.walk_packages(commands.__path__, "dqshell.commands."):
        import_module(module.name)
    print(json.dumps([run(*line) for line in json.load(sys.stdin)]))
