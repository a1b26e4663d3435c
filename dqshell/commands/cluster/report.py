"""Describe a cluster on one page, for a bug report or a ticket."""

from __future__ import annotations

import click

from ...errors import Error, Refused
from ...monitoring.report import Report
from ...system.shell_command import GIVEN
from ..framework.call import Call
from ..framework.options import connection_options
from ..framework.parsing import Command, Kind


@click.command(cls=Command)
@click.option("--directory", type=Kind("DIR"), help="a node's data, which tells the last elections and any damage")
@click.option("--anonymous", is_flag=True, help="replace the addresses of nodes, and paths of directories")
@connection_options
def report(call: Call, *, directory: str | None, anonymous: bool) -> None:
    """Print a page in Markdown: versions, health, nodes, their lists of members, sizes of databases and tables, damage,
    the last elections, and settings.

    It contains no key, and of all rows only a product's list of members. It has addresses and names of members, unless
    --anonymous is given, and names of databases and tables.
    It also works when nodes are down: a part that cannot be had says why.

    With -C, elections and damage come from the data of a product on this machine, which is only read.

    Examples:
      dqshell report > ticket.md
      sudo dqshell -C lxd report --anonymous
    """
    try:
        call.target  # noqa: B018  it may ask a question, whose answer is for all parts
    except Refused:
        raise
    except Error:
        pass  # the parts that need the cluster say why
    if anonymous:
        GIVEN.values.clear()  # advice would repeat the names of the cluster and its files
    for line in Report(call, directory).page(anonymous):
        call.console.line(line)
