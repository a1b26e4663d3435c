"""Write the help: of the program, of one of its commands, and of dot-commands.

The texts come from the entries of catalog.py, the options, and the docstring of each command's function. Such a
docstring has up to three parts: a summary, a block that begins with "Examples:", and details. `dqshell COMMAND --help`
shows the first two, and only the man page has the details. Among the details, lines that begin with "- " are a list.
"""

import re
from collections.abc import Iterable, Mapping
from textwrap import indent

import click

from ...errors.facts import EXIT_CODE_MEANINGS
from ...manual import man_command
from ...output.wrapping import wrapped
from ...wording import listed
from .catalog import ALIASES, COMMANDS, Action, CommandEntry
from .unknown_words import completion_line
lazy from .dot_command import DotCommandSpec
lazy from .options import connection_options, sql_options
lazy from .parsing import is_among, long, options_of

_MAX_WIDTH_COLUMNS = 100  # longer lines are hard to read
_MIN_WIDTH_COLUMNS = 40
_MAX_TERM_COLUMNS = 30  # a longer option gets a line of its own
_SELDOM_USED_GROUP = "Also"  # the overview lists the commands of this group by name, without their help
# The help of `sql` lists these options by name, without explaining them.
_SELDOM_USED_OPTIONS = (
    "--busy-timeout --idle-timeout --unsafe --via --transport --pin --server-name --insecure --no-readonly --trace "
    "--trace-values"
).split()

# The commands in these folders of dqshell/commands have a man page of their own.
_MAN_PAGES = {
    "dqshell-cluster": ("commands.cluster", "tools.recovery", "tools.report"),
    "dqshell-kube": ("tools.kube",),
    "dqshell-data": ("commands.data", "tools"),
    "dqshell-sandbox": ("commands.program.sandbox",),
}

_BEGIN = """\
Usage: dqshell [OPTIONS] [COMMAND] ...

  Run SQL on a dqlite cluster, and look after the cluster itself.

  dqshell sandbox                            try it on a temporary cluster
  dqshell -s HOST:PORT DATABASE              open a prompt for SQL
  dqshell -s HOST:PORT DATABASE "SELECT 1"   run SQL and exit
  dqshell -s HOST:PORT DATABASE < FILE       run a script
  dqshell -s HOST:PORT nodes -f json         list the nodes, for a program
  dqshell -s HOST:PORT backup DATABASE FILE  also: restore FILE DATABASE
  sudo dqshell -C microk8s health            check the cluster of MicroK8s
  dqshell --version                          show the versions
"""
_END = (
    "If the first word is not a command, it is the name of a database. `dqshell COMMAND --help` explains a command. "
    "`dqshell sql --help` lists the options for the connection, which may stand before or after the command."
)

# 141 is no ExitCode, because the program ends by the signal, and only a shell makes a number of that.
ALL_EXIT_CODES = {int(code): meaning for code, meaning in EXIT_CODE_MEANINGS.items()} | {
    141: "the reader of the output has ended, as head does (SIGPIPE); what was committed stays, and the rest of the "
    "input may not have run"
}


class _Page(click.HelpFormatter):
    """A page of help, on which no option or command is broken."""

    def __init__(self, width: int) -> None:
        super().__init__(width=min(max(width, _MIN_WIDTH_COLUMNS), _MAX_WIDTH_COLUMNS))

    def write_text(self, text: str, term: str = "") -> None:
        """Write a paragraph, beside its `term` if it has one."""
        start = " " * self.current_indent + term
        for line in wrapped(text, self.width + 1, start, " " * len(start)) or [start.rstrip()]:
            self.write(f"{line}\n")


def _write_paragraphs(page: _Page, text: str) -> None:
    """Write the paragraphs of a text, indented and wrapped. A paragraph that has indented lines is not wrapped."""
    text = re.sub(r"`man (dqshell[-a-z]*)`", lambda page: f"`{man_command(page[1])}`", text)
    for number, paragraph in enumerate(text.strip().split("\n\n")):
        if number:
            page.write_paragraph()
        if "\n  " in paragraph:
            page.write(f"{indent(paragraph, '  ')}\n")
        else:
            page.write_text(paragraph.replace("\n", " "), "  ")


def split_text(text: str) -> tuple[str, str, str]:
    """The parts of a command's docstring: what it does, its examples, and the details for the man page."""
    summary, title, rest = text.partition("Examples:\n")
    examples, _, details = rest.partition("\n\n")
    return summary.strip(), title + examples, details


def man_page_of(entry: CommandEntry) -> str:
    """The name of the man page that describes a command."""
    for page, modules in _MAN_PAGES.items():
        if entry.module.startswith(modules):
            return page
    return "dqshell"


def _write_section(page: _Page, title: str, rows: Iterable[tuple[str, str] | None]) -> None:
    if visible := [row for row in rows if row]:
        room = min(max(len(term) for term, _ in visible), _MAX_TERM_COLUMNS)
        with page.section(title):
            for term, text in visible:
                if len(term) > room:
                    page.write_text("", term)
                    term = ""
                page.write_text(text, term.ljust(room + 2))


