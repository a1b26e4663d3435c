"""Read a time as people type it, or copy it from a log.

A time without a zone is local. One without a date is the last one that has passed. The result is a span, because
"2026-12-24" means a whole day, and "02:13" a minute.
"""

from __future__ import annotations

import re
import time
from contextlib import suppress
from datetime import date, datetime, timedelta, timezone, tzinfo

_MONTHS = "jan feb mar apr may jun jul aug sep oct nov dec".split()
_DAYS = "mon tue wed thu fri sat sun".split()
SECONDS = {"s": 1, "m": 60, "h": 3600, "d": 86400, "w": 604800}

MINUTES_OR_MONTHS = re.compile(r"-?\s*(\d+)\s*M(\s+ago)?")
_AGO = re.compile(r"-?\s*(\d+)\s*(s|secs?|seconds?|m|mins?|minutes?|h|hrs?|hours?|d|days?|w|weeks?)(\s+ago)?")
_CLOCK = re.compile(r"(?<!\d)(\d{1,2}):(\d\d)(?::(\d\d)(?:[.,](\d+))?)?(?:\s*([ap])\.?m\b\.?)?")
_OFFSET = re.compile(r"(?:utc|gmt)?([+-])(\d\d?):?(\d\d)?(?: [a-z]{3,5})?$")
_LATE_YEAR = re.compile(r"(:\d\d(?: [ap]m)?) ([a-z]{3,5}|[+-]\d+) (\d{4})$")  # as `date` prints it
_ZONE = re.compile(r"(?<![a-z])(z|utc|gmt|[a-z]+/[a-z_/]+|[a-z]{3,5})$")
_DATES = (
    re.compile(r"(?P<y>\d{4})[-/.](?P<m>\d{1,2})[-/.](?P<d>\d{1,2})"),
    re.compile(r"(?P<d>\d{1,2})\.(?P<m>\d{1,2})\.(?P<y>\d{4})?"),
    re.compile(r"(?P<d>\d{1,2})[-/ .]*(?P<n>[a-z]{3,9})[-/ .,]*(?P<y>\d{4})?"),
    re.compile(r"(?P<n>[a-z]{3,9})\.? +(?P<d>\d{1,2})(?:st|nd|rd|th)?(?:[ ,]+(?P<y>\d{4}))?"),
)
_SLASHED = re.compile(r"(\d{1,2})/(\d{1,2})/(\d{4})")


def read_time(text: str, now: float) -> tuple[float, float]:
    """The beginning and the end of the time that `text` means, in seconds since 1970. Raises ValueError."""
    words = _LATE_YEAR.sub(r"\1 \3 \2", " ".join(text.lstrip("~").lower().split()))
    if re.fullmatch(r"@\d+(\.\d+)?", words):
        return float(words[1:]), float(words[1:])
    if found := MINUTES_OR_MONTHS.fullmatch(text.strip()):
        raise ValueError(f"{text!r} may mean minutes or months; write {found[1]}m, or {int(found[1]) * 30}d")
    if found := _AGO.fullmatch(words):
        then = now - int(found[1]) * SECONDS[found[2][0]]
        return then, then
    if words == "now":
        return now, now
    zone, words = _take_zone(words)
    clock = _CLOCK.search(words)
    rest = words
    if clock:
        rest = re.sub(r"(?<=\d)[t:]$", "", words[: clock.start()].strip(" ,")) + " " + words[clock.end() :]
        rest = rest.strip(" ,")
    today = datetime.fromtimestamp(now, zone).date()
    if not rest and not clock:
        raise ValueError(f"{text!r} is not a time; write it like 02:13, '2026-12-24 02:13' or '2 hours ago'")
    day = _read_date(rest, today) if rest else None
    begin, length = _at(day or today, clock, zone)
    if day is None and begin > now:
        begin = _at(today - timedelta(1), clock, zone)[0]
    return begin, begin + length


def _take_zone(words: str) -> tuple[tzinfo | None, str]:
    """The zone at the end of the text, and the rest of it."""
    if (found := _OFFSET.search(words)) and ":" in words[: found.start()]:
        offset = timedelta(hours=int(found[2]), minutes=int(found[3] or 0))
        return timezone(-offset if found[1] == "-" else offset), words[: found.start()].strip()
    found = _ZONE.search(words) if ":" in words else None
    if not found or found[1][:3] in (*_MONTHS, *_DAYS) or found[1] in ("today", "yesterday", "am", "pm"):
        return None, words
    rest = words[: found.start()].strip()
    if found[1] in ("z", "utc", "gmt"):
        return timezone.utc, rest
    from zoneinfo import ZoneInfo

    name = found[1]
    for one in (name.upper(), "/".join("_".join(map(str.capitalize, part.split("_"))) for part in name.split("/"))):
        with suppress(Exception):  # there are several for names that do not exist
            return ZoneInfo(one), rest
    if name.upper() in time.tzname:
        return timezone(-timedelta(seconds=time.timezone if name.upper() == time.tzname[0] else time.altzone)), rest
    raise ValueError(f"unknown time zone {name!r}; write it like +02:00 or Europe/Berlin")


def _read_date(words: str, today: date) -> date:
    """The day. Raises ValueError."""
    if words in ("today", "yesterday"):
        return today - timedelta(words == "yesterday")
    first, _, rest = words.partition(" ")
    if first.rstrip(",.")[:3] in _DAYS and first[:1].isalpha() and first.rstrip(",.").endswith((*_DAYS, "day")):
        if not rest:
            return today - timedelta((today.weekday() - _DAYS.index(first[:3])) % 7)
        words = rest
    if found := _SLASHED.fullmatch(words):
        one, other, year = map(int, found.groups())
        if one <= 12 and other <= 12 and one != other:
            raise ValueError(
                f"{words!r} may be two days; write {year}-{one:02}-{other:02} or {year}-{other:02}-{one:02}"
            )
        return date(year, *((other, one) if one > 12 else (one, other)))
    for pattern in _DATES:
        if found := pattern.fullmatch(words):
            parts = found.groupdict()
            name = str(parts.get("n") or "")[:3]
            if name and name not in _MONTHS:
                continue
            month = _MONTHS.index(name) + 1 if name else int(parts["m"])
            if parts["y"]:
                return date(int(parts["y"]), month, int(parts["d"]))
            day = date(today.year, month, int(parts["d"]))
            return day if day <= today else date(today.year - 1, month, int(parts["d"]))
    raise ValueError(f"{words!r} is not a day; write it like 2026-12-24")


def _at(day: date, clock: re.Match[str] | None, zone: tzinfo | None) -> tuple[float, float]:
    """The beginning of this time, and its length in seconds. Raises ValueError."""
    if clock is None:
        begin, end = (datetime(one.year, one.month, one.day, tzinfo=zone) for one in (day, day + timedelta(1)))
        return begin.timestamp(), end.timestamp() - begin.timestamp() - 0.001
    hour, minute, second = int(clock[1]), int(clock[2]), int(clock[3] or 0)
    if clock[5]:
        hour = hour % 12 + 12 * (clock[5] == "p")
    begin = datetime(day.year, day.month, day.day, hour, minute, second, tzinfo=zone)
    if clock[4]:
        return begin.timestamp() + float(f"0.{clock[4]}"), 0.0
    return begin.timestamp(), 0.999 if clock[3] else 59.999
