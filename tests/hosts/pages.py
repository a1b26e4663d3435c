"""Take commands from the README and the guides, so that the tests type what a reader would."""

import re
from pathlib import Path

ROOT = Path(__file__).parents[2]
_BLOCK = re.compile(r"^```(\w*)\n(.*?)^```$", re.MULTILINE | re.DOTALL)


def block(page: str, containing: str, names: dict[str, str] | None = None) -> str:
    """The one block of the page that contains this text. `names` replaces names and addresses, and nothing else."""
    return _the_one([text for _, text in _BLOCK.findall(_read(page))], page, containing, names or {})


def line(page: str, containing: str, names: dict[str, str] | None = None) -> str:
    """Like `block`, for one command: a line of a script, a line after "$ ", or `code` in a sentence."""
    text = _read(page)
    commands = re.findall(r"`([^`]+)`", _BLOCK.sub("", text))
    for language, content in _BLOCK.findall(text):
        if language == "sh":
            commands += content.replace("\\\n", "").splitlines()
        elif language == "console":
            commands += re.findall(r"^\$ (.*)$", content, re.MULTILINE)
    return _the_one(commands, page, containing, names or {})


def scripts(page: str) -> list[str]:
    """All `sh` blocks of the page."""
    return [text for language, text in _BLOCK.findall(_read(page)) if language == "sh"]


def _read(page: str) -> str:
    return (ROOT / ("README.md" if page == "README" else f"docs/guides/{page}.md")).read_text("utf-8")


def _the_one(texts: list[str], page: str, containing: str, names: dict[str, str]) -> str:
    found = {containing} if containing in texts else {text for text in texts if containing in text}
    assert len(found) == 1, f"{page} must have one example with {containing!r}, but has {sorted(found)}"
    if not names:
        return found.pop()
    pattern = "|".join(map(re.escape, sorted(names, key=len, reverse=True)))
    return re.sub(pattern, lambda match: names[match[0]], found.pop())
