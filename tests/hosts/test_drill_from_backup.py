"""All machines are lost, and only a backup is left. And restores into a cluster whose members have changed."""

import json
import time

import pytest

from tests.hosts import pages
from tests.hosts.applications import Application, Incus, Lxd, Shop
from tests.hosts.machines import Done, Host, Rack, power_on, reboot, wait_for
from tests.screens.commands import command_in

PAGE = "archive"
LATER = 120  # seconds; a member goes on trusting the others for a while

both = pytest.mark.parametrize("kind", [Incus, Lxd])


def example(application: Application, containing: str) -> str:
    names = {"incus": application.name} if isinstance(application, Incus) else {"shop": Shop.database}
    return pages.line(PAGE, containing, names)


def back_up(application: Incus) -> None:
    application.check()
    application.hosts[0].run(example(application, "backup db.bin incus.db"))


def restore(application: Incus, host: Host, code: int = 0) -> Done:
    return host.run(example(application, "restore --force incus.db") + " --yes", code=code)


def edit_backup(application: Incus, host: Host, sql: str) -> None:
    host.as_root(f"cd /home/op; rm -f {application.name}.db.json; sqlite3 -bail {application.name}.db", stdin=sql)


def lose_all_but(backup: str, hosts: list[Host], first_ip: int = 1) -> None:
    """Afterwards, the hosts are new, and the first has the backup again."""
    saved = hosts[0].as_root(f"tar -C /home/op -cz {backup} {backup}.json | base64").out
    for number, host in enumerate(hosts, first_ip):
        host.reinstall()
        host.set_ip(f"10.0.0.{number}")
    power_on(*hosts)
    hosts[0].as_root("base64 -d | tar -C /home/op -xz", stdin=saved)


def make_pool(application: Incus) -> None:
    for option in [*(f"--target {host.name}" for host in application.hosts), ""]:
        application.hosts[0].as_root(f"{application.client} storage create local dir {option}")


def check_after_reboot(application: Application) -> None:
    """One host at a time, because Incus gives up if it finds no leader within seconds of its start."""
    for host in application.hosts:
        if len(application.hosts) >= 3:
            application.wait_for_voters(3)
        reboot(host)
        application.check(host)
    if isinstance(application, Incus):
        application.wait_until_online()
    application.check()


@both
@pytest.mark.parametrize("is_alike", [True, False], ids=["alike", "other addresses and order, large"])
def test_a_rebuilt_cluster_gets_its_objects_back(rack: Rack, kind: type[Incus], is_alike: bool) -> None:
    old = kind(rack.add(3))
    one, two, three = old.hosts
    volume = f"{kind.client} storage volume"
    make_pool(old)
    one.as_root(f"{volume} create local files --target n2")
    one.as_root(f"{kind.client} init --empty web --storage local --target n3 --config security.privileged=true")
    back_up(old)
    lose_all_but(f"{kind.name}.db", old.hosts, 1 if is_alike else 2)

    assert {"n2|10.0.0.2:8443", "local|dir"} <= set(one.run(example(old, "--directory incus.db")).out.split())
    new = kind([one, two, three] if is_alike else [three, one, two])
    new.continue_from(old)
    make_pool(new)
    if not is_alike:  # so that it is restored in batches
        edit_backup(new, one, "CREATE TABLE large (b);" + "INSERT INTO large VALUES (zeroblob(100000));" * 175)
    assert "keeps the present ones" in restore(new, one).err
    for host in new.hosts:
        host.run(example(new, "sudo systemctl restart incus"))
    time.sleep(LATER if is_alike else 0)
    check_after_reboot(new)
    # Right after a start, members do not pass requests on to each other yet.
    assert three.as_root(f"{kind.client} list -f csv -c nL").out.split() == ["web,n3"]
    three.as_root(f"{kind.client} delete web")
    assert [found["location"] for found in json.loads(one.as_root(f"{volume} list local -f json").out)] == ["n2"]
    two.as_root(f"{volume} delete local files --target n2; {volume} create local files --target n2")
    wait_for(lambda: one.run(f"sudo dqshell -C {kind.name} health", code=None).code == 0, "a green cluster")


