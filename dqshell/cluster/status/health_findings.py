"""Collect the problems and warnings that the checks of `health` find, and what they could not check.

Each check adds to a HealthFindings, and `Health` in health.py makes the verdict from all of them.
"""

from dataclasses import dataclass, field

from ...driver.routing.advice.finding import Fact, Finding
from .cluster_view import Node

EXPIRY_WARNING_DAYS = 30.0  # days before its expiry when a certificate causes a warning


def about(node: Node, predicate: str, step: str = "", fact: Fact = Fact.FAULT) -> Finding:
    """The finding whose text begins with the node's address, and goes on with `predicate`."""
    return Finding(f"{node.address} {predicate}", step, node.address, fact, begins_with_node=True)


@dataclass
class HealthFindings:
    """Findings of any kind.

    problems   what is wrong now; one of them makes the cluster degraded
    warnings   what could become a problem
    unchecked  what could not be checked, and why. All that dqshell does not understand belongs here
    """

    problems: list[Finding] = field(default_factory=list)
    warnings: list[Finding] = field(default_factory=list)
    unchecked: list[str] = field(default_factory=list)

    def extend(self, other: HealthFindings) -> None:
        self.problems += other.problems
        self.warnings += other.warnings
        self.unchecked += other.unchecked

    def note_expiry(self, what: str, days: float, cure: str, node: str = "", subject: str = "") -> None:
        """Add a problem if the certificate `what` has expired, or a warning if it soon will.

        `days` is the time until it expires, and `cure` is the advice if it has expired. Give the address of the node
        concerned as `node` or as `subject`. For a `node`, only the most urgent advice among its findings is shown. With
        `subject`, this advice is shown beside any other.
        """
        if days < 0:
            self.problems.append(Finding(f"{what} expired {-days:.0f} days ago", cure, node, subject=subject))
        elif days < EXPIRY_WARNING_DAYS:
            self.warnings.append(Finding(f"{what} expires in {days:.0f} days", node=node, subject=subject))
