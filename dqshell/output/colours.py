"""Show in red what needs attention, such as a node that is DOWN.

A colour takes characters, but no room on the screen. So it is added last, to a text that is already aligned and
wrapped. `Console.has_colours` tells whether a terminal may get it.
"""

import re

RED, PLAIN = "\x1b[1;38;5;167m", "\x1b[0m"  # unlike the scheme's own red, it is readable on dark and light

# The verdicts of `health` other than green, at the beginning of their line.
BAD_VERDICT = r"\A(degraded|no quorum|unknown)(?=:)"


def in_red(text: str, pattern: str) -> str:
    """The text with each match of a regular expression in red. An empty pattern matches nothing."""
    if not pattern:
        return text
    return re.sub(pattern, lambda match: f"{RED}{match[0]}{PLAIN}", text)


def without_colours(text: str) -> str:
    return text.replace(RED, "").replace(PLAIN, "")
