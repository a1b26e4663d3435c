"""Measure a session's database for `size` and `.size`, and show the result.

The sizes of tables and indexes come from SQLite's virtual table dbstat. If the server's SQLite cannot measure them, the
database is copied to a temporary folder, and the SQLite of this machine measures the copy.

`sizes.gain` is the estimated number of pages that a VACUUM would give back.
"""

import os
import sqlite3
from contextlib import closing
from dataclasses import replace
from typing import Any

from ...cluster.status.target import Target
from ...driver import Session
from ...driver.quirks.releases import CANNOT_SHRINK
from ...errors import Error, ProgrammingError
from ...node_data.copying.backup import back_up
from ...node_data.copying.dump import CopyOptions, DumpUnsafe, dump
from ...node_data.sqlite_files.page_file import open_database
from ...node_data.sqlite_files.unknown_schema import skip_unknown
from ...output.console import Console
from ...sql.sizes import DatabaseSizes, can_measure, measure
from ...system.scratch_folder import scratch_folder
from ...wording import readable_size

# A smaller database fills no disk: each node reserves 25 MB for its next entries anyway.
_MIN_BYTES_FOR_DISK_NOTICE = 5_000_000


def show_size(session: Session, console: Console, *, is_on_files: bool = False) -> None:
    """Measure the session's database, and show the result. Raises Error.

    `is_on_files`: the database was opened from files and not on a cluster, so the notices about nodes are left out.
    """
    sizes = sizes_of(session, console)
    _show_sizes(console, sizes)
    if not is_on_files:
        _tell_about_disk(session, console, sizes)


def sizes_of(session: Session, console: Console) -> DatabaseSizes:
    """Measure the session's database. Raises Error."""

    def ask(sql: str) -> list[Any]:
        return session.run(sql).fetchall()

    console.progress("reading all pages")
    [(version, pages, free)] = ask("SELECT * FROM pragma_schema_version, pragma_page_count, pragma_freelist_count")
    if not version:  # the schema's version is 0 until something is created
        name = session.database
        raise ProgrammingError(f"there is no database {name!r}", advice=console.other_databases(name))
    sizes = measure(ask) if can_measure(ask) else _measure_copy(session, console, pages, free)
    console.progress("")
    return sizes


def _tell_about_disk(session: Session, console: Console, sizes: DatabaseSizes) -> None:
    """Tell the user that DELETE and VACUUM need more disk space at first. See docs/guides/data.md for measurements."""
    is_read_by_a_person = console.is_for_a_person or console.settings.mode in ("table", "box")
    if not is_read_by_a_person or sizes.pages * sizes.page_size < _MIN_BYTES_FOR_DISK_NOTICE:
        return
    log = "dqlite adds all changed pages to the log of each voter and stand-by"
    if session.kind.may(CANNOT_SHRINK):
        growth = f"DELETE first takes more disk space, because {log}."
        refusal = " VACUUM is refused on this release of dqlite."
    else:
        left = readable_size((sizes.pages - sizes.gain) * sizes.page_size)
        growth = f"DELETE and VACUUM first take more disk space, because {log}. A VACUUM now would add about {left}."
        refusal = ""
    console.notice(
        f"{growth} With dqlite's default settings, the log frees that space after about 9,000 further write "
        f"transactions. A restart does not free it. If a disk is nearly full, make room on it first.{refusal}"
    )


def _show_sizes(console: Console, sizes: DatabaseSizes) -> None:
    lines: list[tuple[str, str, str | None, int | None, int]] = [
        *[(part.name, part.type, part.table, part.rows, part.pages) for part in sizes.parts],
        ("(free pages)", "free", None, None, sizes.free),
        ("(total)", "total", None, None, sizes.pages),
        ("(VACUUM frees)", "estimate", None, None, sizes.gain),
    ]
    if console.is_for_a_person and console.settings.mode in ("auto", "table", "box"):  # fewer columns, to fit
        short = [
            (name, kind, rows, pages, readable_size(pages * sizes.page_size)) for name, kind, _, rows, pages in lines
        ]
        console.show(("name", "type", "rows", "pages", "size"), short, names=["name"])
    else:
        full = [(*line, line[-1] * sizes.page_size) for line in lines]
        console.show(("name", "type", "table", "rows", "pages", "bytes"), full)


def _measure_copy(session: Session, console: Console, pages: int, free: int) -> DatabaseSizes:
    """Measure a copy, because the server cannot measure itself. `pages` and `free` are the server's own numbers."""
    target, database = Target.of(session), session.database
    with scratch_folder() as directory, target.network.connect(session.node or session.addresses[0]) as leader:
        options = CopyOptions(console, session.readonly)
        leader.open(database)  # it exists, so the copy need not look for it
        try:
            [(path, _), _] = dump(leader, database, directory, console.progress, options=options)  # main file, WAL
        except DumpUnsafe:
            console.notice(
                "dqshell cannot safely copy the pages of this database, so it measures a copy of the rows. The sizes "
                "of tables and indexes are therefore those that they would have after a VACUUM"
            )
            path = os.path.join(directory, "rows")
            with target.network.connect(leader.address) as again:
                back_up(again, database, path, role="leader", progress=console.progress, options=options)
            sizes = _measure_file(path)
            # A copy of the rows is packed tightly. So what the server has beyond it is what VACUUM would free.
            return replace(sizes, pages=pages, free=free, gain=max(pages - sizes.pages + sizes.gain, free))
        return _measure_file(path)


def _measure_file(path: str) -> DatabaseSizes:
    try:
        with closing(open_database(path, "mode=rw")) as file:
            skip_unknown(file)
            file.execute("CREATE VIRTUAL TABLE temp.dbstat USING dbstat(main)")
            return measure(lambda sql: file.execute(sql).fetchall())
    except sqlite3.Error as error:
        raise Error(f"neither the server nor SQLite on this machine can measure the database: {error}") from None
