"""Give the input that the options select to an Interpreter, or open the prompt.

The session may be on a cluster, on a sandbox, or on files. `statements` are the SQL among the arguments.
"""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress

from ...driver import Session
from ...errors import ConfigurationError
from ...errors.classes import Cancelled
from ...output.console import Console
from ...sql.resuming.upcoming import NestedInput
from ...sqltext.placeholders import parameter_names
from ..framework.call import Call, Quit, open_console
from ..framework.parsing import ORDER
from .interpreter import Interpreter
lazy from ...sql.script_file import check_script
lazy from ..framework.dot_command import DotCommandSpec


def console_for(call: Call, statements: Sequence[str]) -> Console:
    """Open the console for the options of `call`, and for the `statements` on the command line."""
    kind = call.prompt.console_class() if opens_prompt(call, statements) else None
    return open_console(call.environment, call.values, kind, is_sql=True)


def opens_prompt(call: Call, statements: Sequence[str]) -> bool:
    return call.environment.stdin_is_terminal and not (statements or call.values["execute"] or call.values["read"])


def interpreter_for(
    call: Call,
    statements: Sequence[str],
    session: Session,
    commands: Mapping[str, DotCommandSpec] | None = None,
    kind: Callable[..., Interpreter] = Interpreter,
) -> Interpreter:
    """The interpreter for the options of `call`, which `kind` makes. Raises ConfigurationError."""
    values = call.values
    if values["transaction"] and values["keep_going"]:
        raise ConfigurationError(
            "--transaction and --keep-going exclude each other, because --transaction applies all statements or none"
        )
    return kind(
        session,
        call.console,
        chosen=call.chosen,
        commands=commands,
        keep_going=values["keep_going"],
        one_transaction=values["transaction"],
        first=values["resume_from"],
        in_script=not opens_prompt(call, statements),
    )


def feed(interpreter: Interpreter, call: Call, statements: Sequence[str]) -> int:
    """Run the input selected by the options."""
    values = call.values
    for name, value in values["param"]:
        interpreter.parameters.give(name, value)
    # Mistakes in parameters and in the names of scripts are found before anything is applied.
    texts = [*statements, *values["execute"]]
    if not values["read"] and any(map(parameter_names, texts)):  # a script of --read may set more values
        interpreter.parameters.check(texts)
    for name in values["read"]:
        if name != "-":
            check_script(name)
    if opens_prompt(call, statements):
        if values["transaction"]:
            raise ConfigurationError("--transaction is only for scripts, not for the prompt")
        if values["resume_from"] != 1:
            raise ConfigurationError("--resume-from is only for scripts, not for the prompt")
        interpreter.session.keeper.idle.is_attended = True
        try:
            call.prompt.run(interpreter)
        except Cancelled:
            pass  # an open transaction must still be reported
        return interpreter.finish()
    with suppress(Quit):
        _run_inputs(interpreter, call, statements)
    return interpreter.finish()


def _run_inputs(interpreter: Interpreter, call: Call, statements: Sequence[str]) -> None:
    """Run the SQL of the arguments, then that of -e and --read in their order; or stdin if there is none."""
    inputs = [("execute", text) for text in statements]
    # Click keeps the values of each option apart; ORDER says how they alternate.
    given = {option: iter(call.values[option]) for option in ("execute", "read")}
    inputs += [(option, next(given[option])) for option in call.values.get(ORDER, ()) if option in given]
    if not inputs:
        interpreter.run_lines(call.environment.stdin)
    scripts = [NestedInput(text=text) if option == "execute" else NestedInput(path=text) for option, text in inputs]
    for done, (option, text) in enumerate(inputs, 1):
        interpreter.resuming.later = scripts[done:]
        if option == "execute":
            goes_on = interpreter.run(text)
        elif text == "-":
            goes_on = interpreter.run_lines(call.environment.stdin)
        else:
            goes_on = interpreter.run_file(text)
        if not goes_on:
            return
