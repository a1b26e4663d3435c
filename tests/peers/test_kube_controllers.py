"""`dqshell kube restore` and `undelete` under Kubernetes' real controllers: a few seeds of kube_campaign.py."""

from collections.abc import Iterator, Sequence

import pytest

from dqshell.driver import Session
from tests.peers.kube_campaign import run_trials
from tests.peers.kube_cluster import Kubernetes, running_kubernetes
from tests.peers.kube_workload import Workload, claim, manifest, wait_until_none

pytestmark = [pytest.mark.peers, pytest.mark.slow]

_TOMBSTONE = """
INSERT INTO kine SELECT NULL, name, 0, 1, create_revision, id, lease, NULL, value
FROM kine WHERE name = ? ORDER BY id DESC LIMIT 1"""


@pytest.fixture(scope="module")
def kubernetes(launcher: list[str]) -> Iterator[Kubernetes]:
    with running_kubernetes(launcher) as cluster:
        yield cluster


def test_the_controllers_erase_the_volume_of_a_claim_that_a_row_deletes(kubernetes: Kubernetes) -> None:
    """Otherwise, the next test could not fail."""
    workload = Workload(kubernetes.kubectl, 99)
    workload.create(manifest("Namespace", workload.namespace), claim("files"))
    workload("wait", "--for=jsonpath={.status.phase}=Bound", "pvc/files", "--timeout=60s")
    [file] = kubernetes.disk.glob(f"{workload.namespace}/*/files")
    kubernetes.catch_up()
    with Session([kubernetes.address], "k8s") as session:
        session.run(_TOMBSTONE, (f"/registry/persistentvolumeclaims/{workload.namespace}/files",))
    wait_until_none(lambda: [f"{file} exists"] if file.exists() else [], "after the tombstone")


@pytest.mark.timeout(900)  # for ten trials, each of which waits for the controllers
@pytest.mark.parametrize("seeds", [[*range(8), 9, 10], [8]], ids=["in a namespace", "new cluster"])
def test_one_command_mends_each_accident_and_loses_no_file(kubernetes: Kubernetes, seeds: Sequence[int]) -> None:
    faults = [fault for _, fault in run_trials(kubernetes, seeds) if fault]
    assert not faults, "\n".join(faults)
