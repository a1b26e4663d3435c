"""Read a time as people type it, or copy it from a log.

A time without a zone is local. One without a date is the last one that has passed. The result is a span, because
"2026-12-24" means a whole day, and "02:13" a minute. The options --since, --until and --at use this.

    typed on 25 December at 01:00    the span
    02:13                            24 December, 02:13:00 to 02:13:59.999
    2026-12-24                       that day, 00:00:00 to 23:59:59.999
    2 hours ago                      24 December, exactly 23:00:00
"""

from __future__ import annotations

import re
import time
from contextlib import suppress
from datetime import date, datetime, timedelta, timezone, tzinfo
from zoneinfo import ZoneInfo

_MONTHS = "jan feb mar apr may jun jul aug sep oct nov dec".split()
_DAYS = "mon tue wed thu fri sat sun".split()
SECONDS = {"s": 1, "m": 60, "h": 3600, "d": 86400, "w": 604800}

MINUTES_OR_MONTHS = re.compile(r"-?\s*(\d+)\s*M(\s+ago)?")
_AGO = re.compile(r"-?\s*(\d+)\s*(s|secs?|seconds?|m|mins?|minutes?|h|hrs?|hours?|d|days?|w|weeks?)(\s+ago)?")
_CLOCK = re.compile(r"(?<!\d)(\d{1,2}):(\d\d)(?::(\d\d)(?:[.,](\d+))?)?(?:\s*([ap])\.?m\b\.?)?")
_OFFSET = re.compile(r"(?:utc|gmt)?([+-])(\d\d?):?(\d\d)?(?: [a-z]{3,5})?$")
_LATE_YEAR = re.compile(r"(:\d\d(?: [ap]m)?) ([a-z]{3,5}|[+-]\d+) (\d{4})$")  # as `date` prints it
_ZONE = re.compile(r"(?<![a-z])(z|utc|gmt|[a-z]+/[a-z_/]+|[a-z]{3,5})$")
# The groups are the year, the month as a number or by its name, and the day.
_DATES = (
    re.compile(r"(?P<y>\d{4})[-/.](?P<m>\d{1,2})[-/.](?P<d>\d{1,2})"),
    re.compile(r"(?P<d>\d{1,2})\.(?P<m>\d{1,2})\.(?P<y>\d{4})?"),
    re.compile(r"(?P<d>\d{1,2})[-/ .]*(?P<n>[a-z]{3,9})[-/ .,]*(?P<y>\d{4})?"),
    re.compile(r"(?P<n>[a-z]{3,9})\.? +(?P<d>\d{1,2})(?:st|nd|rd|th)?(?:[ ,]+(?P<y>\d{4}))?"),
)
_SLASHED = re.compile(r"(\d{1,2})/(\d{1,2})/(\d{4})")


def read_time(text: str, now: float) -> tuple[float, float]:
    """Return the beginning and the end of the time that `text` means, in seconds since 1970. Raises ValueError."""
    # `date` prints the zone before the year. Swap them, because `_take_zone` expects the zone at the end.
    words = _LATE_YEAR.sub(r"\1 \3 \2", " ".join(text.lstrip("~").lower().split()))
    if re.fullmatch(r"@\d+(\.\d+)?", words):
        return float(words[1:]), float(words[1:])
    if match := MINUTES_OR_MONTHS.fullmatch(text.strip()):
        raise ValueError(f"{text!r} may mean minutes or months; write {match[1]}m, or {int(match[1]) * 30}d")
    if match := _AGO.fullmatch(words):
        then = now - int(match[1]) * SECONDS[match[2][0]]
        return then, then
    if words == "now":
        return now, now
    zone, words = _take_zone(words)
    clock = _CLOCK.search(words)
    rest = words
    if clock:
        # The T of ISO 8601, or a colon, may join the date to the time.
        rest = re.sub(r"(?<=\d)[t:]$", "", words[: clock.start()].strip(" ,")) + " " + words[clock.end() :]
        rest = rest.strip(" ,")
    today = datetime.fromtimestamp(now, zone).date()
    if not rest and not clock:
        raise ValueError(f"{text!r} is not a time; write it like 02:13, '2026-12-24 02:13' or '2 hours ago'")
    day = _read_date(rest, today) if rest else today
    begin, length = _span_on(day, clock, zone)
    if not rest and begin > now:  # a time without a date is the last one that has passed
        begin = _span_on(today - timedelta(1), clock, zone)[0]
    return begin, begin + length


