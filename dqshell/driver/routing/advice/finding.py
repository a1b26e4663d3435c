"""Describe one thing that is wrong with a node or a cluster. next_steps.py chooses what to do about it."""

from dataclasses import dataclass
from enum import IntEnum, auto


class Fact(IntEnum):
    """The kinds of findings. If a node has several, the first in this order decides its next step."""

    CONFLICT = auto()  # there may be two clusters
    NO_LEADER = auto()
    WRONGLY_LISTED = auto()  # the node is no member, or is not listed as it should be
    FILE_HIDDEN = auto()  # one of its files was renamed or packed, so data may only seem to be lost
    DATA_LOST = auto()  # it must not start with the data that it has
    FAULT = auto()  # something must be mended: a disk, a file, an address or a certificate
    STOPPED = auto()  # its own machine shows no fault
    NEEDS_RESTART = auto()
    OUT_OF_REACH = auto()  # others name it as their leader, but it does not answer us
    DRAINED = auto()  # it is down after a drain
    IN_MAINTENANCE = auto()
    ABSENT = auto()  # it does not answer, and no more is known


@dataclass(frozen=True)
class Finding:
    """A fact about a node, or about the whole cluster.

    text  what was seen, without any advice; "" if other findings say it
    step  what would help if this were the only finding. Without a capital, it continues the text after a colon
    node  its address; "" for the cluster
    fact  its kind, which decides whose step is shown if a node has several findings

    A short report may leave out a finding that `is_minor`, such as the lack of a stand-by. It never leaves out
    one that `is_caveat`, because that contradicts a summary which says "works".
    """

    text: str
    step: str = ""
    node: str = ""
    fact: Fact = Fact.FAULT
    is_minor: bool = False
    # The node's address, given in place of `node` if this step must be shown even when the node has a more urgent one.
    subject: str = ""
    is_caveat: bool = False
    begins_with_node: bool = False  # the text begins with the address, so the node's name can be put before it
    quoted_step: str = ""  # the step of another finding, which is a part of this step

    def __str__(self) -> str:
        if not (self.text and self.step):
            return self.text or self.hint
        separator = ": " if self.step[0].islower() else ". "
        return f"{self.text.removesuffix('.')}{separator}{self.step}"

    @property
    def hint(self) -> str:
        """The step as sentences of its own. One that begins with a node's address stays as it is."""
        first_word = self.step.partition(" ")[0]
        if first_word.isalpha() and first_word.islower():
            ends_with_command = self.step.splitlines()[-1].startswith(" ")
            return f"{self.step[0].upper()}{self.step[1:]}{'' if ends_with_command else '.'}"
        return self.step
