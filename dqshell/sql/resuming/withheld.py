"""Record the statements at which a script must not be resumed, for reasons that only the failed run has seen.

The text of a script does not show that a run has gone on after an error, or how far it has written a file. Suppose that
statement 7 finds no leader, but the script goes on because of `.bail off`, and the later statements are applied. Then
`--resume-from 7` would apply those twice.

So the failed run withholds that number: it does not offer it, and stores the reason in a file in dqshell's state
directory. commands/sql/resuming.py refuses a later run that is given the number anyway.
"""

import hashlib
import os
from contextlib import suppress

from ...errors import Error
from ...errors.classes import Cancelled
from ...system import directories, state_file
from ...system.interrupts import note


class WithheldRecord:
    """The record of one script. `identity` tells it from other scripts, and from the same one on other databases."""

    def __init__(self, identity: object) -> None:
        name = hashlib.sha256(repr(identity).encode(errors="surrogateescape")).hexdigest()[:16]
        self.path = os.path.join(directories.state(), "scripts", f"{name}.json")

    def reason(self, first: int) -> str:
        """Why the last run cannot be resumed at this number; "" if nothing is known against it."""
        try:
            return state_file.load(self.path, lambda reasons: str(reasons.get(str(first), "")))
        except OSError, state_file.DamagedState:
            return ""

    def replace(self, reasons: dict[int, str]) -> None:
        """Store these reasons in place of earlier ones. A failure is ignored, as the numbers were never offered."""
        if not reasons:
            directories.remove(self.path)
            return
        try:
            with suppress(Error):
                state_file.save(self.path, reasons, private=True)
        except Cancelled:
            note()
