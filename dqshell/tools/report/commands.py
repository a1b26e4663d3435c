"""Describe a cluster on one page, for a bug report or a ticket."""

import click

from ...commands.framework.call import Call
from ...commands.framework.options import show_options
from ...commands.framework.parsing import DIRECTORY, Command
from ...commands.framework.result import CommandResult
from ...errors import Error, Refused
from ...shell_command import CommandWriter, using
from .page import Report, page_of


@click.command(cls=Command)
@click.option(
    "--directory", type=DIRECTORY, help="read damage and the last elections from this data directory of a node"
)
@click.option(
    "--anonymous", is_flag=True, help="replace the addresses of nodes and the paths of directories with placeholders"
)
@show_options
def report(call: Call, *, directory: str | None, anonymous: bool) -> CommandResult:
    """Describe the cluster on one page of Markdown, which you can attach to a ticket. The page covers versions, health,
    the nodes and their lists of members, the sizes of databases and tables, damaged files, the last elections, and
    settings.

    Examples:
      dqshell report > ticket.md
      sudo dqshell -C lxd report --anonymous

    Before you share the page, note that it contains the names of your databases and tables. It also contains the
    addresses and names of the members, unless you give --anonymous. It contains no private keys, and no rows other than
    the application's list of members.

    You can make a report while nodes are down. If dqshell cannot get the facts for a section, that section gives the
    reason.

    The sections on damage and elections need a node's data directory. Name one with --directory, or select with -C an
    application on this machine, or a cluster that has the setting `directory`.

    With `-f json`, each section of the report is an object that holds the section's title and its lines of Markdown.
    """
    try:
        call.target  # noqa: B018  it may ask a question, whose answer is for all parts
    except Refused:
        raise
    except Error:
        pass  # the parts that need the cluster say why
    if anonymous:  # advice would repeat the names of the cluster and its files
        call.resources.enter_context(using(CommandWriter()))
    sections = Report(call, directory).sections(anonymous)
    rows = [(title, [line for line in lines if line]) for title, lines in sections.items()]
    return CommandResult.table(("section", "lines"), rows, page_of(sections))
