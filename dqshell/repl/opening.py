"""Open the prompt for a command. Each function imports prompt-toolkit itself, so that scripts never load it."""

lazy from ..commands.sql.interpreter import Interpreter
lazy from ..output.console import Console
lazy from .app import Prompt
lazy from .highlighting import style
lazy from .prompt_console import PromptConsole
lazy from .watchers import Background


def console_class() -> type[Console]:
    """The console for results at the prompt."""
    return PromptConsole


def run(interpreter: Interpreter) -> None:
    """Show the prompt until the user leaves it. Raises Cancelled."""
    background = Background(interpreter)
    background.start()  # its nodes answer during the remaining imports
    Prompt(background).run()


def check_theme(name: str) -> None:
    """Raise ValueError if there is no such theme."""
    style(name)
