"""Break the lines of a message at the width of a terminal, but never inside a command that the user may copy.

Half a command may go to another cluster when it is pasted: `dqshell drain n1 -C prod` could lose its `-C prod`. So the
author of a message marks each command, by putting it in backticks or on an indented line of its own, and neither is
ever wrapped. The console passes all messages for a terminal through `between_words`.
"""

import re
lazy from textwrap import TextWrapper

_IN_BACKTICKS = r"(?<![^ (])`.+?`(?=[.,:;?)]*(?: |$))"  # a backtick within a word belongs to a name
_LABEL = r"[a-z ]+: |\d+\. |\[|-"  # begins a message or an item of a list, whose further lines are indented
_GLUE = "\0"  # stands for a blank at which no line may end; a text for a terminal has no NUL


def between_words(text: str, width: int) -> str:
    """Break the long lines of a message between words. Commands, and lines with columns, stay as they are."""
    lines: list[str] = []
    for line in text.split("\n"):
        has_columns = "  " in line.strip()
        if len(line) < width or has_columns or line.startswith(" "):
            lines.append(line)
        else:
            is_paragraph = line.endswith((".", ":")) and not re.match(_LABEL, line)
            lines += wrapped(line, width, further="" if is_paragraph else "  ")
    return "\n".join(lines)


def wrapped(sentences: str, width: int, first: str = "", further: str = "") -> list[str]:
    """Sentences as lines that are shorter than `width`. The `first` line and the `further` ones begin as given."""
    wrapper = TextWrapper(max(width - 1, 1), first, further, break_long_words=False, break_on_hyphens=False)
    glued = re.sub(_IN_BACKTICKS, lambda command: command[0].replace(" ", _GLUE), sentences)
    return [line.replace(_GLUE, " ") for line in wrapper.wrap(glued)]


def rows_needed(text: str, width: int) -> int:
    """How many rows of a terminal a message takes. The terminal itself breaks a command that is too long."""
    return sum(max(len(line) - 1, 0) // width + 1 for line in between_words(text, width).split("\n"))
