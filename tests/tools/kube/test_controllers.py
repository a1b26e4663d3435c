"""`kube delete`, `undelete` and `restore` leave no state in which Kubernetes' controllers would do harm.

The tests write the rows of controllers by hand. tests/peers runs the real ones.
"""

import random
from copy import deepcopy

import pytest

from dqshell.errors.classes import Cancelled
from dqshell.output.console import Console
from dqshell.tools.kube.object_values import decode, dig
from dqshell.tools.kube.protobuf import encode_field
from dqshell.tools.kube.writing import second_look, statements
from tests.facts import Facts
from tests.tools.kube.memory import with_json
from tests.tools.kube.shop import CATS, DB, MOUNT, SHOP, TOM, claim, config, deployment, volume
from tests.tools.kube.table import ENCRYPTED, encode, key_of, owned_by, stamp, terminating, thing


def lost_on_the_way(table, after):
    """The objects that a controller would erase or delete after any one of the rows that follow a revision."""
    objects, lost = {}, set()
    for id, name, _, deleted, *_, value, _ in table.rows()[2:]:
        objects.pop(name, None)
        if not deleted:
            objects[name] = decode(value).object
        if id <= after:
            continue
        uids = {one["metadata"]["uid"] for one in objects.values()}
        for key, one in objects.items():
            claim_uid = dig(one, "spec", "claimRef", "uid")
            if claim_uid and claim_uid not in uids and one["spec"]["persistentVolumeReclaimPolicy"] != "Retain":
                lost.add(key)
        if not deleted:
            metadata = objects[name]["metadata"]
            needed = [owner["uid"] for owner in metadata.get("ownerReferences", [])]
            if account := dig(metadata, "annotations", "kubernetes.io/service-account.name"):
                needed.append(f"uid-ServiceAccount-{account}")
            if not uids.issuperset(needed):
                lost.add(name)
    return lost


@pytest.fixture
def sent(monkeypatch):
    """The keys of each statement."""
    keys, insert = [], statements._insert

    def noting(kine, ready, written):
        keys.append([one.step.name for one in ready])
        return insert(kine, ready, written)

    monkeypatch.setattr(statements, "_insert", noting)
    return keys


@pytest.fixture
def after_the_plan(monkeypatch):
    return lambda action: monkeypatch.setattr(Console, "confirm", lambda *_: action())


@pytest.fixture
def while_it_waits(monkeypatch):
    def set_actions(*actions):
        waiting = list(actions)

        def sleep(seconds):
            if waiting and seconds == second_look.REACTION_WAIT_SECONDS:  # not a pause between two statements
                waiting.pop(0)()

        monkeypatch.setattr("dqshell.system.clock.sleep", sleep)

    return set_actions


# Volumes.


@pytest.mark.parametrize("victim", ["pvc data-db-0", "ns shop", "sts db", "pv disk"])
@pytest.mark.parametrize("old_policy", ["Delete", "Recycle"])
def test_delete_sets_a_volume_to_retain_first(live, victim, old_policy):
    data, other = claim(**owned_by(DB)), thing("PersistentVolumeClaim", "bank/x", spec={"volumeName": "other"})
    begun = live.put(SHOP, DB, data, volume(data, old_policy), other, volume(other))
    done = live.kube("delete", *victim.split(), "-n", "shop", "-y")
    first = live.rows()[begun]
    assert (first[1], decode(first[7]).object) == (key_of(volume(data)), decode(encode(volume(data, "Retain"))).object)
    assert live.policy(volume(other)) == "Delete"
    assert ("If you want to erase them" in done.stdout) == (victim != "pv disk")


def test_only_its_own_option_lets_data_be_erased(live, file):
    old = claim("old", "old-disk")
    file.put(SHOP, old, volume(old))
    live.put(SHOP, claim(), volume(claim()))
    assert "erase the data of 1 volume" in live.kube("restore", file.path, "--erase-volumes", code=7).stderr
    assert "erase the data of the volume 'disk'" in live.kube("restore", file.path, "--erase-volumes", "-y").stderr
    assert (live.policy(volume(claim())), live.policy(volume(old))) == ("Delete", "Retain")


