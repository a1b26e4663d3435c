"""Open the prompt for a command. Each function imports prompt-toolkit itself, so that scripts never load it."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from ..commands.sql.interpreter import Interpreter
    from ..output.console import Console


def console_class() -> type[Console]:
    """The console for results at the prompt."""
    from .console import PromptConsole

    return PromptConsole


def run(interpreter: Interpreter) -> None:
    """Show the prompt until the user leaves it. Raises Cancelled."""
    from .background import Background

    background = Background(interpreter)
    background.start()  # its nodes answer during the remaining imports
    from .app import Prompt

    Prompt(background).run()


def check_theme(name: str) -> None:
    """Raise ValueError if there is no such theme."""
    from .colours import style

    style(name)
