"""Render results with our code, and with the sqlite3 program, which says how they ought to look."""

import re
import shutil
import sqlite3
import subprocess
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import pytest

from dqshell.render.conversions import real_text
from dqshell.render.format_settings import MODE_NAMES, Settings
from dqshell.render.renderer import Page, open_renderer

MODES = sorted(set(MODE_NAMES) - {"qbox", "tabs"})  # those with a class or a form of their own

_PROGRAM = shutil.which("sqlite3")
_END = "==8<== the next one ==8<=="


def _available() -> bool:
    """Whether the program is there, in the version that we follow."""
    if _PROGRAM is None:
        return False
    version = subprocess.run([_PROGRAM, "--version"], capture_output=True, text=True, check=True).stdout
    return version.startswith("3.40.")


needs_sqlite3 = pytest.mark.skipif(not _available(), reason="needs the sqlite3 program, version 3.40")


def settings_of(mode: str, **attributes: object) -> Settings:
    settings = Settings(mode)
    for name, value in attributes.items():
        setattr(settings, name, value)
    return settings


def render(mode: str | Settings, names: Sequence[str], *pages: Page, **attributes: object) -> str:
    """Our text for a result, in a mode with these attributes, or with finished settings."""
    settings = settings_of(mode, **attributes) if isinstance(mode, str) else mode
    written: list[str] = []
    renderer = open_renderer(settings, written.append)
    renderer.columns(names)
    for page in pages:
        renderer.rows(page)
    renderer.finish()
    return "".join(written)


@dataclass
class Case:
    """A result set, the sqlite3 commands that choose its format, and the settings that are to do the same."""

    names: Sequence[str]
    rows: Page
    commands: Sequence[str]
    settings: Settings

    def ours(self, page_size: int = 0) -> str:
        """What we make of it, the rows handed over in pages of that size (0: all at once)."""
        self.settings.cell_width = _characters
        size = page_size or max(len(self.rows), 1)
        pages = [self.rows[start : start + size] for start in range(0, len(self.rows), size)]
        return render(self.settings, self.names, *pages)


def _characters(text: str) -> int:
    """The bytes that begin a character: the width of a text for sqlite3 3.40."""
    return len(re.sub("[\udc80-\udcbf]", "", text))


def with_all_digits(text: bytes) -> bytes:
    """A text of sqlite3 3.40 with the digits of each REAL that are needed to read it back."""
    return re.sub(rb"-?\d+\.\d+(?:e[+-]\d+)?", lambda found: real_text(float(found[0])).encode(), text)


def theirs(cases: Sequence[Case], directory: Path) -> list[str]:
    """What the sqlite3 program makes of them, in one run."""
    assert _PROGRAM is not None
    path = directory / "cases.db"
    path.unlink(missing_ok=True)
    script = []
    stored: dict[int, int] = {}
    with sqlite3.connect(path, isolation_level=None) as database:
        database.execute("PRAGMA synchronous = OFF")
        database.execute("BEGIN")
        for case in cases:
            if id(case.rows) not in stored:
                stored[id(case.rows)] = len(stored)
                _store(database, f"t{len(stored) - 1}", case)
            table = f"t{stored[id(case.rows)]}"
            columns = ", ".join(
                f'c{number} AS "{name.replace(chr(34), chr(34) * 2)}"' for number, name in enumerate(case.names)
            )
            # sqlite3 keeps its settings: back to those it starts with
            script += [".mode list", ".headers off", '.nullvalue ""', ".width", *case.commands]
            script += [f"SELECT {columns} FROM {table} ORDER BY rowid;", f".print {_END}"]
        database.execute("COMMIT")
    database.close()
    done = subprocess.run(
        [_PROGRAM, "-batch", "-init", "/dev/null", str(path)],
        input="\n".join(script).encode("utf-8", "surrogateescape") + b"\n",
        capture_output=True,
        check=True,
    )
    assert done.stderr in (b"", b"-- Loading resources from /dev/null\n"), done.stderr
    outputs = done.stdout.decode("utf-8", "surrogateescape").split(_END + "\n")
    assert len(outputs) == len(cases) + 1
    return outputs[:-1]


def _store(database: sqlite3.Connection, table: str, case: Case) -> None:
    places = range(len(case.names))
    database.execute(f"CREATE TABLE {table} ({', '.join(f'c{place}' for place in places)})")
    for row in case.rows:
        # Text may be no UTF-8: it is stored by its bytes.
        values = [cell.encode("utf-8", "surrogateescape") if isinstance(cell, str) else cell for cell in row]
        marks = ", ".join("CAST(? AS TEXT)" if isinstance(cell, str) else "?" for cell in row)
        database.execute(f"INSERT INTO {table} VALUES ({marks})", values)