def test_a_policy_that_is_set_while_the_user_reads_the_plan_is_noticed(live, after_the_plan):
    begun = live.put(SHOP, claim(), volume(claim(), "Retain"))
    after_the_plan(lambda: live.put(volume(claim())))
    live.kube("delete", "pvc", "data-db-0", "-n", "shop")
    assert (live.stored(claim()), lost_on_the_way(live, begun)) == (None, set())


def test_no_claim_is_deleted_if_its_volume_could_not_be_protected(live, after_the_plan):
    live.put(SHOP, claim(), volume(claim()))
    after_the_plan(lambda: live.write(key_of(volume(claim())), ENCRYPTED))
    assert "depends on a changed object" in live.kube("delete", "pvc", "data-db-0", "-n", "shop", code=7).stderr
    assert "--erase-volumes" in live.kube("delete", "pvc", "data-db-0", "-n", "shop", "-y", code=7).stderr
    assert live.stored(claim())


def test_a_claim_that_was_made_anew_is_replaced_and_both_volumes_stay(live, file, sent):
    old, new = claim(), claim(disk="new-disk", uid="new")
    file.put(SHOP, DB, old, volume(old))
    begun = live.put(SHOP, DB, new, volume(new), volume(old, "Retain", "Released"))
    with_json(live, thing("Pod", "shop/db-0", owned_by(DB), spec=MOUNT))
    done = live.kube("restore", file.path, "-n", "shop", "-y")
    assert sent == [[key_of(volume(new))], [key_of(old)]]
    assert (live.stored(old)["metadata"]["uid"], lost_on_the_way(live, begun)) == (old["metadata"]["uid"], set())
    assert [live.policy(volume(one)) for one in (old, new)] == ["Retain", "Retain"]
    assert "kubectl delete pod db-0 -n shop" in done.stderr
    assert "nothing to do" in live.kube("restore", file.path, "-y").stdout


# Deletions that have begun.


@pytest.mark.parametrize("command", ["undelete", "restore"])
@pytest.mark.parametrize("ends_meanwhile", [False, True])
def test_the_deletion_of_a_claim_is_cancelled(live, file, after_the_plan, command, ends_meanwhile):
    for table in (live, file):
        table.put(SHOP, claim(), volume(claim()))
    live.put(terminating(claim()))
    after_the_plan(lambda: ends_meanwhile and live.delete(claim()))
    words = ["pvc", "data-db-0"] if command == "undelete" else [file.path]
    done = live.kube(command, *words, "-n", "shop")
    assert "set 1 volume to Retain, cancelled the deletion of 1 object" in done.stdout
    assert "To change the policy back to Delete later" in done.stdout
    assert (live.current()[key_of(claim())], live.policy(volume(claim()))) == (encode(claim()), "Retain")


def test_a_cancelled_object_keeps_its_edits_and_gets_its_finalizers_back(live):
    before = thing("example.com/v1/Cat", "shop/tom", {"finalizers": ["example.com/feed"]}, spec={"lives": 9})
    during = terminating(thing("example.com/v1/Cat", "shop/tom", {"finalizers": ["orphan"]}, spec={"lives": 8}))
    live.put(SHOP, before, during)
    assert "example.com/feed" in live.kube("undelete", "cats", "tom", "-n", "shop", "-y").stderr
    assert live.stored(before) == before | {"spec": {"lives": 8}}


@pytest.mark.parametrize("is_compacted", [False, True])
def test_the_deletion_of_a_namespace_is_cancelled(live, while_it_waits, is_compacted):
    early, late = (thing("ConfigMap", f"shop/{name}") for name in ("early", "late"))
    doomed = claim("doomed", "other", deletionTimestamp=stamp(1))
    live.put(SHOP, early, late, claim(), volume(claim()), doomed)
    before = live.current()
    live.put(terminating(SHOP | {"status": {"phase": "Terminating"}}), terminating(claim()))
    if is_compacted:
        live.compact()
        assert "compaction has removed" in live.kube("undelete", "ns", "shop", "-y", code=1).stderr
    else:
        live.delete(early)
        while_it_waits(lambda: live.delete(late))  # the controller had not seen our row yet
        assert "created 2 objects" in live.kube("undelete", "ns", "shop", "-y").stdout
    assert live.current() == before | {key_of(volume(claim())): encode(volume(claim(), "Retain"))}


