"""Dot-commands about the program itself: help, scripts, leaving.

In a declaration, `short` is the shortest abbreviation, and `offline` means that the command needs no connection. The
docstring of a command is its help. A command that runs statements returns False if an error has stopped them, and the
remaining input must then not run (see framework/dot_command.py).
"""

from functools import partial
from io import BufferedReader
lazy import subprocess
lazy from tempfile import NamedTemporaryFile

from ...errors import Error, InterfaceError
from ...errors.classes import Cancelled
from ...sql.script import is_complete
from ...sql.script_file import open_script
from ...system import clock
from ...system.environment import InputFile
from ...system.interrupts import lend_terminal, note, raise_if_interrupted, times_interrupted, wait_for_end
from ...system.keyboard import TYPED_ENCODING
from ..framework.call import Quit
from ..framework.dot_command import Shell, dot_command, named, no_standard_input, on_off
from ..framework.help import dot_explanation
from .help_topics import first_page, sql_help, topic_page, topics
from .queries import with_values

_CHILD_EXIT_SECONDS = 0.25  # seconds for a shell command to end after Ctrl-C

_command = partial(dot_command, "Program")


@_command("help [COMMAND|TOPIC]", short="hel", offline=True)
def _help(shell: Shell, name: str | None = None) -> None:
    """Explain a command or a topic.

    For an SQL keyword, such as INSERT, .help names the page of SQLite's manual that explains it.

    Examples:
      .help
      .help keys
      .help insert
      .help mode
    """
    commands, width = shell.commands, shell.console.environment.width
    if name is None:
        lines = first_page(commands, width)
    elif found := topics(commands).keys() & {name.lower(), f"{name.lower()}s"}:
        lines = topic_page(found.pop(), commands, width)
    elif name.lower() not in commands and (about_sql := sql_help(name.split())):
        lines = about_sql
    else:
        lines = dot_explanation(named(commands, name), width)
    for line in lines:
        shell.console.line(line)


@_command("quit [CODE]", short="q", offline=True)
def _quit(shell: Shell, code: str | None = None) -> None:
    """Leave dqshell.

    CODE becomes the exit code of dqshell. In a script that runs with --transaction, a CODE other than 0 rolls the whole
    transaction back.

    Examples:
      .quit
      .quit 1
    """
    if code is not None:
        if not code.isdecimal() or int(code) > 255:
            raise InterfaceError(f"{code!r} is not an exit code")
        shell.chosen_exit_code = int(code)
    raise Quit


@_command("exit [CODE]", short="ex", offline=True)
def _exit(shell: Shell, code: str | None = None) -> None:
    """Leave dqshell.

    This is another name for .quit. CODE becomes the exit code of dqshell.

    Examples:
      .exit 1
    """
    _quit(shell, code)


@_command("system LINE", short="sy", offline=True)
def _system(shell: Shell, line: str) -> None:
    """Run a shell command.

    This is another name for .shell.

    Examples:
      .system date
    """
    _shell(shell, line)


@_command("shell LINE", short="she", offline=True)
def _shell(shell: Shell, line: str) -> None:
    """Run a shell command.

    Examples:
      .shell ls -l
    """
    shell.console.flush()
    keyboard = shell.console.environment.keyboard
    if keyboard.is_in_paste:  # read the rest of the paste now, or a command like ssh would swallow it
        keyboard.collect()
    interrupts = times_interrupted()
    process = subprocess.Popen(line, shell=True)
    if shell.console.environment.interactive:
        lend_terminal(process)
    try:
        code = wait_for_end(process)
        if code and times_interrupted() != interrupts:  # Ctrl-C has ended it, so its work is not done
            note()
        if code:
            raise_if_interrupted()  # Ctrl-C may have ended the process before the wait noticed the interrupt
    except Cancelled:
        clock.sleep(_CHILD_EXIT_SECONDS)  # the process got the signal, too
        shell.position.is_done = process.poll() == 0  # if it has succeeded, --resume-from need not repeat it
        process.kill()
        shell.console.say("")  # end the line in which the terminal shows ^C
        raise
    if code:
        shell.console.notice(f"exit code {code}")


