"""Define the options of a rolling restart."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass


@dataclass(frozen=True)
class RollingOptions:
    """The options of one run.

    command       the shell command that restarts a node (--exec); "" if a person does it
    ready         the shell command that succeeds once a node may be relied on again (--ready); "" for none
    variables     the environment of both commands
    has_terminal  the command that restarts a node may ask the user
    may_ask       a person answers `confirm`
    words         the command-line options that must be given again to continue this run after an interruption
    checks        make quorum checks
    wait          seconds for a node to restart, and as many for each later step of its return
    stable        seconds for which it must then stay up
    skips_absent  leave out nodes that are down or drained at the start, instead of refusing
    start_over    ignore which nodes an earlier run has restarted
    is_dry_run    only the schedule is wanted
    narrate       tells how far the run has come
    instruct      tells a person to do something
    confirm       asks a person whether to go on, and raises Refused if not; with --yes, it does nothing
    """

    command: str
    ready: str
    variables: Mapping[str, str]
    has_terminal: bool
    may_ask: bool
    words: Sequence[str]
    checks: bool
    wait: float
    stable: float
    skips_absent: bool
    start_over: bool
    is_dry_run: bool
    narrate: Callable[[str], None]
    instruct: Callable[[str], None]
    confirm: Callable[[str], None]