def _take_zone(words: str) -> tuple[tzinfo | None, str]:
    """Split the time zone off the end of a text. Returns the zone, or None, and the rest. Raises ValueError."""
    # A zone follows a time of day. Otherwise, the end of 2026-12-24 would be an offset.
    if (match := _OFFSET.search(words)) and ":" in words[: match.start()]:
        offset = timedelta(hours=int(match[2]), minutes=int(match[3] or 0))
        if match[1] == "-":
            offset = -offset
        return timezone(offset), words[: match.start()].strip()
    match = _ZONE.search(words)
    if ":" not in words or not match or _is_word_of_a_time(match[1]):
        return None, words
    rest = words[: match.start()].strip()
    if match[1] in ("z", "utc", "gmt"):
        return timezone.utc, rest
    name = match[1]
    # The text is in lower case by now, but zones are called CET or America/New_York.
    capitalized = "/".join("_".join(map(str.capitalize, part.split("_"))) for part in name.split("/"))
    for spelling in (name.upper(), capitalized):
        with suppress(Exception):  # ZoneInfo raises several kinds of exception for a name that does not exist
            return ZoneInfo(spelling), rest
    if name.upper() in time.tzname:  # the local zone's abbreviation, such as CEST
        seconds_west = time.timezone if name.upper() == time.tzname[0] else time.altzone
        return timezone(-timedelta(seconds=seconds_west)), rest
    raise ValueError(f"unknown time zone {name!r}; write it like +02:00 or Europe/Berlin")


def _is_word_of_a_time(word: str) -> bool:
    """Whether a word that looks like a zone's abbreviation is a part of the date or the time instead."""
    return word[:3] in (*_MONTHS, *_DAYS) or word in ("today", "yesterday", "am", "pm")


def _read_date(words: str, today: date) -> date:
    """Return the day that these words mean. Raises ValueError."""
    if words == "today":
        return today
    if words == "yesterday":
        return today - timedelta(1)
    first, _, rest = words.partition(" ")
    if _is_weekday(first.rstrip(",.")):
        if not rest:
            return today - timedelta((today.weekday() - _DAYS.index(first[:3])) % 7)
        words = rest  # beside a date, the weekday says nothing more
    if match := _SLASHED.fullmatch(words):
        return _slashed_date(match)
    for pattern in _DATES:
        match = pattern.fullmatch(words)
        if match and (day := _matched_date(match.groupdict(), today)):
            return day
    raise ValueError(f"{words!r} is not a date; write it like 2026-12-24")


def _is_weekday(word: str) -> bool:
    """Whether this is a word like "mon" or "monday"."""
    return word[:3] in _DAYS and word.endswith((*_DAYS, "day"))


def _slashed_date(match: re.Match[str]) -> date:
    """The day in 24/12/2026 or 12/24/2026. Raises ValueError if it can be read in both orders."""
    first, second, year = map(int, match.groups())
    if first > 12:
        return date(year, second, first)
    if second <= 12 and first != second:
        raise ValueError(
            f"{match[0]!r} is ambiguous; write {year}-{first:02}-{second:02} or {year}-{second:02}-{first:02}"
        )
    return date(year, first, second)


def _matched_date(parts: dict[str, str], today: date) -> date | None:
    """The day in the groups of one of _DATES; None if the word in it is not a month. Raises ValueError."""
    if "n" not in parts:
        month = int(parts["m"])
    elif parts["n"][:3] in _MONTHS:
        month = _MONTHS.index(parts["n"][:3]) + 1
    else:
        return None
    if parts["y"]:
        return date(int(parts["y"]), month, int(parts["d"]))
    day = date(today.year, month, int(parts["d"]))
    if day > today:  # a date without a year is the last one that has passed
        return day.replace(year=today.year - 1)
    return day


def _span_on(day: date, clock: re.Match[str] | None, zone: tzinfo | None) -> tuple[float, float]:
    """Return when a time of day, or else the whole day, begins, and its length in seconds. Raises ValueError."""
    if clock is None:
        # A day on which daylight saving time begins or ends does not have 24 hours.
        begin = datetime(day.year, day.month, day.day, tzinfo=zone)
        end = begin + timedelta(1)
        return begin.timestamp(), end.timestamp() - begin.timestamp() - 0.001
    hour, minute, second = int(clock[1]), int(clock[2]), int(clock[3] or 0)
    fraction, half_of_day = clock[4], clock[5]
    if half_of_day:
        hour %= 12  # 12 am is midnight
    if half_of_day == "p":
        hour += 12
    begin = datetime(day.year, day.month, day.day, hour, minute, second, tzinfo=zone)
    if fraction:
        return begin.timestamp() + float(f"0.{fraction}"), 0.0
    length = 0.999 if clock[3] else 59.999  # a second or a minute
    return begin.timestamp(), length