def test_a_rebuilt_service_gets_its_objects_back(shop: Shop) -> None:
    one = shop.hosts[0]
    shop.check()  # so it has more objects than the new one writes while it is built
    one.run(example(shop, "backup shop shop.db"))
    lose_all_but(f"{shop.database}.db", shop.hosts)
    new = Shop(shop.hosts)
    new.continue_from(shop)
    one.run(example(new, "restore --force shop.db") + " --yes")
    time.sleep(LATER)
    check_after_reboot(new)


@both
def test_a_member_that_joined_later_is_removed_and_joins_again(rack: Rack, kind: type[Incus]) -> None:
    one, two, three = rack.add(3)
    application = kind([one, two])
    back_up(application)
    application.join(three, one)
    application.hosts.append(three)
    application.wait_for_voters(3)
    one.run(command_in(restore(application, one, code=7).err, "cluster remove"))
    assert "keeps the present ones" not in restore(application, one).err
    application.join(three, one)
    check_after_reboot(application)


@both
def test_members_that_were_renamed_or_have_left(rack: Rack, kind: type[Incus]) -> None:
    application = kind(rack.add(3))
    one = application.hosts[0]
    one.as_root(f"{kind.client} cluster rename n2 former")
    back_up(application)
    one.as_root(f"{kind.client} cluster rename former n2; {kind.client} cluster remove n3")
    application.hosts.pop().cut_power()
    said = restore(application, one).err
    assert "n2 gets the instances and settings that former has" in said
    one.run(command_in(said, "cluster remove"))
    check_after_reboot(application)


@both
def test_a_member_with_another_name_and_address_is_renamed(rack: Rack, kind: type[Incus]) -> None:
    old = kind(rack.add(1))
    [one] = old.hosts
    back_up(old)
    lose_all_but(f"{kind.name}.db", [one], first_ip=5)
    new = kind([one])
    new.continue_from(old)
    one.as_root(f"{kind.client} cluster rename n1 other")
    assert "needs members named n1" in restore(new, one, code=7).err
    one.as_root(f"{kind.client} cluster rename other n1")
    restore(new, one)
    check_after_reboot(new)


@both
def test_the_backup_of_an_unclustered_server_fits_a_cluster_of_one(rack: Rack, kind: type[Incus]) -> None:
    [one] = rack.add(1)
    one.as_root(f"systemctl start {kind.units}; {kind.client} profile create old")
    one.run(f"sudo dqshell backup db.bin {kind.name}.db --directory /var/lib/{kind.name}/database/global")
    lose_all_but(f"{kind.name}.db", [one])
    new = kind([one])
    new.acknowledged.append("old")
    restore(new, one)
    check_after_reboot(new)


@both
def test_restored_settings_count_after_the_advised_restart(rack: Rack, kind: type[Incus]) -> None:
    application = kind(rack.add(1))
    [one] = application.hosts
    config, key = f"{application.client} config", "images.auto_update_interval"
    one.as_root(f"{config} set {key}=12")
    back_up(application)
    one.as_root(f"{config} set {key}=99")
    [restart] = [line for line in restore(application, one).err.splitlines() if line.startswith("  sudo")]
    assert one.as_root(f"{config} get {key}").out.strip() == "99"
    one.run(restart)
    assert one.as_root(f"{config} get {key}").out.strip() == "12"


@both
def test_backups_of_other_releases(rack: Rack, kind: type[Incus]) -> None:
    """The hosts have only one release, so the file is edited."""
    application = kind(rack.add(2))
    one = application.hosts[0]
    back_up(application)
    edit_backup(application, one, "UPDATE nodes SET api_extensions = api_extensions + 1")
    assert "present API versions" in restore(application, one).err
    check_after_reboot(application)

    one.run(f"rm -f {kind.name}.db")
    back_up(application)
    older = "UPDATE schema SET version = version - 1; UPDATE nodes SET schema = schema - 1;"
    if kind is Lxd:  # its last migration has made these; that of Incus can be repeated
        older += "DROP TABLE networks_zones_records_config; DROP TABLE networks_zones_records"
    edit_backup(application, one, older)
    assert "at the same time" in restore(application, one).err
    for host in application.hosts:
        host.as_root(f"systemctl restart --no-block {kind.name}")
    query = f"{kind.admin} waitready --timeout 10; {kind.admin} sql global 'SELECT count(*) FROM schema'"
    wait_for(lambda: "2" in one.as_root(query, code=None).out.split(), "the migration", 180)
    application.check()
