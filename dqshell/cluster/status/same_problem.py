"""Name the nodes that have the same problem together, so that the verdict on a large cluster stays on the screen.

Each check makes one finding for each node, and programs get them like that. But for a person, these three

    the certificate of s1 expires in 9 days
    the certificate of v1 expires in 9 days
    the certificate of s2 expires in 9 days

become "the certificate of v1 expires in 9 days. The same holds for the spares s1 and s2". Findings are merged only if
their texts and their steps differ in nothing but the node, so no caution is lost.
"""

import re
from collections.abc import Callable, Collection, Hashable, Iterator, Sequence
from dataclasses import replace

from ...driver.routing.advice.finding import Fact, Finding
from ...wording import listed_by_role, rank_of_role
from .absences import absence_of_several, step_for_absences
from .cluster_view import Node, View


class SameProblems:
    """Merges findings about the nodes of this view."""

    def __init__(self, view: View) -> None:
        self._view = view
        self._names = view.names()
        self._nodes = {node.address: node for node in view.nodes}

    def merged(self, findings: Sequence[Finding], apart: Collection[str]) -> list[Finding]:
        """The findings, with voters before spares. Those about the nodes `apart` are not merged."""
        # Some findings, such as those about certificates, have the address of their node in `subject`.
        findings = [replace(one, node=one.node or one.subject) for one in findings]
        # Sort only the findings about nodes. Those about the whole cluster keep their positions in the list.
        of_nodes = iter(sorted(filter(self._is_about_node, findings), key=self._rank))
        ordered = [next(of_nodes) if self._is_about_node(one) else one for one in findings]

        # Findings with equal keys are merged. One that must stay as it is gets itself as its key.
        def problem_of(finding: Finding) -> Hashable:
            if not self._is_about_node(finding) or finding.node in apart:
                return finding
            # Nodes that are absent for different reasons still share their step.
            text = "" if finding.fact is Fact.ABSENT else self._without_node(finding.text, finding.node)
            return finding.fact, text, self._without_node(finding.step, finding.node)

        return [finding for group in _grouped(ordered, problem_of) for finding in self._merge(group)]

    def _is_about_node(self, finding: Finding) -> bool:
        return finding.node in self._nodes

    def _rank(self, finding: Finding) -> int:
        return rank_of_role(self._nodes[finding.node].role_name)

    def _without_node(self, text: str, address: str) -> str:
        """The text without the address, the host and the name of the node."""
        host = address.rpartition(":")[0].strip("[]")
        words = [re.escape(word) for word in (address, host, self._names.get(address)) if word]
        return re.sub(rf"(?<![\w.-])({'|'.join(words)})(?![.:-]?\w)", "", text)

    def _merge(self, group: Sequence[Finding]) -> Iterator[Finding]:
        first, *others = group
        if all(other.node == first.node for other in others):
            yield from group
        elif first.fact is Fact.ABSENT:
            yield from self._merge_absences(group)
        else:
            yield replace(first, text=f"{first.text.removesuffix('.')}. The same holds for {self._listed(others)}")

    def _merge_absences(self, group: Sequence[Finding]) -> Iterator[Finding]:
        """One finding for each error. Only the last has the step, which is for all of them."""
        by_error = _grouped(group, lambda one: self._without_node(str(self._nodes[one.node].error), one.node))
        step = step_for_absences(self._nodes_of(group), self._view) if group[0].step else ""
        for same in by_error:
            text = same[0].text if len(same) == 1 else self._about_absent(same)
            yield replace(same[0], text=text, step=step if same is by_error[-1] else "")

    def _about_absent(self, findings: Sequence[Finding]) -> str:
        nodes = self._nodes_of(findings)
        error = str(nodes[0].error)
        if any(str(node.error) != error for node in nodes):  # each names its own host
            error = f"for example, {error}"
        return f"{absence_of_several(nodes, self._view)}: {self._listed(findings)} ({error})"

    def _nodes_of(self, findings: Sequence[Finding]) -> list[Node]:
        return [self._nodes[finding.node] for finding in findings]

    def _listed(self, findings: Sequence[Finding]) -> str:
        return listed_by_role({self._called(node): node.role_name for node in self._nodes_of(findings)})

    def _called(self, node: Node) -> str:
        name = self._names.get(node.address)
        return f"{name} at {node.address}" if name else node.address


def _grouped(findings: Sequence[Finding], key: Callable[[Finding], Hashable]) -> list[list[Finding]]:
    """The findings with equal keys, in the order of the first of each."""
    groups: dict[Hashable, list[Finding]] = {}
    for finding in findings:
        groups.setdefault(key(finding), []).append(finding)
    return list(groups.values())