def _option_row(option: click.Option, ctx: click.Context) -> tuple[str, str] | None:
    """An option and its help; None if it is not shown.

    For the `sql_options`, which many commands share, the help is cut down to its first sentence, its variable and
    its default.
    """
    row = option.get_help_record(ctx)
    if row is None or (ctx.command.name == "sql" and option.opts[0] in _SELDOM_USED_OPTIONS):
        return None
    usage, text = row
    if is_among(option, sql_options):
        text = re.sub(r"(?<!\.)\. .*?(?=  \[default| \(DQSHELL_|$)", "", text)
    return usage, text.removesuffix('  [default: ""]')  # click shows even an empty default


def overview(width: int) -> str:
    """The help for the whole program."""
    page = _Page(width)
    page.write(_BEGIN)
    for group in dict.fromkeys(entry.group for entry in COMMANDS.values() if entry.group != _SELDOM_USED_GROUP):
        # A name with a blank is that of a subcommand, which the help of its command lists.
        entries = [entry for entry in COMMANDS.values() if entry.group == group and " " not in entry.name]
        _write_section(page, group, [(entry.name, entry.help) for entry in entries])
    page.write_paragraph()
    page.write_text(f"Aliases: {_aliases()}")
    seldom_used = ", ".join(entry.name for entry in COMMANDS.values() if entry.group == _SELDOM_USED_GROUP)
    page.write_text(f"{_SELDOM_USED_GROUP}: {seldom_used}. {_END}")
    page.write_paragraph()
    page.write_text(
        f"For completion with Tab, put this into ~/.bashrc (for zsh and fish, see `{man_command('dqshell')}`):"
    )
    page.write(f"  {completion_line('bash')}\n")
    _write_section(page, "Exit codes", [(f"{code:>3}", meaning) for code, meaning in ALL_EXIT_CODES.items()])
    return page.getvalue()


def _aliases() -> str:
    """The aliases in one line: "status=health, list|members=nodes"."""
    by_command: dict[str, list[str]] = {}
    for alias, command in ALIASES.items():
        by_command.setdefault(command, []).append(alias)
    return ", ".join(f"{'|'.join(aliases)}={command}" for command, aliases in by_command.items())


def explanation(entry: CommandEntry, width: int) -> str:
    """The help for one command."""
    command = entry.load()
    page = _Page(width)
    ctx = click.Context(command, show_default=True)
    page.write_usage(f"dqshell {entry.name}", f"[OPTIONS] {command.arguments}".rstrip())
    page.write_paragraph()
    summary, examples, _ = split_text(command.text)
    _write_paragraphs(page, f"{summary}\n\n{examples}")
    if footprint := _footprint_in_words(entry):
        with page.section("Effects on the cluster"):
            page.write_text(footprint)
    # A command without --servers reads files. It has few of the connection's options, and lists them as its own.
    shared = options_of(connection_options) if any("--servers" in option.opts for option in command.options) else []
    own = [option for option in command.options if not (shared and is_among(option, connection_options))]
    _write_section(page, "Options", [*(_option_row(option, ctx) for option in own), ("-h, --help", "show this help")])
    if entry.name == "sql":
        title = "Connection and message options, which most other commands also accept"
        _write_section(page, title, [_option_row(option, ctx) for option in shared])
        with page.section(f"More options, which `{man_command('dqshell')}` explains"):
            page.write_text(", ".join(_SELDOM_USED_OPTIONS))
    elif shared:
        page.write("\nFor the connection and messages (-C, -s, -q, ...): see `dqshell sql --help`\n")
    subcommands = [other for other in COMMANDS.values() if f"{entry.name} " in other.name]
    _write_section(page, "Commands", [(subcommand.name.split()[1], subcommand.help) for subcommand in subcommands])
    page.write(_pointer_to_details(entry))
    return page.getvalue()


def _footprint_in_words(entry: CommandEntry) -> str:
    """What the command may do to a cluster; "" if it only reads.

    `entry.footprints` has the actions of each way to use the command, such as "drain" or "health --write".
    """
    sentences = []
    for use, actions in sorted(entry.footprints.items()):
        subject = "It" if use == entry.name else f"With {use.split()[-1]}, it"
        sentences.append(f"{subject} may {listed([action for action in Action if action in actions])}.")
    if entry.name == "sql":
        sentences.append("Dot-commands can also change the cluster.")
    return " ".join(sentences)


def _pointer_to_details(entry: CommandEntry) -> str:
    """The last line of a command's help, if the man page says more."""
    _, _, details = split_text(entry.load().text)
    if not details:
        return ""
    command = man_command(man_page_of(entry))
    return f"\nFor details and special cases, run:\n  {command}\n"


def dot_overview(commands: Mapping[str, DotCommandSpec], width: int) -> list[str]:
    """All dot-commands, in groups."""
    page = _Page(width)
    for group in dict.fromkeys(command.group for command in commands.values()):
        members = [command for command in commands.values() if command.group == group]
        rows = [(f".{member.name} {member.arguments}".rstrip(), member.help) for member in members]
        _write_section(page, group, rows)
    return page.getvalue().splitlines()


def dot_explanation(command: DotCommandSpec, width: int) -> list[str]:
    """The help for one dot-command."""
    page = _Page(width)
    page.write(f"{command.usage}\n")
    _write_paragraphs(page, command.text)
    _write_section(page, "Options", [(long(option), option.help) for option in command.options if option.help])
    if (entry := COMMANDS.get(command.name)) and entry.at_prompt:
        page.write(_pointer_to_details(entry))
    return page.getvalue().splitlines()
