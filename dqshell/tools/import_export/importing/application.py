"""Warn of an import that the application of the database would overlook.

An application may keep a table in memory, as LXD does with `config`, and then notices imported rows only after a
restart. loading.py gets the warning before an import, and shows it afterwards if rows may have been written.
"""

from __future__ import annotations

from functools import partial

from .... import applications
from ....sqltext.quoting import fold
from ....sqltext.schema import SchemaReader
from .table import TargetTable, ask


def restart_warning(table: TargetTable) -> str:
    """The advice to restart if the application keeps this table in memory; otherwise "". Raises Error."""
    session = table.session

    def overlooks(application: applications.Application) -> bool:
        return application.uses(session.database) and application.caches(fold(table.name))

    # Most imports concern no table that any application keeps in memory, and so need no query.
    if not any(map(overlooks, applications.ALL)):
        return ""
    tables = [name for kind, name, _ in SchemaReader(partial(ask, session)).names() if kind == "table"]
    application = applications.by_tables(tables, session.network.application)
    if application is None or not overlooks(application):
        return ""
    restart = application.how_to_restart_all()
    return f"{application.title} {application.in_memory}. If this import has changed a row, {restart}"
