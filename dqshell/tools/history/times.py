"""Read a time as people type it, or copy it from a log. The options --since, --until and --at use this.

A time without a zone is local. One without a date, or without a year, is the last one that has passed. The result is a
span, because "2026-12-24" means a whole day, and "02:13" a minute.

    typed on 25 December at 01:00    the span
    02:13                            24 December, 02:13:00 to 02:13:59.999
    2026-12-24                       that day, 00:00:00 to 23:59:59.999
    2 hours ago                      24 December, exactly 23:00:00

dateutil parses dates and times of day. It would guess if a text can mean two moments, so such texts are refused here.
"""

import re
import time
from datetime import datetime, timedelta

from dateutil import parser

from ...errors import InterfaceError

_SECONDS = {"s": 1, "m": 60, "h": 3600, "d": 86400, "w": 604800}

_AGO = re.compile(r"-?\s*(\d+)\s*(s|secs?|seconds?|m|mins?|minutes?|h|hrs?|hours?|d|days?|w|weeks?)(\s+ago)?")
_MINUTES_OR_MONTHS = re.compile(r"-?\s*(\d+)\s*M(\s+ago)?")
_BEGINS_WITH_YEAR = re.compile(r"\d{4}[-/.]\d\d?[-/.]|(?<![.,\d])\d{8}")
# The name of a zone beside its offset. dateutil would read UTC+2 as -02:00, and refuses Go's "+0100 CET".
_NAME_BESIDE_OFFSET = re.compile(r"(UTC|GMT)(?=[+-])|(?<= [+-]\d{4}) [A-Z]{3,5}$")
_DAY_WORD = re.compile(r"\b(TODAY|YESTERDAY)\b,?")
_DAYS_BACK = {"TODAY": 0, "YESTERDAY": 1}
_COLON_AFTER_DATE = re.compile(r"(?<=/[A-Z]{3}/\d{4}):")  # in a web server's log: 24/Dec/2026:02:13:05
_TIME_OF_DAY = re.compile(r"(?<![-+:\d])\d\d?(?::\d\d| ?[AP]M)")

# dateutil takes whatever a text leaves out from a default. These two differ in each field, and in their weekdays.
_DEFAULT = datetime(2000, 1, 1, 0, 0, 0)
_OTHER_DEFAULT = datetime(2004, 12, 20, 23, 59, 59)


class _Words(parser.parserinfo):
    """dateutil's vocabulary without hours, minutes and seconds. With them, it would read 1h30m as half past one."""

    HMS = []  # noqa: RUF012


def is_now(text: str) -> bool:
    """Whether this means the last entry, whatever the clocks say."""
    return text.strip().lower() == "now"


def beginning_of(text: str) -> float:
    """Return the beginning of the time that a text means, in seconds since 1970. Raises InterfaceError."""
    return _span(text, time.time())[0]


def end_of_period(since: str | None, until: str) -> float:
    """Return the time that `until` means. From 02:10 to 02:20 is today, even if it is only 02:15."""
    end = _span(until, time.time())[1]
    if since is None or since.isdecimal():
        return end
    begin = beginning_of(since)
    if end < begin and ":" in until:  # a time of day that is still to come was read as yesterday's
        return _span(until, begin + _SECONDS["d"])[1]
    return end


def _span(text: str, now: float) -> tuple[float, float]:
    """Do what `read_time` does, but raise InterfaceError."""
    try:
        return read_time(text, now)
    except (ValueError, OverflowError) as error:
        raise InterfaceError(str(error)) from None


def read_time(text: str, now: float) -> tuple[float, float]:
    """Return the beginning and the end of the time that `text` means, in seconds since 1970. Raises ValueError."""
    text = text.strip().lstrip("~<")  # `history` puts these signs before an estimate and a bound
    if match := _MINUTES_OR_MONTHS.fullmatch(text):
        raise ValueError(f"{text!r} may mean minutes or months; write {match[1]}m, or {int(match[1]) * 30}d")
    if re.fullmatch(r"@\d+(\.\d+)?", text):
        return float(text[1:]), float(text[1:])
    if match := _AGO.fullmatch(text.lower()):
        then = now - int(match[1]) * _SECONDS[match[2][0]]
        return then, then
    if is_now(text):
        return now, now

    moment, given = _moment(text, now)
    begin = moment.timestamp()
    if "hour" not in given:  # a day on which daylight saving time begins or ends does not have 24 hours
        return begin, (moment + timedelta(days=1)).timestamp() - 0.001
    if begin != moment.replace(fold=1).timestamp():
        offsets = " or ".join(f"{moment.replace(fold=fold).astimezone():%z}" for fold in (0, 1))
        raise ValueError(f"{text!r} may mean two moments, because the clocks were changed; add the offset {offsets}")
    if re.search(r":\d\d[.,]\d", text):  # a fraction of a second
        return begin, begin
    return begin, begin + (0.999 if "second" in given else 59.999)


