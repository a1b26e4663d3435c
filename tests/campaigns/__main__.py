"""./dev campaign [NAME [ARG...]]: run a campaign, or list them all.

./dev first calls this with --needs before the same arguments, and provides what that prints.
"""

import os
import shlex
import subprocess
import sys
from pathlib import PurePath
from textwrap import fill

from tests.compatibility.release import RELEASE

from .table import CAMPAIGNS, CHORES, Campaign

_HELP = {"-h", "--help"}
_INDENT = " " * 19


def changed_since(commit: str) -> list[str]:
    """The files that differ from the commit, with those that git does not know yet."""
    new = _git("ls-files", "--others", "--exclude-standard")
    return new + _git("diff", "--name-only", "--no-renames", commit, "--")


def _git(*words: str) -> list[str]:
    return subprocess.check_output(["git", *words], text=True, stderr=subprocess.DEVNULL).splitlines()


def describe(label: str, *lines: str) -> str:
    text = "\n".join(fill(line, 120, initial_indent=_INDENT, subsequent_indent=_INDENT + "  ") for line in lines)
    return label.ljust(len(_INDENT)) + text.lstrip()


def facts(campaign: Campaign) -> list[str]:
    needs = f"; needs {', '.join(need.value for need in campaign.needs)}" if campaign.needs else ""
    return [campaign.checks, campaign.size + needs, f"after a change of {campaign.paths}"]


def print_list() -> None:
    try:
        changes = {"!": changed_since("HEAD"), "*": changed_since(RELEASE)}
        legend = "! An uncommitted change calls for it.\n* A change since the last release calls for it."
    except OSError, subprocess.CalledProcessError:
        changes, legend = {}, "None is marked as due, because that needs git, and the history since the last release."

    def mark(paths: str) -> str:
        for sign, files in changes.items():
            if any(PurePath(file).is_relative_to(path) for file in files for path in paths.split()):
                return sign
        return " "

    print("usage: ./dev campaign NAME [ARG...]    NAME --help shows its arguments\n")
    for name, campaign in CAMPAIGNS.items():
        print(describe(f"{mark(campaign.paths)} {name}", *facts(campaign)))
    print("\nSome changes also call for these chores:\n")
    for chore, paths in CHORES.items():
        print(describe(f"{mark(paths)} {chore}", f"after a change of {paths}"))
    print(f"\n{legend}")


def start(name: str, arguments: list[str]) -> None:
    campaign = CAMPAIGNS[name]
    words = shlex.split(campaign.start)
    if words[0] != "./dev":
        words = [sys.executable, "-m", *words]
    elif _HELP & set(arguments):
        print(f"usage: ./dev campaign {name} [SIZE] [OPTION OF PYTEST...]\n")
        print(describe(name, *facts(campaign)))
        return
    else:
        size = arguments.pop(0) if arguments and arguments[0].isdecimal() else str(campaign.amount)
        os.environ["DQSHELL_TEST_SEEDS"] = size
        print(f"To repeat what fails: ./dev campaign {name} {size} -k TEST", flush=True)
    os.execv(words[0], [*words, *arguments])


def main(arguments: list[str]) -> None:
    match arguments:
        case [] | ["-h" | "--help"]:
            print_list()
        case ["--needs", name, *rest] if name in CAMPAIGNS and not _HELP & set(rest):
            print(*(need.name for need in CAMPAIGNS[name].needs))
        case ["--needs", *_]:
            pass
        case [name, *rest] if name in CAMPAIGNS:
            start(name, rest)
        case [name, *_]:
            print(f"dev: no campaign '{name}' ('./dev campaign' lists them)", file=sys.stderr)
            sys.exit(2)


if __name__ == "__main__":
    main(sys.argv[1:])
