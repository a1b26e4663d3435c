"""Accidents in a real Kubernetes, each mended by a command of dqshell and by typing every command that it prints.

The API server and the disk judge.

It uses k8s-dqlite if that is on PATH. A seed chooses the workload, the accident and the command. It cannot choose when
the controllers act, so a fault may need several runs to show again.
"""

import os
import re
import shlex
import sys
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from random import Random

from tests.campaigns.table import parser_with_size
from tests.cli.program import dqshell
from tests.peers import kube_accidents as accidents
from tests.peers.kube_accidents import ACCIDENTS, RESTORE_ALL
from tests.peers.kube_cluster import Kubernetes, running_kubernetes
from tests.peers.kube_node import claims_of, image_of
from tests.peers.kube_workload import (
    GOOD_IMAGE,
    Objects,
    Workload,
    declared,
    of_kind,
    owner_of,
    unsettled,
    wait_until_none,
)

_AFTERMATH = 3  # seconds, in which the volume controller looks at each volume once more
_POLICY = "persistentVolumeReclaimPolicy"
_AT_ONCE = 9  # trials in one cluster
# A command is indented, or follows a colon. But a message may also begin with "warning: dqshell does not".
_COMMAND = re.compile(r"(?:^ +|(?<!warning)(?<!error): )((?:kubectl|dqshell) .*)", re.MULTILINE)


