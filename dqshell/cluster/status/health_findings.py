"""Collect what an examination finds beyond the answers of the nodes."""

from __future__ import annotations

from dataclasses import dataclass, field

from .health import EXPIRY_WARNING_DAYS, about_expiry


@dataclass
class HealthFindings:
    """Findings of any kind, each as a text for the operator.

    problems   what is wrong now; one of them makes the cluster degraded
    warnings   what could become a problem
    unchecked  what could not be checked, and why. All that dqshell does not understand belongs here
    """

    problems: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    unchecked: list[str] = field(default_factory=list)

    def extend(self, other: HealthFindings) -> None:
        self.problems += other.problems
        self.warnings += other.warnings
        self.unchecked += other.unchecked

    def note_expiry(self, what: str, days: float, cure: str) -> None:
        if days < 0:
            self.problems.append(f"{what} {about_expiry(days)}. {cure}")
        elif days < EXPIRY_WARNING_DAYS:
            self.warnings.append(f"{what} {about_expiry(days)}")
