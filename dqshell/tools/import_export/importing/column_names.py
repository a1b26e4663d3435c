"""Tell from the name of a new column whether its numbers may lose their notation.

python_version   an identifier or a list, so 3.10 is not 3.1
release_price    a quantity, although it has the word "release"
code_coverage    neither, because a word with many meanings counts only at the end
report           neither, because only whole words count
"""

import re

_IDENTIFIERS = frozenset("version ver release revision firmware sku port cpus cpuset vlan".split())
_IDENTIFIERS_AT_THE_END = frozenset("build commit hash kernel tag section chapter id code serial list".split())
_QUANTITIES = frozenset(
    """
    price cost fee amount total count size rate share percent pct time duration ms second minute hour line call
    """.split()
)
_WORD = re.compile(r"[A-Z]{2,}s(?![a-z])|[A-Z]+(?![a-z])|[A-Z]?[a-z]+")  # also in pythonVersion and allowedCPUs


def names_a_quantity(name: str) -> bool:
    return not _QUANTITIES.isdisjoint(_words(name))


def names_an_identifier(name: str) -> bool:
    """Whether the name suggests an identifier, or a list of them."""
    last = "".join(_WORD.findall(re.sub(r"(?i)(no|number)\W*$", "", name))[-1:])  # as in build_number
    return bool(_IDENTIFIERS & _words(name) or _IDENTIFIERS_AT_THE_END & _words(last)) and not names_a_quantity(name)


def _words(name: str) -> set[str]:
    """The words of a name in small letters, each also without a last s."""
    words = [word.lower() for word in _WORD.findall(name)]
    return {*words, *(word.removesuffix("s") for word in words)}
