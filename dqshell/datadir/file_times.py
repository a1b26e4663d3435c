"""Correct the times of a log's files, some of which a wrong clock may have given."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Sequence
from itertools import accumulate
from time import time as now

SLACK = 60.0
"""Seconds by which two clocks, or the times of files that were written together, may differ."""

_EARLIEST = 1e9  # a machine without a clock begins in 1970


def plausible(times: Sequence[float]) -> list[float]:
    """Times in the order in which they were taken, made to never run backwards.

    Most of them are in order, and are trusted. Any other becomes the next trusted one, by which it had passed.
    """
    present = now()
    trusted = _longest_order(times, [at for at, time in enumerate(times) if _EARLIEST <= time <= present + SLACK])
    if not trusted:  # our own clock may be the wrong one
        return list(accumulate(times, max))
    found: list[float] = []
    for at, time in enumerate(times):
        following = bisect_right(trusted, at - 1)
        earliest = found[-1] if found else 0.0
        latest = times[trusted[following]] if following < len(trusted) else max(present, earliest)
        is_near = earliest - SLACK <= time and time >= _EARLIEST
        found.append(min(max(time, earliest), latest) if is_near or following == len(trusted) else latest)
    return found


def _longest_order(times: Sequence[float], places: Sequence[int]) -> list[int]:
    """The greatest number of these places whose times do not run backwards."""
    ends: list[int] = []  # for each length, the last place of the run that ends earliest
    before: dict[int, int] = {}
    for at in places:
        length = bisect_right(ends, times[at], key=times.__getitem__)
        if length:
            before[at] = ends[length - 1]
        ends[length : length + 1] = [at]
    found = ends[-1:]
    while found and found[-1] in before:
        found.append(before[found[-1]])
    return found[::-1]