class Trial:
    """One workload, one accident and one command."""

    def __init__(self, cluster: Kubernetes, seed: int) -> None:
        self.cluster = cluster
        self.seed = seed
        turn, place = divmod(seed, len(ACCIDENTS))
        self.happen, cures, self.add_to_workload = ACCIDENTS[place]
        self.cure = cures[turn % len(cures)]
        self.output = ""
        self.typed: list[str] = []  # the printed commands

    def __str__(self) -> str:
        return f"seed {self.seed}, {self.happen.__name__}, {self.cure}"

    def run(self) -> str:
        """Returns what went wrong, or nothing."""
        try:
            self._prepare()
            self._mend()
        except AssertionError as error:
            return f"{self}: {error}\n{self.output}"
        return ""

    def _prepare(self) -> None:
        chance = Random(self.seed)
        self.workload = workload = Workload(self.cluster.kubectl, self.seed)
        owners = ["ConfigMap/settings", "Deployment/web"]
        if self.happen not in (accidents.deleted_definition, accidents.deleted_operator):
            owners.append("Widget/widget-0")
        workload.install(chance, 15 if self.happen is accidents.bad_rollout else chance.randint(1, 3), owners)
        if self.add_to_workload:
            self.add_to_workload(workload)
            workload.settle("at the start")
        self.backed_up = workload.read()
        self.backup = self.cluster.top / f"{workload.namespace}.db"
        assert self._dqshell("-s", self.cluster.address, "backup", "k8s", str(self.backup)) == 0, "no backup"
        self.output = ""
        self.happen(self.cluster, workload, chance)

        self.before = workload.read()
        self.files = self._files()
        self.ended_before = set(self.cluster.node.ended)
        # Nothing can bring back the data that the accident itself has erased.
        self.without_data = {
            volume["spec"]["claimRef"]["name"]
            for volume in of_kind(self.backed_up, "PersistentVolume").values()
            if not Path(volume["spec"]["hostPath"]["path"]).exists()
        }

    def _dqshell(self, *words: str) -> int:
        self.cluster.catch_up()
        done = dqshell(*words)
        self.output += done.stdout + done.stderr
        return done.code

    def _mend(self) -> None:
        workload = self.workload
        cure = self.cure.format(backup=self.backup, namespace=workload.namespace, definition=workload.definition)
        for line in cure.split("; "):
            if line == "health":
                assert self._dqshell("-s", self.cluster.address, "health", "k8s") == 6, "health is green"
            elif line == "top":
                assert self._dqshell("-s", self.cluster.address, "kube", "top") == 0, "top has failed"
            else:
                self._write("-s", self.cluster.address, "kube", *line.split())
            while waiting := [command for command in self._printed() if command not in self.typed]:
                self._type(waiting[0])
        wait_until_none(lambda: self._problems(workload.read()), "after the commands")

        # The commands for volumes are meant for later, too.
        for command in [command for command in self.typed if command.startswith("kubectl patch")]:
            self._type(command)
        time.sleep(_AFTERMATH)
        now = workload.read()
        problems = [*self._problems(now), *self._wrong_policies(now), *self._needless_work(now)]
        assert not problems, f"in the end: {'; '.join(problems)}"

    def _write(self, *words: str) -> None:
        workload = self.workload
        code = self._dqshell(*words, "--yes")
        self.cluster.node.slow_to_end.discard(workload.namespace)
        if code == 1 and re.search(f"{workload.namespace}/tool .*run the command again", self.output):
            # A kubelet that has begun to end a pod does not turn back, and no controller makes this one anew.
            workload("wait", "--for=delete", "pod/tool")
            code = self._dqshell(*words, "--yes")
        assert code == 0, f"exit code {code}"

    def _printed(self) -> list[str]:
        """The commands in the output, apart from those that would mend the accident of another trial."""
        commands = _COMMAND.findall(self.output)
        return [command for command in commands if set(re.findall(r"run-\d+", command)) <= {self.workload.namespace}]

    def _type(self, command: str) -> None:
        self.typed.append(command)
        self.output += f"$ {command}\n"
        program, *words = shlex.split(command)
        if program == "dqshell":
            self._write(*words)
        elif words[0] == "patch":
            unused = self._unused_volumes().intersection(words)
            self.files = [file for file in self.files if file.parent.name not in unused]
            done = self.cluster.kubectl.run(*words)
            # The test in a patch may fail, and its volume may be erased already. `_wrong_policies` judges the effect.
            assert done.returncode == 0 or re.search("request is invalid|NotFound", done.stderr), done.stderr
        elif words[:2] == ["delete", "pod"]:
            self._delete_pods(words)
        else:
            self.cluster.kubectl(*words)

    def _delete_pods(self, words: Sequence[str]) -> None:
        """The advised command does not wait. Wait by the uid, because a StatefulSet is quick to reuse the name."""
        pods = of_kind(self.workload.read(), "Pod").values()
        uids = {pod["metadata"]["uid"] for pod in pods if pod["metadata"]["name"] in words}
        self.cluster.kubectl(*words)
        wait_until_none(
            lambda: [name for name, one in self.workload.read().items() if one["metadata"]["uid"] in uids],
            "after the deletion",
        )

    def _unused_volumes(self) -> set[str]:
        """Name the only volumes that a command may erase: no claim or pod has them, and neither has the backup."""
        now = self.workload.read()
        uids = {one["metadata"]["uid"] for one in now.values()}
        old_pods = [pod for pod in of_kind(self.before, "Pod").values() if pod["metadata"]["uid"] in uids]
        mounted = {claim for pod in old_pods for claim in claims_of(pod)}
        unused = set()
        for name, volume in of_kind(now, "PersistentVolume").items():
            claim = volume["spec"]["claimRef"]
            if name not in self.backed_up and claim["uid"] not in uids and claim["name"] not in mounted:
                unused.add(volume["metadata"]["name"])
        return unused

    def _concerns(self, namespace: str) -> bool:
        """Other trials may run beside this one, unless it restores the whole cluster."""
        return self.cure == RESTORE_ALL or namespace == self.workload.namespace

    def _files(self) -> list[Path]:
        namespaces = [one for one in self.cluster.disk.iterdir() if self._concerns(one.name)]
        return [file for one in namespaces for file in one.glob("*/*")]

    def _problems(self, now: Objects) -> list[str]:
        lost = [str(file.relative_to(self.cluster.disk)) for file in self.files if not file.exists()]
        assert not lost, f"FILES ARE LOST: {', '.join(lost)}"  # no waiting mends that
        wanted, found = declared(self.backed_up), declared(now)
        for name in self.without_data:
            wanted.pop(f"PersistentVolumeClaim/{name}", None)
            found.pop(f"PersistentVolumeClaim/{name}", None)
        problems = [f"{name} is missing" for name in wanted.keys() - found.keys()]
        problems += [f"{name} is not in the backup" for name in found.keys() - wanted.keys()]
        for name in wanted.keys() & found.keys():
            if fields := [field for field, value in wanted[name].items() if found[name][field] != value]:
                problems.append(f"{name} differs from the backup in {', '.join(fields)}")
        return [*sorted(problems), *unsettled(now, self.without_data)]

    def _wrong_policies(self, now: Objects) -> Iterator[str]:
        """After the printed commands, a volume in use has a policy that somebody has chosen, or was warned of."""
        warned = "".join(re.findall("The reclaim policy of .*would erase", self.output))
        for name, volume in of_kind(now, "PersistentVolume").items():
            chosen = {objects[name]["spec"][_POLICY] for objects in (self.backed_up, self.before) if name in objects}
            is_in_use = volume["status"]["phase"] == "Bound" and Path(volume["spec"]["hostPath"]["path"]).exists()
            if (
                is_in_use
                and chosen
                and volume["spec"][_POLICY] not in chosen
                and volume["metadata"]["name"] not in warned
            ):
                yield f"{name} is left with the policy {volume['spec'][_POLICY]}"

    def _needless_work(self, now: Objects) -> Iterator[str]:
        """Yield the pods that were ended, or run again, although nothing was wrong with them."""
        for uid, pod in self.cluster.node.ended.copy().items():
            if uid in self.ended_before or pod["kind"] != "Pod" or not self._concerns(pod["metadata"]["namespace"]):
                continue
            if pod["status"].get("phase") == "Running" and not self._had_to_end(pod):
                yield f"the running pod {pod['metadata']['namespace']}/{pod['metadata']['name']} was ended"
        started = {owner_of(pod) for name, pod in of_kind(now, "Pod").items() if name not in self.backed_up}
        if "Job/migrate" in started:
            yield "the finished Job ran again"
        if ("Job/invoices" in started) != ("will run again" in self.output):
            yield "the plan was wrong about whether a Job runs again"

    def _had_to_end(self, pod: Objects) -> bool:
        if self.happen is accidents.claim_made_anew and "data-db-0" in claims_of(pod):
            return True  # it has mounted the other volume
        return image_of(pod) != GOOD_IMAGE or pod["metadata"].get("labels", {}).get("app") == "reporter"


