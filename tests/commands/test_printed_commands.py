"""Walk the source, so that no suggested command goes without sudo, its marks, or the machine on which to run it.

test_kept_options.py does the same for the options of dqshell's own commands.
"""

import ast
import re
from collections.abc import Iterator

import pytest

from dqshell import applications
from dqshell.shell_command import PROGRAMS, CommandWriter, Sudo, using
from tests.commands.hints import PACKAGE
from tests.commands.unmarked import of_the_program, unmarked

_MAKERS = ("shell_command", "exact_command", "remote_command")
_TOOLS = tuple(application.tool for application in applications.ALL)
_AS_TEXT = re.compile(
    rf"(?:^|`|: |\n +|&& |\| |\b(?:[Rr]un|[Uu]se|[Tt]ype) )(?:sudo|{'|'.join(PROGRAMS + _TOOLS)}) "
    r"(?!out |could |for )"  # "find out" begins a sentence
    r"|\bdqshell (?:config|profiles)\b"  # root has another configuration, and may read more
)
# What an application answers with a command that works only on some machines, and the words that name one.
_BOUND = ("service", "add_command", "remove_command", "restore_command", "recover_command", "restart_watch_command")
_PLACE = re.compile(r"\b(machine|another member|each member|each node|[Hh]ere|[Tt]here|how_to_run)\b")

# How the texts begin that are no command to paste, and the functions whose callers name the machine.
ALLOWED: dict[str, str | tuple[str, ...]] = {
    "commands/framework/help.py": "",  # examples
    "tools/kube/commands/object_history.py": "a backup of `microk8s dbctl`",
    "cluster/maintenance/rolling/unfinished.py": "sudo ",  # adds an option to the sudo that is there
    "tools/kube/dbctl.py": "Use another backup. `microk8s dbctl backup` can",
    "node_data/sqlite_files/companions.py": " into one directory with `cp -L`",
    "tools/import_export/importing/separators.py": "Export the data again",
    "sandbox/forming.py": "",  # a sandbox needs no sudo
    "sandbox/starting.py": "Install it",
    "commands/program/doctor.py": ("The library cannot be used", "Try sudo"),
    "applications/lxd.py": "steps_for_lost",  # `recover` says where its steps are run
    "applications/juju.py": "steps_for_lost",  # a constant names the machine
    "tools/recovery/placing.py": "",  # the lines of scripts, which get sudo as a whole
    "tools/recovery/recovery_steps.py": "next_steps",
    "tools/recovery/new_machine.py": "steps",  # the step before them leads to that machine
    "applications/application.py": "steps_for_lost",
    "node_data/inspection/causes.py": "_refill_advice",  # it continues "the node of this machine"
}

# Parts of the texts that only seem to have an unmarked command.
NO_COMMANDS = {
    "cluster/maintenance/rolling/restart.py": ["process {pid}"],
    "cluster/status/absences.py": ["{with_command}"],
    "cluster/status/health.py": ["{advice}. {command}"],  # `restart_command` gives whole sentences
    "cluster/status/stall.py": ["{restart_command(view)}"],
    "commands/framework/unknown_words.py": ["Did you mean"],  # at the beginning of a hint, it fits any terminal
    "commands/sql/resuming.py": ["the shell command at"],
    "monitoring/local_node.py": ["{cure} {restart}", "{_restart_command("],  # whole sentences
    "monitoring/metrics.py": ["Whether dqshell health"],
    "tools/report/page.py": ["# dqshell report"],
    "output/remaining_steps.py": ["{indent}"],
}


def _names_no_machine(function: ast.FunctionDef) -> bool:
    body = function.body[1:] if ast.get_docstring(function) else function.body
    calls = [node.func for part in body for node in ast.walk(part) if isinstance(node, ast.Call)]
    is_bound = any(isinstance(called, ast.Attribute) and called.attr in _BOUND for called in calls)
    return is_bound and not any(_PLACE.search(ast.unparse(part)) for part in body)


