"""Accidents in a real Kubernetes, each mended by one `dqshell kube` command. The API server and the disk judge.

    python -m tests.peers.kube_campaign RUNS [FIRST_SEED]

It needs the programs that ./dev peers fetches, and uses k8s-dqlite if that is on PATH. A seed chooses the workload, the
accident and the command. It cannot choose when the controllers act, so a fault may need several runs to show again.
"""

from __future__ import annotations

import os
import re
import shlex
import sys
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from random import Random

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


class Trial:
    """One workload, one accident and one command."""

    def __init__(self, cluster: Kubernetes, seed: int) -> None:
        self.cluster = cluster
        self.seed = seed
        turn, place = divmod(seed, len(ACCIDENTS))
        self.happen, cures = ACCIDENTS[place]
        self.cure = cures[turn % len(cures)]
        self.output = ""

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
        if self.happen is not accidents.deleted_definition:
            owners.append("Widget/widget-0")
        workload.install(chance, 15 if self.happen is accidents.bad_rollout else chance.randint(1, 3), owners)
        self.backed_up = workload.read()
        self.backup = self.cluster.top / f"{workload.namespace}.db"
        assert self._dqshell("backup", "k8s", str(self.backup)) == 0, "no backup"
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
        done = dqshell("-s", self.cluster.address, *words)
        self.output += done.stdout + done.stderr
        return done.code

    def _mend(self) -> None:
        workload = self.workload
        cure = self.cure.format(backup=self.backup, namespace=workload.namespace, definition=workload.definition)
        code = self._dqshell("kube", *cure.split(), "--yes")
        self.cluster.node.slow_to_end.discard(workload.namespace)
        if code == 1 and re.search(f"{workload.namespace}/tool .*run this again", self.output):
            # A kubelet that has begun to end a pod does not turn back, and no controller makes this one anew.
            workload("wait", "--for=delete", "pod/tool")
            code = self._dqshell("kube", *cure.split(), "--yes")
        self._follow(r"kubectl (delete pod .*)")
        wait_until_none(lambda: self._problems(workload.read()), f"after exit code {code}")
        assert code == 0, f"exit code {code}, although all is well"

        self._follow(r"again later, run:\s+kubectl (patch .*)")
        time.sleep(_AFTERMATH)
        now = workload.read()
        problems = [*self._problems(now), *self._wrong_policies(now), *self._needless_work(now)]
        assert not problems, f"in the end: {'; '.join(problems)}"

    def _follow(self, advice: str) -> None:
        for command in dict.fromkeys(re.findall(advice, self.output)):
            self.cluster.kubectl(*shlex.split(command))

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
        """After the printed commands, a volume in use has a policy that somebody has chosen for it."""
        for name, volume in of_kind(now, "PersistentVolume").items():
            chosen = {objects[name]["spec"][_POLICY] for objects in (self.backed_up, self.before) if name in objects}
            is_in_use = volume["status"]["phase"] == "Bound" and Path(volume["spec"]["hostPath"]["path"]).exists()
            if is_in_use and chosen and volume["spec"][_POLICY] not in chosen:
                yield f"{name} is left with the policy {volume['spec'][_POLICY]}"

    def _needless_work(self, now: Objects) -> Iterator[str]:
        """Yield the pods that were ended, or run again, although nothing was wrong with them."""
        for uid, pod in self.cluster.node.ended.copy().items():
            if uid in self.ended_before or pod["kind"] != "Pod" or not self._concerns(pod["metadata"]["namespace"]):
                continue
            if pod["status"].get("phase") == "Running" and not self._had_to_end(pod):
                yield f"the running pod {pod['metadata']['namespace']}/{pod['metadata']['name']} was ended"
        for name, pod in of_kind(now, "Pod").items():
            if owner_of(pod) == "Job/migrate" and name not in self.backed_up:
                yield "the finished Job ran again"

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


def main(runs: int, first: int = 0) -> int:
    launcher = shlex.split(os.environ.get("DQSHELL_TEST_LAUNCHER", ""))
    seeds = range(first, first + runs)
    faults = 0
    for begin in range(0, runs, len(ACCIDENTS)):
        with running_kubernetes(launcher) as cluster:
            for trial, fault in run_trials(cluster, seeds[begin : begin + len(ACCIDENTS)]):
                print(f"FAULT: {fault}" if fault else f"ok: {trial}", flush=True)
                faults += bool(fault)
    print(f"{faults} of {runs} runs had a fault")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
