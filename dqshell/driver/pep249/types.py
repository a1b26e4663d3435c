"""The type objects and constructors that PEP 249 demands."""

from __future__ import annotations

from datetime import date, datetime, time
from time import localtime

# In SQLite, a value has a type, and a column has none. So the type codes in a cursor's `description` are None, and
# never equal one of these.
STRING, BINARY, NUMBER, DATETIME, ROWID = str, bytes, float, datetime, int
Date, Time, Timestamp, Binary = date, time, datetime, bytes
DateFromTicks, TimestampFromTicks = date.fromtimestamp, datetime.fromtimestamp


def TimeFromTicks(ticks: float) -> time:  # noqa: N802
    """The local time of day at so many seconds since 1970."""
    return time(*localtime(ticks)[3:6])
