"""A message names a man page with a command that finds it."""

from pathlib import Path

import pytest

from dqshell import manual


@pytest.mark.parametrize("library", ["lib/python3.15/site-packages", "."])  # the second is pip's --target
def test_a_page_of_pip_is_named_by_its_path(library: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    prefix = tmp_path / "my venv"
    page = prefix / "share/man/man5/dqshell-config.5"
    page.parent.mkdir(parents=True)
    page.touch()
    monkeypatch.setattr(manual, "__file__", str(prefix / library / "dqshell/manual.py"))
    assert manual.man_command("dqshell-config") == f"man -l '{page}'"
    monkeypatch.setattr(manual, "_SYSTEM_PREFIXES", [str(prefix)])
    assert manual.man_command("dqshell-config") == "man dqshell-config"


def test_the_section_of_each_page_is_known() -> None:
    for page in (Path(__file__).parent.parent / "man").glob("*.[1-9]"):
        assert manual._SECTIONS.get(page.stem, 1) == int(page.suffix[1:])