@_command("edit [STATEMENT]", short="ed")
def _edit(shell: Shell, statement: str = "") -> bool | None:
    """Edit the last statement, and run it.

    dqshell opens your last statement in $VISUAL or $EDITOR, even if that statement has failed. If you give STATEMENT,
    it opens that text instead. Nothing is run if you leave the text unchanged, or delete all of it.

    Examples:
      .edit
      .edit SELECT * FROM people
    """
    text = statement
    if not text and (last := shell.recent.latest):
        text = with_values(last).rstrip()
        if not is_complete(text):
            text += ";" if is_complete(f"{text};") else "\n;"  # it may end with a comment
        text += "\n"
    variables = shell.console.environment.variables
    editor = variables.get("VISUAL") or variables.get("EDITOR") or "vi"
    shell.console.environment.keyboard.collect(patiently=True)  # or the editor would take waiting lines for its keys
    with NamedTemporaryFile("w", suffix=".sql", encoding=TYPED_ENCODING, errors="surrogateescape") as file:
        try:
            file.write(text)
        except UnicodeEncodeError:
            raise InterfaceError(
                f"the statement cannot be edited, because it has characters that your locale ({TYPED_ENCODING}) lacks",
                advice="Start dqshell in a UTF-8 locale.",
            ) from None
        file.flush()
        # `editor` may include options, so a shell runs it. An editor may replace the file, so it is opened again.
        # Without the trap, the shell would fail after a Ctrl-C that the editor has survived.
        process = subprocess.Popen(["/bin/sh", "-c", f'trap : INT; {editor} "$1"', editor, file.name])
        lend_terminal(process)
        code = wait_for_end(process)
        with open(file.name, encoding=TYPED_ENCODING, errors="surrogateescape", newline="") as changed:
            edited = changed.read()
    if code:
        raise Error(f"the editor {editor} ended with the exit code {code}, so nothing was run")
    if edited.strip() in ("", text.strip()):  # many editors add a line end
        shell.console.notice("the text in the editor was empty or unchanged, so nothing was run")
        return None
    shell.console.line(edited.rstrip())
    shell.console.edited(edited)
    return shell.run(edited)


@_command("print [TEXT...]", short="pr", offline=True)
def _print(shell: Shell, *words: str) -> None:
    """Print a text.

    Examples:
      .print Loading the people
    """
    shell.console.line(" ".join(words))


@_command("read FILE", short="rea")
def _read(shell: Shell, path: str) -> bool:
    """Run the statements and commands in a file.

    To run the output of a shell command instead, give '|COMMAND' as FILE.

    Examples:
      .read people.sql
      .read '|zcat people.sql.gz'
    """
    if path == "-":
        raise no_standard_input(".read")
    try:
        return _run_script(shell, path)
    except Quit:
        if shell.chosen_exit_code is None:
            shell.console.caveat(
                f"a quit command in {path} ends the whole run. In sqlite3 and psql, it would end only that file"
            )
        raise


def _run_script(shell: Shell, path: str) -> bool:
    """Run a file, or the output of a |COMMAND. Returns False if an error has stopped the script."""
    if not path.startswith("|"):
        with open_script(path) as file:
            return shell.run_lines(file, path)
    process = subprocess.Popen(path[1:], shell=True, stdout=subprocess.PIPE)
    assert process.stdout is not None
    with process.stdout as output:
        goes_on = shell.run_lines(BufferedReader(InputFile(output.fileno(), closefd=False)), path)
    code = wait_for_end(process)
    if goes_on and code:
        raise Error(f"{path[1:]!r} ended with {code}")
    return goes_on


@_command("bail on|off", short="bai", offline=True)
def _bail(shell: Shell, flag: str) -> None:
    """Choose whether a script stops at an error.

    With `off`, a script continues after an error, as with the option --keep-going.

    Examples:
      .bail off
    """
    shell.options.keeps_going = not on_off(flag)


@_command("parameter init|list|set|unset|clear [NAME] [VALUE]", short="pa")
def _parameter(shell: Shell, action: str, *rest: str) -> None:
    """Give values to the parameters in statements.

    `set` gives VALUE to the parameter NAME, which must begin with a colon, @, $ or a question mark. dqshell evaluates
    VALUE as an SQL expression, which may use other parameters. If VALUE is not valid SQL, it is taken as text.

    `list` shows all parameters, `unset` removes the parameter NAME, and `clear` removes all. `init` does nothing; it
    exists so that scripts written for sqlite3 keep working.

    Examples:
      .parameter set :id 7
      .parameter set @name "'Ada'"
      .parameter list
    """
    if action == "list":
        for line in shell.parameters.lines():
            shell.console.line(line)
    elif action == "clear":
        shell.parameters.clear()
    elif action == "set" and len(rest) == 2:
        shell.parameters.set(rest[0], rest[1], shell.session)
    elif action == "unset" and len(rest) == 1:
        shell.parameters.unset(*rest)
    elif action in ("set", "unset"):
        raise InterfaceError("usage: .parameter set NAME VALUE, or .parameter unset NAME")
    elif action != "init":
        raise InterfaceError(f"{action!r}: expected init, list, set, unset or clear")
