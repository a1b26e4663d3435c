"""The units for systemd, and the commands that it would run for them."""

import re
import shlex
from pathlib import Path

UNITS = Path(__file__).parent.parent / "packages" / "systemd"


def commands(service: Path, instance: str, **changed: str) -> list[list[str]]:
    """The words of each command, by the rules of systemd.service(5). `changed` replaces variables."""
    text = service.read_text("utf-8").replace("%i", instance).replace("\\\n", " ")
    variables = dict(re.findall(r"^Environment=(\w+)=(.*)$", text, re.MULTILINE)) | changed

    def expanded(word: str) -> list[str]:
        if re.fullmatch(r"\$\w+", word):
            return variables[word[1:]].split()
        return [re.sub(r"\$\$|\$\{(\w+)\}", lambda found: variables[found[1]] if found[1] else "$", word)]

    lines = re.findall(r"^Exec(?:Start|Stop|StopPost)=-?(.*)$", text, re.MULTILINE)
    return [[part for word in shlex.split(line) for part in expanded(word)] for line in lines]
