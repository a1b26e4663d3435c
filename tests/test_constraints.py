"""constraints.txt pins all that ./dev installs, so that no later release of a tool can fail an unchanged commit."""

from importlib.metadata import requires
from pathlib import Path

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name


def applicable(lines, extra=""):
    requirements = [Requirement(line) for line in lines if not line.startswith("#")]
    return [one for one in requirements if not one.marker or one.marker.evaluate({"extra": extra})]


def test_each_tool_and_library_is_pinned():
    lines = Path(__file__).with_name("constraints.txt").read_text().splitlines()
    pinned = {pin.name: str(pin.specifier).removeprefix("==") for pin in applicable(lines)}
    wanted = {canonicalize_name(one.name): one.specifier for one in applicable(requires("dqshell"), "dev")}
    assert {"ruff", "mypy", "click"} <= wanted.keys()
    outdated = [name for name, allowed in wanted.items() if name not in pinned or pinned[name] not in allowed]
    assert not outdated, "Run: ./dev pin"