def test_a_replica_set_that_was_refused_its_pods_is_written_anew(live):
    stuck, running, old = (
        thing("apps/v1/ReplicaSet", f"shop/{name}", spec={"replicas": wanted}, status={"replicas": present})
        for name, wanted, present in (("stuck", 2, 0), ("running", 2, 1), ("old", 0, 0))
    )
    live.put(SHOP, stuck, running, old)
    before = live.current()
    begun = live.put(terminating(SHOP))
    live.kube("undelete", "ns", "shop", "-y")
    assert [(row[1], row[3]) for row in live.rows()[begun + 1 :]] == [(key_of(stuck), 1), (key_of(stuck), 0)]
    assert live.current() == before


# Order.


def test_a_definition_comes_back_with_its_objects_and_what_they_owned(live, file):
    bowl = thing("Secret", "shop/bowl", owned_by(TOM))
    live.put(SHOP, CATS, TOM, bowl, thing("Secret", "shop/other"))
    live.delete(thing("Secret", "shop/other"))
    before = live.current()
    live.put(terminating(CATS))
    live.delete(TOM, bowl, CATS)
    assert not live.kube("undelete", "crd", "cats.example.com", "-y").stderr
    assert live.current() == before
    rows = live.rows()[-4:]
    assert [row[1] for row in rows] == [key_of(one) for one in (CATS, TOM, bowl, bowl)]
    assert ["ownerReferences" in decode(row[7]).object["metadata"] for row in rows[2:]] == [False, True]
    file.put(SHOP)
    live.kube("restore", file.path, "-y")
    assert [row[1] for row in live.rows()[-3:]] == [key_of(one) for one in (TOM, bowl, CATS)]


def random_objects(choice):
    """Objects with random owners, under names in random order, and so large that they need several statements."""
    objects, owners = [SHOP], []
    for number in choice.sample(range(100, 200), 14):
        metadata = {"annotations": {"filling": "x" * choice.choice([1, 9000])}}
        metadata |= owned_by(choice.choice(owners)) if owners and choice.random() < 0.5 else {}
        kind = choice.choice(["example.com/v1/Cat", "ConfigMap", "claim", "ServiceAccount"])
        if kind == "claim":
            data = claim(f"c{number}", f"v{200 - number}", **metadata)
            objects += [data, volume(data)]
            continue
        owners.append(thing(kind, f"shop/n{number}", metadata))
        objects.append(owners[-1])
        if kind == "ServiceAccount":
            token = {"annotations": {"kubernetes.io/service-account.name": f"n{number}"}}
            objects.append(thing("Secret", f"shop/t{number}", token))
    return objects


@pytest.mark.sampled(3)
@pytest.mark.parametrize("seed", range(8))
def test_every_state_on_the_way_is_safe(live, file, seed):
    choice = random.Random(seed)
    wanted, present = random_objects(choice), deepcopy(random_objects(choice))
    for one in present[1:]:  # all of them were made since the backup, also those of the same name
        for holder in (one["metadata"], *one["metadata"].get("ownerReferences", []), dig(one, "spec", "claimRef")):
            if holder:
                holder["uid"] += "-new"
    file.put(*wanted)
    begun = live.put(*present)
    live.kube("restore", file.path, "-y")
    assert lost_on_the_way(live, begun) == set()
    for one in wanted:
        assert live.stored(one)["metadata"] == one["metadata"]
    assert all(live.stored(one) for one in present if one["kind"] == "PersistentVolume")
    assert "nothing to do" in live.kube("restore", file.path, "-y").stdout


def test_a_family_that_is_too_large_for_one_statement_is_written_in_order(live, file, sent):
    for table, uid in ((file, "old"), (live, "new")):
        begun = table.put(SHOP, TOM, *[thing("Secret", f"shop/s{n}", owned_by(TOM) | {"uid": uid}) for n in range(70)])
    live.delete(TOM)
    live.kube("restore", file.path, "-y")
    assert (len(sent), live.current(), lost_on_the_way(live, begun)) == (2, file.current(), set())