def _moment(text: str, now: float) -> tuple[datetime, set[str]]:
    """The moment at which a date or a time of day begins, and the names of the fields that the text gives."""
    words = text.upper().replace(".M.", "M")  # dateutil knows zones only in capitals, but would take A.M. for one
    words = _NAME_BESIDE_OFFSET.sub("", words)
    words = _COLON_AFTER_DATE.sub(" ", words)
    day_word = _DAY_WORD.search(words)
    days_back = _DAYS_BACK[day_word[1]] if day_word else None
    moment, given = _parse(_DAY_WORD.sub("", words, count=1).strip(), text)
    today = datetime.fromtimestamp(now, moment.tzinfo).date()
    date_fields = given & {"year", "month", "day"}
    if days_back is not None and not date_fields:
        day = today - timedelta(days=days_back)
    elif days_back is not None or not given or date_fields not in (set(), {"month", "day"}, {"year", "month", "day"}):
        raise _no_time(text)
    elif "year" in given:
        day = moment.date()
    elif "month" in given:
        is_to_come = (moment.month, moment.day) > (today.month, today.day)
        day = moment.date().replace(year=today.year - 1 if is_to_come else today.year)
    elif "weekday" in given:
        day = today - timedelta(days=(today.weekday() - moment.weekday()) % 7)
    else:
        is_to_come = datetime.combine(today, moment.timetz()).timestamp() > now
        day = today - timedelta(days=1) if is_to_come else today
    return datetime.combine(day, moment.timetz()), given


def _parse(words: str, text: str) -> tuple[datetime, set[str]]:
    """Parse the `words` of the user's `text`. Returns as `_moment`, but with _DEFAULT in the fields that they lack."""
    if not words:
        return _DEFAULT, set()
    if len(_TIME_OF_DAY.findall(words)) > 1:  # dateutil would take the last one
        raise _no_time(text)
    parse = parser.parser(_Words()).parse
    try:
        moment, other = (parse(words, default, tzinfos=_offset) for default in (_DEFAULT, _OTHER_DEFAULT))
        readings = {moment, parse(words, _DEFAULT, tzinfos=_offset, yearfirst=True)}
        if not _BEGINS_WITH_YEAR.search(words):
            readings.add(parse(words, _DEFAULT, tzinfos=_offset, dayfirst=True))
    except parser.ParserError, ArithmeticError:
        raise _no_time(text) from None
    if len(readings) > 1:
        days = " or ".join(f"{reading.day} {reading:%B}" for reading in sorted(readings))
        raise ValueError(f"{text!r} may mean {days}; write the date as YYYY-MM-DD")
    fields = "year", "month", "day", "hour", "minute", "second"
    given = {field for field in fields if getattr(moment, field) == getattr(other, field)}
    if "hour" in given and "minute" not in given:  # dateutil reads 02-13-05 as two o'clock with an offset
        raise _no_time(text)
    if moment.weekday() == other.weekday():
        given.add("weekday")
    return moment, given


def _offset(name: str | None, offset: int | None) -> int | None:
    """The seconds by which the zone in a text is ahead of UTC, or None if it has no zone. Raises ValueError.

    Several zones share abbreviations such as CST and IST, so only those of this machine's zone are accepted.
    """
    if name in (None, "UTC", "GMT"):
        return offset
    if name not in time.tzname or offset is not None:
        raise ValueError(f"{name!r} is not this machine's time zone; write the zone's offset instead, like +02:00")
    return -time.timezone if name == time.tzname[0] else -time.altzone


def _no_time(text: str) -> ValueError:
    return ValueError(f"{text!r} is not a time; write it like 02:13, '2026-12-24 02:13' or '2 hours ago'")
