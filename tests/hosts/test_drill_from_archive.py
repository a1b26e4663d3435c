"""All machines are lost. An archive, the guide and the steps that `recover` prints bring the application back."""

import re
import time

import pytest

from tests.facts import Facts
from tests.hosts import pages
from tests.hosts.applications import Application, Incus, Lxd, Shop
from tests.hosts.machines import Host, Rack, power_on, reboot
from tests.screens.commands import command_in, commands_in

SETTLING = 120  # seconds; members that distrust each other may seem well at first


def archive_by_timer(application: Application, host: Host, with_keys: bool) -> str:
    """Returns the folder of the archive."""
    name = application.name if isinstance(application, Incus) else "shop"
    settings = "[Service]\n"
    if with_keys:
        settings += pages.line("archive", "OPTIONS=") + "\n"
    if isinstance(application, Shop):
        settings += f"Environment=FROM={application.directory(host)}\n"
    host.write(f"/etc/systemd/system/dqshell-archive@{name}.service.d/override.conf", settings)
    host.run(pages.block("archive", "enable --now", {"microk8s": name}))
    verified = host.run(pages.line("archive", "--verify /var/backups", {"incus": name}))
    assert ("can be brought back" in verified.out) == with_keys
    return f"/var/backups/dqshell/{name}"


def lose_all_but(application: Application, host: Host, folder: str) -> None:
    """The folder comes back as ~/saved, without its owners and modes, as from an object store."""
    host.as_root("systemctl stop 'dqshell-archive@*'")  # tar fails if the folder changes
    packed = host.as_root(f"set -o pipefail; tar -c -C {folder} . | base64").out
    for lost in application.hosts:
        lost.reinstall()
    power_on(*application.hosts)
    host.run("mkdir saved; base64 -d | tar -x -C saved; chmod -R a+rX saved", stdin=packed)
    if isinstance(application, Incus):  # a new installation makes a database and a certificate of its own
        application._enable(host)
        host.as_root(f"{application.client} profile list")
    else:
        application.configure(host)
        # systemd would otherwise mend the owner of all that is in there.
        host.as_root("install -d -o shop -g shop -m 700 /var/lib/shop")


def recover(application: Application, host: Host) -> list[str]:
    commands = pages.block("archive", "cp -r saved", {"10.0.0.2:8443": application.address(host)})
    commands = commands.replace("recover", "recover --yes")  # a reader answers the question on a terminal
    return re.findall(r"(?m)^\d+\. (.*)$", host.run(f"set -e\n{commands}").out)


def follow(application: Application, host: Host, step: str) -> None:
    if step.startswith("Add new nodes"):
        for other in application.hosts:
            if other is not host:
                application.join(other, host)
    elif "must never start with the old data" in step:
        pass  # that data was lost with its machines
    elif commands_in(step):
        host.run(command_in(step))
    elif step.startswith("Start"):
        host.run(f"sudo systemctl start {application.units}")
    else:
        assert step.startswith("Install"), step


def check_after_a_reboot(application: Application) -> None:
    """One host at a time, because LXD gives up if it finds no leader within 10 seconds of its start."""
    for host in application.hosts:
        application.wait_for_voters(3)
        reboot(host)
        application.check(host)
    application.check()
    application.wait_for_voters(3)
    assert set(application.roles()) == set(map(application.address, application.hosts))
    if isinstance(application, Incus):
        application.wait_until_online()


def mount_a_disk(application: Application, host: Host) -> None:
    """Make the data directory a mount point, also after a reboot. It keeps what a new installation has put there."""
    directory = application.directory(host)
    host.as_root(f"""
        systemctl stop {application.units}
        cp -a {directory} /srv/disk
        find {directory} -mindepth 1 -delete
        echo '/srv/disk {directory} none bind' >>/etc/fstab
        systemctl daemon-reload
        mount {directory}""")


@pytest.mark.parametrize(
    ("kind", "has_own_disk"),
    [(Incus, False), (Incus, True), (Lxd, False), (Shop, False)],
    ids=["Incus", "Incus on its own disk", "Lxd", "Shop"],
)
def test_an_archive_brings_the_application_back(rack: Rack, kind: type[Application], has_own_disk: bool) -> None:
    application = kind(rack.add(3))
    host = application.hosts[1]
    application.check()
    lose_all_but(application, host, archive_by_timer(application, host, with_keys=True))
    if has_own_disk:
        mount_a_disk(application, host)
    for step in recover(application, host):
        follow(application, host, step)
    time.sleep(SETTLING)
    check_after_a_reboot(application)
    assert host.as_root(f"find {application.directory(host)} -maxdepth 0 -perm /go=rwx").out == ""
    if has_own_disk:
        host.as_root(f"mountpoint {application.directory(host)}; ls /srv/disk/metadata?")


def test_the_keys_may_be_saved_elsewhere(incus: Incus) -> None:
    host = incus.hosts[0]
    incus.check()
    keys = host.as_root("tar -c -C /var/lib/incus server.key cluster.key | base64").out
    lose_all_but(incus, host, archive_by_timer(incus, host, with_keys=False))
    for step in recover(incus, host):
        assert "within seconds" not in step
        if "has the member's former" in step:
            assert step == Facts("server.key", "cluster.key", "/var/lib/incus")
            host.run("base64 -d | sudo tar -x -C /var/lib/incus", stdin=keys)
        elif not step.startswith("Find"):
            follow(incus, host, step)
    check_after_a_reboot(incus)


def test_without_the_keys_the_archive_serves_as_a_backup(rack: Rack) -> None:
    old = Lxd(rack.add(3))
    host = old.hosts[0]
    old.check()
    lose_all_but(old, host, archive_by_timer(old, host, with_keys=False))
    follow(old, host, recover(old, host)[1].replace("FILE", "lxd.db"))
    Lxd(old.hosts)  # a new cluster, which must get what the old one has acknowledged
    host.run("sudo dqshell -C lxd restore --force --yes lxd.db db.bin")
    check_after_a_reboot(old)