# What controllers derive.


def test_a_rollout_is_set_back_by_its_deployment_alone(live, file, after_the_plan):
    def released(number):
        replicas = thing("apps/v1/ReplicaSet", f"shop/web-{number}", owned_by(deployment("")))
        return replicas, thing("Pod", f"shop/web-{number}-a", owned_by(replicas))

    file.put(SHOP, deployment("app:v1", status={"observedGeneration": 1}), *released(1))
    live.put(SHOP, deployment("app:v2", 2), *released(2))
    after_the_plan(lambda: live.put(deployment("app:v2", 2, status={"observedGeneration": 2})))
    assert live.kube("restore", file.path).stdout.endswith("\nchanged 1 object\n")
    web = live.stored(deployment(""))
    assert web["spec"]["template"]["spec"]["containers"][0]["image"] == "app:v1"
    assert (web["metadata"]["generation"], web["status"]) == (3, {"observedGeneration": 2})
    assert [bool(live.stored(one)) for one in (*released(1), *released(2))] == [False, False, True, True]
    live.put(deployment("app:v1", 3))
    assert "nothing to do" in live.kube("restore", file.path).stdout


def test_a_field_that_we_cannot_decode_is_restored_too(live, file):
    for table, content in ((file, b"old"), (live, b"new")):
        table.put(SHOP)
        table.write("/registry/configmaps/shop/a", encode(thing("ConfigMap", "shop/a"), encode_field(99, content)))
    live.kube("restore", file.path, "-y")
    assert live.current() == file.current()


def test_a_write_between_our_reading_and_our_statement_makes_us_read_again(live, file, monkeypatch):
    file.put(SHOP, deployment("app:v1"), thing("ConfigMap", "shop/a"))
    begun = live.put(SHOP, deployment("app:v2", 2))
    insert = statements._insert

    def after_a_status(kine, ready, written):
        if live.revision() == begun:
            live.put(deployment("app:v2", 2, status={"replicas": 7}))
        return insert(kine, ready, written)

    monkeypatch.setattr(statements, "_insert", after_a_status)
    live.kube("restore", file.path, "-y")
    assert (live.revision(), live.stored(deployment(""))["status"]) == (begun + 3, {"replicas": 7})


# The second look.


def test_only_what_still_stands_is_called_done(live, file, while_it_waits):
    kept, removed, edited, fought = map(config, ["kept", "removed", "edited", "fought"])
    theirs = fought | {"data": {"a": "theirs"}}
    file.put(SHOP, kept, removed, edited, fought)
    live.put(SHOP, theirs)
    while_it_waits(lambda: (live.delete(removed), live.put(theirs, edited | {"data": {"a": "b"}})))
    done = live.kube("restore", file.path, "-y", code=1)
    assert done.stdout.endswith("\ncreated 2 objects\n")
    said = " ".join(done.stderr.split())
    assert said == Facts("undone", "shop/removed", "shop/fought", "shop/edited was written, but another")
    assert "shop/kept" not in said


def test_an_interrupt_while_it_waits_says_what_was_written(live, while_it_waits):
    def interrupt():
        raise Cancelled("interrupted")

    live.put(SHOP, claim(), volume(claim()))
    while_it_waits(interrupt)
    done = live.kube("delete", "pvc", "data-db-0", "-n", "shop", "-y", code=130)
    assert "set 1 volume to Retain, deleted 1 object" in " ".join(done.stderr.split())
    assert done.stdout == Facts("'disk' from Delete to Retain")


@pytest.mark.parametrize(("sound", "answer"), [([DB], "do only a part"), ([], "fail")])
def test_a_dry_run_says_that_a_damaged_backup_is_not_restored_in_full(live, file, sound, answer):
    live.put(SHOP)
    file.put(SHOP, *sound)
    file.write("/registry/configmaps/shop/broken", b"k8s\0\xff")
    done = live.kube("restore", file.path, "--dry-run", "-v", code=1)
    assert f"Nothing was changed. A real run would {answer}" in done.stderr
