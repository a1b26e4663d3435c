"""Times as people type them, and as they copy them from logs."""

import re
import time
from collections.abc import Iterator
from datetime import UTC, datetime

import pytest

from dqshell.tools.history.times import read_time

NOW = datetime(2026, 12, 24, 11, 50, tzinfo=UTC).timestamp()


@pytest.fixture(autouse=True)
def _in_berlin() -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("TZ", "CET-1")
        time.tzset()
        yield
    time.tzset()


@pytest.mark.parametrize(
    ("typed", "meant"),
    [
        ("2026-12-24 02:13", "2026-12-24 01:13:00"),
        ("24/Dec/2026:02:13:05 +0000", "2026-12-24 02:13:05"),
        ("2026-12-24T02:13:05Z", "2026-12-24 02:13:05"),
        ("2026-12-24T02:13:05.25+01:00", "2026-12-24 01:13:05"),
        ("2026-12-24 02:13:05 -0500", "2026-12-24 07:13:05"),
        ("2026-12-24 02:13 UTC", "2026-12-24 02:13:00"),
        ("2026-03-04 02:13", "2026-03-04 01:13:00"),
        ("20260304T021305Z", "2026-03-04 02:13:05"),
        ("Wed 2026-03-04 02:13:05 CET", "2026-03-04 01:13:05"),
        ("4 march 2026 2:00pm", "2026-03-04 13:00:00"),
        ("02:13", "2026-12-24 01:13:00"),
        ("23:59", "2026-12-23 22:59:00"),
        ("2:13 pm", "2026-12-23 13:13:00"),
        ("12:05 a.m.", "2026-12-23 23:05:00"),
        ("yesterday 02:13", "2026-12-23 01:13:00"),
        ("today", "2026-12-23 23:00:00"),
        ("2026-12-24", "2026-12-23 23:00:00"),
        ("24.12.2026 02:13", "2026-12-24 01:13:00"),
        ("24/12/2026 02:13", "2026-12-24 01:13:00"),
        ("12/24/2026 02:13", "2026-12-24 01:13:00"),
        ("Dec 24 02:13:05", "2026-12-24 01:13:05"),
        ("Dec 31 02:13:05", "2025-12-31 01:13:05"),
        ("24 Oct 02:13", "2026-10-24 01:13:00"),
        ("Thu, 24 Dec 2026 02:13:05 +0100", "2026-12-24 01:13:05"),
        ("Thu Dec 24 02:13:05 2026", "2026-12-24 01:13:05"),
        ("Thu Dec 24 02:13:05 UTC 2026", "2026-12-24 02:13:05"),
        ("Thu Dec 24 02:13:05 AM +04 2026", "2026-12-23 22:13:05"),
        ("2026-12-24 02:13:05.123456789 +0530 IST", "2026-12-23 20:43:05"),
        ("2026-12-24 02:13 UTC+2", "2026-12-24 00:13:00"),
        ("~2026-12-24 02:13:05", "2026-12-24 01:13:05"),
        ("tuesday 02:13", "2026-12-22 01:13:00"),
        ("2 hours ago", "2026-12-24 09:50:00"),
        ("-90min", "2026-12-24 10:20:00"),
        ("now", "2026-12-24 11:50:00"),
        ("@1798077185", "2026-12-24 01:53:05"),
    ],
)
def test_times_are_understood(typed: str, meant: str) -> None:
    found = datetime.fromtimestamp(int(read_time(typed, NOW)[0]), UTC)
    assert f"{found:%Y-%m-%d %H:%M:%S}" == meant


@pytest.mark.parametrize(
    "typed",
    [
        "",
        "soon",
        "02:13 11pm",
        "2026-12-24 02:13 02:20",
        "25:00",
        "2026-13-01",
        "02:13 Mars/Base",
        "12",
        "Dec 2026",
        "next week",
        "1h30m",
        "today 2026-12-24",
        "2026-12-24 02-13-05",
    ],
)
def test_what_is_no_time_is_refused(typed: str) -> None:
    with pytest.raises(ValueError, match="is not a time"):
        read_time(typed, NOW)


@pytest.mark.parametrize(
    ("typed", "way_on"),
    [
        ("03/04/2026", "4 March or 3 April; write the date as YYYY-MM-DD"),
        ("03.04.2026 02:13:05.123456789", "4 March or 3 April"),
        ("3/4", "4 March or 3 April"),
        ("24/12/26", "YYYY-MM-DD"),
        ("02:13 IST", "offset"),
        ("02:13 CET+1", "offset"),
        ("1M", "1m, or 30d"),
    ],
)
def test_a_time_with_two_meanings_is_refused(typed: str, way_on: str) -> None:
    with pytest.raises(ValueError, match=way_on):
        read_time(typed, NOW)


@pytest.mark.parametrize("typed", ["2026-10-25 02:30", "2026-03-29 02:30"], ids=["repeated", "skipped"])
def test_an_hour_in_which_the_clocks_change_needs_its_offset(typed: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3")
    time.tzset()
    with pytest.raises(ValueError, match="two moments") as refusal:
        read_time(typed, NOW)
    offered = {read_time(f"{typed} {offset}", NOW) for offset in re.findall(r"\+\d{4}", str(refusal.value))}
    assert offered == {read_time(f"{typed} {zone}", NOW) for zone in ("CET", "CEST")}


@pytest.mark.parametrize("typed", ["23:13 yesterday", "Yesterday, 23:13"])
def test_the_day_may_stand_before_or_after_the_time(typed: str) -> None:
    assert read_time(typed, NOW) == read_time("yesterday 23:13", NOW)


def test_a_minute_and_a_day_are_as_long_as_people_mean() -> None:
    for typed, seconds in ("02:13", 60), ("2026-12-24", 86400), ("02:13:05", 1), ("02:13:05.0", 0):
        begin, end = read_time(typed, NOW)
        assert round(end - begin) == seconds


def test_the_local_zone_may_be_named_as_logs_do(monkeypatch: pytest.MonkeyPatch) -> None:
    with monkeypatch.context() as patch:
        patch.setenv("TZ", "PST8PDT,M3.2.0,M11.1.0")
        time.tzset()
        for name, utc in ("PDT", "08:30"), ("PST", "09:30"):  # this hour is there twice
            assert read_time(f"2026-11-01 01:30 {name}", NOW) == read_time(f"2026-11-01 {utc} UTC", NOW)
