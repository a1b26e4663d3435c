"""Every option that a hint, or any other message, names exists for the command that shows it."""

import ast
from io import BytesIO, StringIO

import pytest

from dqshell.commands.framework.call import open_console
from dqshell.commands.framework.catalog import COMMANDS
from dqshell.errors import Refused
from dqshell.system.environment import Environment
from tests.commands.hints import Definition, Mention, read, shown_by

OPTIONS = {
    name: {flag for option in entry.load().params for flag in option.opts} | {"--help"}
    for name, entry in COMMANDS.items()
}

# The beginnings of the names of definitions that the search finds for too many commands.
NOT_OPTIONS_OF_COMMANDS = (
    "cluster.maintenance.rolling.unfinished._SUDO_WITH_AGENT",  # of sudo
    "commands.framework.catalog._ENTRIES",  # the list of commands
    "commands.framework.options.SQLITE3_CSV",  # of the format
    "commands.framework.options.sqlite3_options",  # belongs to the parser of SQL commands
    "tools.kube.commands.export._to_etcd",  # of etcd and the API server
    "commands.prompt.",  # of dot-commands
    "tools.import_export.commands.import_and_dump.",  # likewise
    "config.sandbox_file.sandbox_command",  # of the sandbox's command that it writes
    "tools.kube.verdict._clear_text",  # of kubectl
    "tools.kube.verdict._compaction",  # of k8s-dqlite
    "tools.kube.verdict._too_many_objects",  # of kubectl and the API server
    "applications.",  # of their own commands
    "tools.recovery.placing.",  # of mv and tar
    "render.format_settings.",  # of .mode and -f
    "sql.habits.instead_of_function",  # of basenc
    "sql.other_dialects._ADVICE",  # of the import that it writes
    "sql.resuming.shell_lines.",  # of the programs that a script runs
)
ONLY_WHILE_CONNECTING = ("driver.", "commands.framework.call.Call.", "commands.framework.security.")
ONLY_IF_THE_COMMAND_HAS_IT = {
    ("output.asking.AskingConsole.confirm", "--yes"),  # see the test below
    ("output.notices.MessageConsole.stuck", "--statement-timeout"),  # likewise
    ("commands.framework.other_tools.OPTIONS_OF_PSQL", "--read"),  # `diff` reads the options only for their defaults
    ("errors.classes.how_to_wait", "--busy-timeout"),  # see test_settings_everywhere.py
    ("tools.offline.commands.open_offline", "--at"),  # only if it was given
    ("tools.history.selection.uncertain_time", "--at"),  # likewise
    ("output.error_text._how_to_resume", "--resume-from"),  # only a script has a place to resume from
    ("commands.cluster.membership._assign", "--no-proof"),  # only if it was given
    ("commands.framework.interactive_admin.InteractiveAdmin.with_quorum_check", "--no-proof"),  # likewise
    ("monitoring.examination._tests_not_requested", "--prove"),  # only `health` shows these
    ("monitoring.examination._tests_not_requested", "--write"),
    ("cluster.maintenance.catch_up_check.not_checked", "--write"),  # of the `health` that its sentence names
    ("cluster.leadership.old_leader.Hindrance.refusal", "--unsafe"),  # they look at the options of the command
    ("cluster.leadership.old_leader.no_database", "--database"),
    ("cluster.membership.quorum_check._not_proven", "--no-proof"),  # `add` is sent to `assign` for it
    ("commands.framework.interactive_admin.InteractiveAdmin._advice_on_dangers", "--no-proof"),  # if there is a check
    ("cluster.membership.quorum_check.check_by_elections", "--strict"),  # only `drain --strict` plans that step
}


def may_name(command: str, definition: str, mention: Mention) -> bool:
    if definition.startswith(NOT_OPTIONS_OF_COMMANDS) or (definition, mention.option) in ONLY_IF_THE_COMMAND_HAS_IT:
        return True
    if definition.startswith(ONLY_WHILE_CONNECTING) and "--servers" not in OPTIONS[command] and not mention.command:
        return True
    options = OPTIONS[mention.command or command]
    if command.startswith("sandbox"):  # its shell is that of `sql`, and its other commands start that shell's nodes
        options = options | OPTIONS["sql"]
    return mention.option in options


@pytest.mark.slow
def test_every_option_that_a_message_names_exists() -> None:
    found = [(command, definition, mention) for command in COMMANDS for definition, mention in shown_by(command)]
    assert ("import", "--skip") in {(command, mention.option) for command, _, mention in found}
    wrong = [
        f"{mention.command or command} has no {mention.option}, but {definition} says: {mention.text}"
        for command, definition, mention in found
        if not may_name(command, definition, mention)
    ]
    assert not wrong, "\n".join([*wrong, "Name the command that has it, as in `dqshell sql --unsafe`."])


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ('Error("no", advice=f"Raise --timeout to {x}.")', [("--timeout", "")]),
        ('"Run dqshell kube top with --watch. Or use --wait."', [("--watch", "kube top"), ("--wait", "")]),
        ('shell_command("add", address, "--id", id)', [("--id", "add")]),
        ('"Try kubectl apply --server-side here"', []),
    ],
)
def test_the_search_finds_options_and_their_commands(source: str, expected: list[tuple[str, str]]) -> None:
    definition = Definition("")
    read(ast.parse(source, mode="eval"), definition)
    assert [(mention.option, mention.command) for mention in definition.mentions] == expected


@pytest.mark.parametrize("command", ["sql", "import", "size"])
def test_the_console_names_only_options_of_its_command(command: str) -> None:
    stderr = StringIO()
    values = {str(option.name): None for option in COMMANDS[command].load().options}
    console = open_console(Environment(BytesIO(), StringIO(), stderr, {}), values)
    console.stuck("no answer")
    with pytest.raises(Refused) as caught:
        console.confirm("Create it")
    assert ("--statement-timeout" in stderr.getvalue()) == ("--statement-timeout" in OPTIONS[command])
    assert ("--yes" in caught.value.advice) == ("--yes" in OPTIONS[command])
