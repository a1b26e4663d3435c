"""Define a step that is left to the user. output/remaining_steps.py shows such steps."""

from typing import NamedTuple


class NextStep(NamedTuple):
    """One step, such as NextStep("Start the node", "snap start lxd"). `str` puts it on one line."""

    text: str  # what to do, without the last full stop or colon; "" if the command says it all
    command: str = ""
    after: str = ""  # whole sentences that follow the command

    def __str__(self) -> str:
        line = ": ".join(filter(None, (self.text, self.command)))
        if self.after:
            return f"{line}. {self.after}"
        return line if self.command else f"{line}."
