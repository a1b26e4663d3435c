"""Correct the times of a log's files, some of which a wrong clock may have given.

Entries have no time. So `history` and `archive` go by the times at which the files of the log were written. But a
machine may have started in 1970, or its clock was set back. The order of the files is certain, so `plausible` trusts
the longest series of times that agrees with that order, and corrects the remaining times:

    the times of five segments    10:00  10:10  1970   10:20  10:30
    corrected                     10:00  10:10  10:20  10:20  10:30
"""

from bisect import bisect_right
from collections.abc import Sequence
from itertools import accumulate
from time import time as now

SLACK_SECONDS = 60.0
"""Seconds by which two clocks, or the times of files that were written together, may differ."""

_EARLIEST_UNIX_TIME = 1e9  # a machine without a clock begins in 1970


def plausible(times: Sequence[float]) -> list[float]:
    """Correct a series of times, given in the order in which they were taken, so that it never runs backwards.

    Most times are in order, and are trusted. A time that is too early by at most SLACK_SECONDS is raised to the time
    before it. Any other wrong time becomes the next trusted one, because its file was certainly written by then. A
    `place` is an index into `times`, and `trusted` is a sorted list of places.
    """
    present = now()
    possible = [place for place, time in enumerate(times) if _EARLIEST_UNIX_TIME <= time <= present + SLACK_SECONDS]
    trusted = _longest_order(times, possible)
    if not trusted:  # our own clock may be the wrong one
        return list(accumulate(times, max))
    corrected: list[float] = []
    for place, time in enumerate(times):
        following = bisect_right(trusted, place - 1)  # finds the first trusted place from this one on
        earliest = corrected[-1] if corrected else 0.0
        if following == len(trusted):  # no trusted time follows, so only the present limits this one
            corrected.append(min(max(time, earliest), max(present, earliest)))
            continue
        latest = times[trusted[following]]
        if time >= max(earliest - SLACK_SECONDS, _EARLIEST_UNIX_TIME):
            corrected.append(min(max(time, earliest), latest))
        else:
            corrected.append(latest)
    return corrected


def _longest_order(times: Sequence[float], places: Sequence[int]) -> list[int]:
    """The longest series of these places whose times do not run backwards.

    This is the usual search for a longest increasing subsequence, with bisection.
    """
    ends: list[int] = []  # for each length, the last place of the series that ends earliest
    before: dict[int, int] = {}  # for each place, the one before it in its series
    for place in places:
        length = bisect_right(ends, times[place], key=times.__getitem__)
        if length:
            before[place] = ends[length - 1]
        ends[length : length + 1] = [place]
    series = ends[-1:]
    while series and series[-1] in before:
        series.append(before[series[-1]])
    return series[::-1]
