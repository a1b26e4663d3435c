"""Note on a node that it is drained, by whom, and since when.

To drain a node is to prepare the cluster for its absence, as before a reboot. An operator on another machine must be
able to see that, or they might take a second voter down. So `nodes` shows "drained by alice 12 minutes ago".

The only thing that a client can store on a node is its weight, and the node forgets it when it restarts. So a drain
marker in the weight is seen from every machine, and a node that still has it has not restarted. Applications prefer
nodes with a low weight as voters, so they promote others.

A marker is a number in DETAILED_DRAIN_MARKERS, with three parts:

    minute  when it was set, counted modulo about a year
    user    the first letters of the user's name
    run     0 for `drain`; for a rolling restart, a random number that tells it from another one of the same minute
"""

import os
from contextlib import suppress
from dataclasses import dataclass
from string import ascii_lowercase
from time import time
lazy import pwd

from ...driver import Connection
from ...driver.quirks.restart_marker import DETAILED_DRAIN_MARKERS, DRAINED_WEIGHT, split_weight
from ...wording import ago

_TRUNCATION_MARK = "*"  # stands for the part of a name that does not fit
_LETTERS = f" {ascii_lowercase}{_TRUNCATION_MARK}"
_NAME_LETTERS = 5
_POSSIBLE_NAMES = len(_LETTERS) ** _NAME_LETTERS
_POSSIBLE_RUN_NUMBERS = 64
_WRAP_AROUND_MINUTES = 1 << 19
_MAX_CLOCK_SKEW_MINUTES = 24 * 60  # minutes by which the clock of another machine may be ahead


@dataclass(frozen=True)
class DrainMarker:
    """The marker of a drained node, as its `weight`. Older versions set DRAINED_WEIGHT, without details."""

    weight: int

    @classmethod
    def new(cls, is_rolling: bool = False) -> DrainMarker:
        """A marker of this user and this minute."""
        run = 0
        if is_rolling:
            run = 1 + int.from_bytes(os.urandom(2), "big") % (_POSSIBLE_RUN_NUMBERS - 1)
        details = (_this_minute() * _POSSIBLE_NAMES + _encode(this_user())) * _POSSIBLE_RUN_NUMBERS + run
        return cls(DETAILED_DRAIN_MARKERS.start + details)

    @property
    def has_details(self) -> bool:
        return self.weight in DETAILED_DRAIN_MARKERS

    @property
    def is_rolling(self) -> bool:
        """Whether a rolling restart has set it."""
        return self.has_details and self._details % _POSSIBLE_RUN_NUMBERS != 0

    @property
    def user(self) -> str:
        """Who set it, as `this_user` shortens names; "" if that is unknown."""
        if not self.has_details:
            return ""
        return _decode(self._details // _POSSIBLE_RUN_NUMBERS % _POSSIBLE_NAMES)

    @property
    def _details(self) -> int:
        return self.weight - DETAILED_DRAIN_MARKERS.start

    def __str__(self) -> str:
        """Such as "drained by alice 12 minutes ago"."""
        if not self.has_details:
            return "drained"
        who = self.user
        if self.is_rolling:
            who = f"a rolling restart of {who}"
        minute = self._details // _POSSIBLE_RUN_NUMBERS // _POSSIBLE_NAMES
        # The minutes wrap around. The offset keeps a marker from a clock that is ahead from seeming a year old.
        age = (_this_minute() - minute + _MAX_CLOCK_SKEW_MINUTES) % _WRAP_AROUND_MINUTES - _MAX_CLOCK_SKEW_MINUTES
        return f"drained by {who} {ago(age * 60)}"


def read_marker(connection: Connection) -> DrainMarker | None:
    """The node's drain marker, if it has one. Raises DatabaseError."""
    return marker_in(connection.describe().weight)


def marker_in(weight: int) -> DrainMarker | None:
    """The drain marker in a weight as the node reports it, if there is one.

    A weight can also hold a restart marker, which says that the node must be restarted. `split_weight` takes that off,
    and returns DRAINED_WEIGHT for every drain marker. That constant also serves as the mask for a drain marker's bits.
    """
    shown, _ = split_weight(weight)
    if shown != DRAINED_WEIGHT:
        return None
    return DrainMarker(weight & DRAINED_WEIGHT)  # the higher bits are the restart marker


def this_user() -> str:
    """The name of the person who runs dqshell, as far as it fits into a marker: "alice", "robe*"."""
    name = os.environ.get("SUDO_USER") or os.environ.get("USER") or ""
    if not name:
        with suppress(KeyError):  # a container may run as a user without a name
            name = pwd.getpwuid(os.getuid()).pw_name
    name = name.lower()
    # Take the letters a to z with which the name begins: "bob" for "bob2".
    letters = name.removesuffix(name.lstrip(ascii_lowercase))
    if name and letters == name and len(name) <= _NAME_LETTERS:
        return name
    return letters[: _NAME_LETTERS - 1] + _TRUNCATION_MARK


def _this_minute() -> int:
    return int(time() // 60) % _WRAP_AROUND_MINUTES


def _encode(name: str) -> int:
    number = 0
    for letter in reversed(name):
        number = number * len(_LETTERS) + _LETTERS.index(letter)
    return number


def _decode(number: int) -> str:
    name = ""
    while number:
        number, index = divmod(number, len(_LETTERS))
        name += _LETTERS[index]
    return name
