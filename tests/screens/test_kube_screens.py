"""The screens of `kube`. Its objects have names that are as long as in a real cluster."""

import time

import pytest

from dqshell.driver import Session
from tests.tools.kube.conftest import Running
from tests.tools.kube.shop import SHOP, claim, volume
from tests.tools.kube.table import BEGUN, lease, managed, owned_by, stamp, terminating, thing

AGE = {"creationTimestamp": stamp(time.time() - 12.5 * 86400)}
CLAIM = claim("data-postgresql-0", "pvc-3f2b8c1e-7a94-4d06-b5e3-9c1d2a6f8e47", **AGE)
REPLICAS = thing("apps/v1/ReplicaSet", "shop/storefront-7d9c6b5f48", spec={"replicas": 1})
POD = thing("Pod", "shop/storefront-7d9c6b5f48-x2kqp", owned_by(REPLICAS) | AGE, status={"phase": "Running"})


def settings(host, seconds):
    metadata = {"managedFields": [managed("kubectl-client-side-apply", BEGUN + seconds)]}
    data = {"DATABASE_URL": f"postgresql://{host}.shop.svc.cluster.local:5432/orders"}
    return thing("ConfigMap", "shop/storefront-settings", metadata, data=data)


@pytest.fixture
def kubernetes(one_node):
    one_node.export(DQSHELL_DATABASE="k8s")
    with Session(one_node.addresses[:1], "k8s", create=True) as session:
        table = Running(session)
        table.put(lease(BEGUN), SHOP, CLAIM, volume(CLAIM), REPLICAS, POD, settings("postgresql", 0))
        one_node.prepare("mkdir backups; dqshell backup k8s backups/k8s-2026-01-31.db")
        table.put(lease(BEGUN + 60), settings("postgresql-replica", 60), terminating(CLAIM), lease(BEGUN + 70))
    return one_node


def test_a_claim_was_deleted_by_mistake(kubernetes):
    check = kubernetes.check
    check("kube", "dqshell kube")
    check("kube-top", "dqshell kube top", varying=[(r"(no\s+lease\s+for)[^,]*", r"\1 5 minutes")])
    check("kube-get", "dqshell kube get pods -A")
    check("kube-get-claims", "dqshell kube get pvc -A")
    check("kube-history", "dqshell kube history -n shop")
    check("kube-undelete", "dqshell kube undelete pvc data-postgresql-0 -n shop", "y")
    check("kube-delete", "dqshell kube delete configmap storefront-settings -n shop", "y")
    check("kube-restore-dry-run", "dqshell kube restore ~/backups/k8s-2026-01-31.db --dry-run")
    check("kube-export", "dqshell kube export ~/manifests -n shop --directory ~/backups/k8s-2026-01-31.db")
