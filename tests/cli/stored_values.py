"""Read what a table really stores, with the types, from SQLite on this machine or with a bare client."""

import struct

_COLUMNS_AT_ONCE = 7  # the bare client has no guard for wide rows


def stored_values(query, table="t"):
    """The rows of a table, sorted, each with (type, content) by the name of the column. `query` returns rows."""
    names = [name for (name,) in query(f"SELECT name FROM pragma_table_xinfo('{table}') WHERE hidden <> 1")]
    quoted = ['"' + name.replace('"', '""') + '"' for name in names]
    [(count,)] = query(f"SELECT count(*) FROM {table}")
    rows = [[] for _ in range(count)]
    for first in range(0, len(names), _COLUMNS_AT_ONCE):
        selected = ", ".join(
            f"typeof({name}) AS t, iif(typeof({name}) = 'real', {name}, hex({name})) AS v"
            for name in quoted[first : first + _COLUMNS_AT_ONCE]
        )
        for row, cells in zip(rows, query(f"SELECT {selected} FROM {table} NOT INDEXED"), strict=True):
            row.extend(zip(cells[::2], map(_content, cells[1::2]), strict=True))
    return [dict(zip(names, row, strict=True)) for row in sorted(rows)]


def _content(cell):
    """The bare client returns a REAL as the bits of its word."""
    if isinstance(cell, int):
        [cell] = struct.unpack("<d", (cell % 2**64).to_bytes(8, "little"))
    return str(cell)
