"""Support MicroK8s and Canonical Kubernetes, which keep the objects of Kubernetes in k8s-dqlite.

k8s-dqlite is a program made with go-dqlite's package `app` (k8s-dqlite pkg/server). It stores the objects as rows of
the table `kine` in the database `k8s`, and has no list of members of its own. For `dqshell -C microk8s`, the servers
and the certificate come from cluster.yaml, cluster.crt and cluster.key in its data directory.

The classes override the methods of `Application`, which documents them. They also list the files that make up a member,
and the commands that stop, add or remove one.

`files` names the files of a member that `dqshell archive` can save, as `public` or `secret`. A member cannot come back
without the `needed` files. The `lasting` files need not exist on every member, but no member removes them on purpose.
`elsewhere` tells the user what an archive does not hold (see member_files.py).
"""

from collections.abc import Iterator, Mapping
from dataclasses import replace

from ..config.profiles import demand
from ..config.setting_keys import Setting
from ..shell_command import shell_command, tool_command
from ..system.next_step import NextStep
from .application import Application, force_if
from .member_facts import RecoveryFacts
from .member_files import MemberFiles, app_files, lasting_app_files
from .services import Service

_BACKEND = "var/kubernetes/backend"


class Kubernetes(Application):
    """A distribution of Kubernetes that keeps its objects in the table `kine` of k8s-dqlite."""

    database = "k8s"
    signs = (frozenset(["kine"]),)  # the tables by which its database is recognised
    transport = "tls"
    lock_effect = "Kubernetes' writes fail after 0.6 s, so it can neither change objects nor renew its leases"
    control_plane: tuple[str, ...]  # the snap's services with k8s-dqlite and with the API server

    def find_settings(self, directory: str) -> dict[str, Setting]:
        """The settings from the files in the data directory. Nodes and clients share one certificate."""
        nodes, cert, key = (f"{directory}/{name}" for name in ("cluster.yaml", "cluster.crt", "cluster.key"))
        demand(nodes, cert, key)
        return {"servers": f"file://{nodes}", "cert": cert, "key": key}

    def service(self, directory: str) -> Service:
        """Only k8s-dqlite is restarted. A stop ends the whole snap, as in the distribution's own recovery."""
        return replace(
            self._whole_snap(),
            restart=Service.snap(self.control_plane[0]).restart,
            restart_effect="Pods keep running, but the machine's API server fails until the node is back.",
        )

    def _whole_snap(self) -> Service:
        """The commands that start and stop all of its services."""
        raise NotImplementedError

    def restart_watch_command(self) -> str:
        """The command that cures a stalled watch, the stream by which the API server learns of changes, on one node.

        It restarts k8s-dqlite and the API server, because restarting only the API server is not always enough.
        """
        return " && ".join(Service.snap(name).restart for name in self.control_plane)

    def is_secret(self, table: str, column: str, row: Mapping[str, object]) -> bool:
        # Each row has one object of Kubernetes, and the name of the row tells its kind.
        is_value = table == "kine" and column in ("value", "old_value")
        return is_value and str(row.get("name")).startswith("/registry/secrets/")


class _MicroK8s(Kubernetes):
    default_failure_domain = 1  # from its args/ha-conf
    control_plane = ("microk8s.daemon-k8s-dqlite", "microk8s.daemon-kubelite")
    files = MemberFiles(
        data=_BACKEND,
        public=(*app_files(_BACKEND), "certs/*.crt", "certs/*.template", "var/lock/no-*"),
        # Arguments may have passwords.
        secret=(f"{_BACKEND}/*.key", f"{_BACKEND}/*.crt", "certs/*.key", "credentials/*", "args/**"),
        needed=(f"{_BACKEND}/cluster.crt", f"{_BACKEND}/cluster.key", "certs/ca.crt", "certs/ca.key"),
        lasting=(
            *lasting_app_files(_BACKEND),
            "certs/serviceaccount.key",
            "credentials/client.config",
            "args/k8s-dqlite",
            "args/kube-apiserver",
            "args/kubelet",
        ),
        elsewhere="the contents of volumes and images, add-ons' own files, and the files in var/lock/ "
        "(only `var/lock/no-*` is saved)",
    )

    def _whole_snap(self) -> Service:
        start, stop = tool_command("microk8s", "start"), tool_command("microk8s", "stop")
        return Service(start, stop, stop_effect="The stop ends all pods on the machine.")

    def add_command(self) -> str:
        return tool_command("microk8s", "add-node")

    def remove_command(self, name: str, address: str, is_lost: bool) -> str:
        host = address.rpartition(":")[0].strip("[]")  # it takes a bare IP address
        return tool_command("microk8s", "remove-node", host, *force_if(is_lost))


class _Canonical(Kubernetes):
    folder = "k8s-dqlite"
    control_plane = ("k8s.k8s-dqlite", "k8s.kube-apiserver")
    files = MemberFiles(
        public=app_files(),
        secret=("*.key", "*.crt"),
        needed=("cluster.crt", "cluster.key"),
        lasting=lasting_app_files(),
        elsewhere="the data of the service k8sd (a separate dqlite cluster), /etc/kubernetes, the services' "
        "arguments, and the contents of volumes and images",
    )

    def _whole_snap(self) -> Service:
        effect = "The stop also ends the kubelet and the API server on the machine, so nothing looks after its pods."
        return replace(Service.snap("k8s"), stop_effect=effect)

    def add_command(self) -> str:
        return tool_command("k8s", "get-join-token")

    def how_to_remove(self, name: str, address: str, is_lost: bool) -> str:
        """The command has a placeholder for the member's name, which only the other cluster, k8sd, knows."""
        return self.how_to_run(tool_command("k8s", "remove-node", *force_if(is_lost), "NAME"), "another member")

    def steps_before_start(self, recovery: RecoveryFacts, is_corrected: bool) -> Iterator[NextStep]:
        command = shell_command("dqshell", "-C", "k8sd", "inspect")
        yield NextStep(
            "Canonical Kubernetes also runs a separate dqlite cluster for its service k8sd, which this recovery has "
            "not changed. To see how to recover that cluster, run",
            command,
        )


K8S_DQLITE = "/var/snap/k8s/common/var/lib/k8s-dqlite"

MICROK8S = _MicroK8s(
    "microk8s", "MicroK8s", tool="microk8s", directories=("/var/snap/microk8s/current/var/kubernetes/backend",)
)
K8S = _Canonical("k8s", "Canonical Kubernetes", tool="k8s", directories=(K8S_DQLITE,), keeps="what Kubernetes keeps")
