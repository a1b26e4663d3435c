"""Define the facts from which an error about many nodes gets a short form for a person.

The full error has each node's answer, and the fingerprints of the certificates. A program gets all of that, but a
person would overlook the remedy in it. So output/error_text.py uses these facts to list the nodes with equal answers
together, or to replace all answers by one sentence:

    error: all 3 nodes reject our certificate, CN=wrong from wrong.crt

An error has them as `Error.mismatch` and `NoLeader.answers`, which are not part of the library's interface.
"""

from typing import NamedTuple

from ..wording import plural


class NodeAnswer(NamedTuple):
    """What a node has `said` about the leader, or why it was not heard. `role` is None if it is not known."""

    address: str
    said: str
    role: str | None = None
    milliseconds: float | None = None

    def __str__(self) -> str:
        took = "" if self.milliseconds is None else f" ({self.milliseconds:.0f} ms)"
        return f"{self.address}: {self.said}{took}"


class Mismatch(NamedTuple):
    """In short, why our certificate or transport does not fit that of a node. An error's `advice` has the details.

    verbs     what one node does, and what several do: "rejects", "reject"
    rest      what follows the verb: "our certificate, CN=wrong from wrong.crt"
    advice    what to do about it, without fingerprints
    is_guess  a node that is just crashing does the same
    nodes     the addresses of all that do it, once these are known
    """

    verbs: tuple[str, str]
    rest: str
    advice: str
    is_guess: bool = False
    nodes: tuple[str, ...] = ()

    def among(self, asked: int) -> str:
        """The sentence, if so many nodes were asked: "all 3 nodes reject our certificate, ..."."""
        count = len(self.nodes)
        if count == 1:
            subject = self.nodes[0]
        elif count < asked:
            subject = f"{count} of {asked} nodes"
        else:
            subject = "both nodes" if count == 2 else f"all {count} nodes"
        return f"{subject} {plural(count, *self.verbs)} {self.rest}"
