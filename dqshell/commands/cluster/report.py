"""Describe a cluster on one page, for a bug report or a ticket."""

from __future__ import annotations

import click

from ...errors import Error, Refused
from ...monitoring.report import Report
from ...shell_command import CommandWriter, using
from ..framework.call import Call
from ..framework.options import show_options
from ..framework.parsing import DIRECTORY, Command
from ..framework.result import CommandResult


@click.command(cls=Command)
@click.option("--directory", type=DIRECTORY, help="a node's data directory, to report damage and the last elections")
@click.option("--anonymous", is_flag=True, help="replace the addresses of nodes, and paths of directories")
@show_options
def report(call: Call, *, directory: str | None, anonymous: bool) -> CommandResult:
    """Describe the cluster on one page of Markdown, to attach to a ticket: versions, health, nodes and their lists of
    members, sizes of databases and tables, damage, the last elections, and settings.

    The page contains no private key, and no rows except the application's list of members. It does contain the names of
    databases and tables, and without --anonymous the addresses and names of the members.

    Examples:
      dqshell report > ticket.md
      sudo dqshell -C lxd report --anonymous

    It also works when nodes are down; a section that is not available gives the reason. With -C, damage and elections
    are read from the application's data directory on this machine.

    With `-f json`, each section is an object with its title and its lines of Markdown.
    """
    try:
        call.target  # noqa: B018  it may ask a question, whose answer is for all parts
    except Refused:
        raise
    except Error:
        pass  # the parts that need the cluster say why
    if anonymous:  # advice would repeat the names of the cluster and its files
        call.resources.enter_context(using(CommandWriter()))
    page = Report(call, directory).page(anonymous)
    sections: dict[str, list[str]] = {}
    lines: list[str] = []
    for line in filter(None, page):
        if line.startswith("## "):
            lines = sections[line.removeprefix("## ")] = []
        else:
            lines.append(line)
    return CommandResult.table(("section", "lines"), sections.items(), page)