def _mistakes(node: ast.AST, is_in_function: bool = False) -> Iterator[tuple[str, str]]:
    """Yield each place, and what to do about it."""
    match node:
        case ast.Expr(ast.Constant()) | ast.keyword("help"):
            return
        case ast.Constant(str(text)) if _AS_TEXT.search(text):
            yield text, "make the command with shell_command"
        case ast.FormattedValue(ast.Attribute(attr="tool" | "admin")):
            yield ast.unparse(node), "make the command with shell_command"
        case ast.Call(ast.Name(maker), [ast.Constant(str(first)), *_]) if maker in _MAKERS and first[0] not in "-.":
            if first not in ("dqshell", "sudo", "juju", *PROGRAMS):
                yield first, "use tool_command, or say in shell_command.py who must run this program"
            elif not is_in_function:
                yield first, "make the command when the message is made"
        case ast.FunctionDef(name) if _names_no_machine(node):
            yield name, "say on which machine to run the command, as Application.how_to_run does"
    for child in ast.iter_child_nodes(node):
        yield from _mistakes(child, is_in_function or isinstance(node, (ast.FunctionDef, ast.Lambda)))


@pytest.mark.slow
def test_no_command_in_a_message_bypasses_the_rules() -> None:
    wrong = []
    for path in sorted(PACKAGE.rglob("*.py")):
        name = str(path.relative_to(PACKAGE))
        for place, cure in _mistakes(ast.parse(path.read_text("utf-8"))):
            if not place.startswith(ALLOWED.get(name, ())):
                wrong.append(f"{name}: {place!r}: {cure}")
    assert not wrong, "\n".join(wrong)


@pytest.mark.parametrize(
    "source",
    [
        'f"Run: systemctl restart {unit}"',
        'f"{self.tool} cluster list"',
        'START = shell_command("snap", "start", "lxd")',
        'lambda: shell_command("umount", path)',
        'def cure(): return f"Run: {application.service(home).restart}"',
    ],
)
def test_the_search_finds_such_commands(source: str) -> None:
    assert len(list(_mistakes(ast.parse(source)))) == 1


def test_every_command_is_in_backticks_or_on_an_indented_line() -> None:
    wrong = [
        f"{file}:{line}: {text}"
        for file, line, text in of_the_program()
        if not any(part in text for part in NO_COMMANDS.get(file, ()))
    ]
    assert not wrong, "\n".join(wrong)


@pytest.mark.parametrize("command", ["{shell_command('ss')}", "{look}", "{made()}", "{service.stop}", "dqshell nodes"])
@pytest.mark.parametrize(("form", "count"), [("Run: %s", 1), ("Run `%s`.", 0), (r"Run:\n  %s", 0)])
def test_the_search_follows_variables_and_functions(command: str, form: str, count: int) -> None:
    sources = {
        "one.py": "def made(): return tool_command('lxc')",
        "other.py": f'def hint(): look = made(); return f"{form % command}"',
    }
    assert len(list(unmarked(sources))) == count


@pytest.mark.parametrize("application", applications.ALL, ids=lambda application: application.name)
def test_all_commands_of_an_application_get_sudo(application: applications.Application) -> None:
    class UnderSudo(CommandWriter):
        sudo = Sudo(("sudo",), ("sudo",), ("sudo", "dqshell"))

    with using(UnderSudo()):
        services = [application.service(home) for home in application.directories]
        services += [service.with_quorum() for service in services]
        commands = [line for service in services for line in (service.start, service.stop, service.restart)]
        commands += [application.add_command(), application.restore_command("m1"), application.recover_command("")]
        commands.append(application.remove_command("m1", "m1.invalid:1", is_lost=True))
    for command in filter(None, commands):
        parts = re.split("; | && ", re.sub("'.*'", "", command))  # what is quoted runs in the shell that sudo starts
        assert all(part.startswith(("sudo ", "juju ")) for part in parts), command
