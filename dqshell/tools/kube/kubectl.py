"""Write the kubectl commands that the advice of `dqshell kube` suggests, so that they reach the right Kubernetes.

MicroK8s and Canonical Kubernetes bring their own kubectl. On their machines, a plain `kubectl` may be missing, or be
set up for another cluster. So the result of `kubectl("get", "apiservices")` depends on how the user has chosen the
cluster:

    dqshell -C microk8s kube top        microk8s kubectl get apiservices
    dqshell -s 10.0.0.1:9001 kube top   kubectl get apiservices
"""

from ... import applications
from ...applications.kubernetes import Kubernetes
from ...shell_command import shell_command, tool_command, writer


def kubectl(*words: str) -> str:
    """The command line for kubectl with these words.

    An application's own kubectl is used if the servers come from that application's profile, as with `-C microk8s`. A
    plain kubectl is used otherwise, and also after `.connect` has gone to other servers (`choices.connected`).
    """
    choices = writer().choices
    chosen = choices.settings
    if chosen is not None and chosen.is_of_profile("servers") and not choices.connected:
        application = applications.by_name(chosen.name)
        if isinstance(application, Kubernetes):
            return tool_command(application.tool, "kubectl", *words)
    return shell_command("kubectl", *words)
