"""Write the commands of kubectl that we suggest for the cluster at hand."""

from __future__ import annotations

from ... import applications
from ...applications.kubernetes import Kubernetes
from ...system.shell_command import shell_command, tool_command, writer


def kubectl(*words: str) -> str:
    """Use the kubectl of the distribution that -C has found here. A plain one may be missing, or go elsewhere."""
    choices = writer().choices
    chosen = choices.settings
    if chosen is not None and chosen.origin("servers").startswith("profile ") and not choices.connected:
        application = applications.by_name(chosen.name)
        if isinstance(application, Kubernetes):
            return tool_command(application.tool, "kubectl", *words)
    return shell_command("kubectl", *words)
