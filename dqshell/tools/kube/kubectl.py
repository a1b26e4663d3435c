"""Write the commands of kubectl that we suggest for the cluster at hand."""

from __future__ import annotations

from ... import applications
from ...applications.kubernetes import Kubernetes
from ...system.shell_command import GIVEN, shell_command, tool_command


def kubectl(*words: str) -> str:
    """Use the kubectl of the distribution that -C has found here. A plain one may be missing, or go elsewhere."""
    chosen = GIVEN.values.get("settings")
    if chosen is not None and chosen.origin("servers").startswith("profile ") and not GIVEN.values.get("connected"):
        application = applications.by_name(chosen.name)
        if isinstance(application, Kubernetes):
            return tool_command(application.tool, "kubectl", *words)
    return shell_command("kubectl", *words)