def run_trials(cluster: Kubernetes, seeds: Sequence[int]) -> Iterator[tuple[Trial, str]]:
    """Yield each trial, and what went wrong. Those that keep to their namespace run at the same time."""
    trials = [Trial(cluster, seed) for seed in seeds]
    together = [trial for trial in trials if trial.cure != RESTORE_ALL]
    with ThreadPoolExecutor(len(trials)) as threads:
        faults = list(threads.map(Trial.run, together))
    yield from zip(together, faults, strict=True)
    for trial in trials:
        if trial not in together:
            yield trial, trial.run()


def main(runs: int, first: int, step: int) -> int:
    launcher = shlex.split(os.environ.get("DQSHELL_TEST_LAUNCHER", ""))
    seeds = range(first, first + runs * step, step)
    faults = 0
    for begin in range(0, runs, _AT_ONCE):
        with running_kubernetes(launcher) as cluster:
            for trial, fault in run_trials(cluster, seeds[begin : begin + _AT_ONCE]):
                print(
                    f"FAULT: {fault}" if fault else f"ok: {trial}, {len(set(trial.typed))} commands typed", flush=True
                )
                faults += bool(fault)
    print(f"{faults} of {runs} runs had a fault")
    return 1 if faults else 0


if __name__ == "__main__":
    parser = parser_with_size("kube", __doc__)
    parser.add_argument("--seed", type=int, default=0, help="of the first run")
    parser.add_argument("--step", type=int, default=1, help="between seeds; the number of accidents repeats one")
    options = parser.parse_args()
    sys.exit(main(options.size, options.seed, options.step))
