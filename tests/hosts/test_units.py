"""The guides to monitoring and to the archive, the hand-over at shutdown, and sudo, on machines with systemd."""

import json
import re
import time

from tests.hosts import pages
from tests.hosts.applications import Incus, Shop
from tests.hosts.machines import Host, power_on, reboot, wait_for

SYSTEM_FILE = "/etc/dqshell/config.toml"
PROD = {"microk8s": "prod", "lxd": "prod", "library": Shop.database}
CONFIGURATION = ("reaching", "[clusters.prod]", PROD)


def configure(host: Host) -> None:
    host.run(pages.line("reaching", "sudo mkdir"))
    host.run(f"sudo tee {SYSTEM_FILE}", stdin=pages.block(*CONFIGURATION))


def state(host: Host, unit: str) -> str:
    """Whether the unit is active or has failed, once the boot is over."""
    host.as_root("systemctl is-system-running --wait", code=None)
    return host.as_root(f"systemctl is-active {unit}", code=None).out.strip()


def served(host: Host) -> dict[str, float]:
    """What node_exporter serves from files."""
    host.as_root("systemctl start prometheus-node-exporter")
    text = wait_for(
        lambda: host.as_root("curl -sg 'localhost:9100/metrics?collect[]=textfile'", code=None).out, "metrics"
    )
    samples = {name: float(value) for name, value in re.findall(r"(?m)^((?:dqlite|node_textfile)_.*) (\S+)$", text)}
    assert samples.pop("node_textfile_scrape_error") == 0
    return samples


def alerts(host: Host, minutes: int = 1) -> set[str]:
    """The manual's alerts that fire according to promtool, if the metrics stay as they are for so many minutes."""
    origin = time.time() - 600  # promtool's clock begins at 0, and its tenth minute is now
    series = [
        {"series": name, "values": f"{value - origin if re.search('timestamp|mtime', name) else value:.0f}x60"}
        for name, value in served(host).items()
    ]
    query = {"expr": 'ALERTS{alertstate="firing"}', "eval_time": f"{10 + minutes}m", "exp_samples": []}
    test = {"interval": "1m", "input_series": series, "promql_expr_test": [query]}
    host.write("/tmp/rules.yml", pages.block("../reference/metrics", "groups:"))
    host.write("/tmp/test.yml", json.dumps({"rule_files": ["rules.yml"], "tests": [test]}))
    done = host.as_root("promtool test rules /tmp/test.yml", code=None)
    firing = set(re.findall(r'alertname="(\w+)"', done.text))
    assert bool(done.code) == bool(firing), done.text
    return firing


def mail(host: Host) -> str:
    return host.as_root("cat /var/mail/*", code=None).out


def test_the_units_work_after_a_boot_at_which_the_cluster_was_down(shop: Shop) -> None:
    one, two, three = shop.hosts
    handover = pages.block("reboots", "dqshell-handover@", PROD)
    mailer = pages.block("monitoring", "dqshell-events@", PROD)

    # At first, only the user knows the cluster.
    three.run("mkdir -p .config/dqshell; cat >.config/dqshell/config.toml", stdin=pages.block(*CONFIGURATION))
    assert SYSTEM_FILE in three.run("sudo dqshell -C prod leader", code=2).err
    three.run("sudo -E dqshell -C prod leader")
    for command in handover, mailer:
        assert "failed" in three.run(command, code=None).err
    assert state(three, "dqshell-handover@prod") == "failed"
    wait_for(lambda: SYSTEM_FILE in three.as_root("journalctl -u dqshell-handover@prod").out, "the advice")

    configure(three)
    three.run("sudo dqshell -C prod leader")
    three.run(handover)
    three.run(mailer)
    three.run(pages.line("reboots", "describe self", PROD))
    for host in one, two:
        host.cut_power()
    three.as_root("systemctl disable networking")
    reboot(three)
    assert state(three, "dqshell-handover@prod") == state(three, "dqshell-events@prod") == "active"
    three.as_root("systemctl enable --now networking; systemctl restart shop")
    power_on(one, two)
    shop.check()
    wait_for(lambda: "dqlite: node_back" in mail(three), "a mail")

    # The stock shell notes who leads before the application is told to stop.
    note = f"[Service]\nExecStop=sh -c 'dqlite -s {shop.servers} demo .leader >/var/lib/shop/leader'\n"
    three.write("/etc/systemd/system/shop.service.d/note.conf", note)
    three.as_root("systemctl daemon-reload")
    shop.wait_for_voters(3)
    three.run("dqshell -C prod --no-readonly transfer --yes self")
    assert shop.leader() is three
    reboot(three)
    assert three.as_root("cat /var/lib/shop/leader").out.strip() in map(shop.address, (one, two))
    shop.check()


def test_an_upgrade_restarts_the_watch_and_leaves_the_leadership(shop: Shop) -> None:
    host = shop.leader()
    configure(host)
    host.run(pages.block("reboots", "dqshell-handover@", PROD))
    host.run(pages.block("monitoring", "dqshell-events@", PROD))

    def runs() -> list[str]:
        return host.as_root("systemctl show -P InvocationID dqshell-events@prod dqshell-handover@prod").out.split()

    watch, handover = runs()
    host.run("sudo dpkg --install dqshell_*.deb")
    wait_for(lambda: watch not in runs() and state(host, "dqshell-events@prod") == "active", "a new watch")
    assert handover in runs()
    assert shop.leader() is host


def test_timers_that_fail_or_are_gone_raise_alerts(incus: Incus) -> None:
    one, _, three = incus.hosts
    names = {"microk8s": "incus", "lxd": "incus"}
    healthy = 'dqlite_healthy{cluster="incus"}'
    one.run(pages.block("reboots", "dqshell-handover@", names))
    one.run(pages.block("monitoring", "dqshell-events@", names))
    one.run(pages.block("monitoring", "enable --now dqshell-metrics@", names))
    one.run(pages.block("archive", "enable --now", names))
    assert alerts(one) == set()
    reboot(one)
    incus.check()
    for unit in "handover@incus", "events@incus", "metrics@incus.timer", "archive@incus.timer":
        assert state(one, f"dqshell-{unit}") == "active"

    def measured() -> dict[str, float]:
        one.as_root("systemctl start dqshell-metrics@incus", code=None)
        return served(one)

    wait_for(lambda: measured()[healthy] == 1, "a green cluster")
    one.write(SYSTEM_FILE, "a mistake")
    wait_for(lambda: healthy not in measured(), "the end of the old metrics")
    one.as_root(f"rm {SYSTEM_FILE}")
    three.cut_power()
    wait_for(lambda: measured().get('dqlite_failures_tolerated{cluster="incus"}') == 0, "a degraded cluster")
    assert "DqliteToleratesNoFailure" in alerts(one)
    wait_for(lambda: f"{incus.address(three)} does not answer" in mail(one), "a mail")

    one.run("sudo dpkg --remove dqshell")
    assert one.as_root("systemctl list-units -q --state=running,waiting,activating 'dqshell*'").out == ""
    assert healthy not in served(one)
    assert alerts(one, 6) == {"DqliteMetricsAreOld"}
    one.run("sudo dpkg --purge dqshell")
    assert served(one) == {}
    assert one.as_root("find /etc -name 'dqshell-*'").out == ""


def test_an_unknown_application_is_watched_archived_and_restored(shop: Shop) -> None:
    one = shop.hosts[0]
    configure(one)
    shop.check()
    for text in "dqshell health -q --wait 0", "-f prometheus | grep", "dqshell compare", "report >":
        one.run("export DQSHELL_CLUSTER=prod; " + pages.line("monitoring", text, {**PROD, "sandbox": "prod"}))
    one.run(pages.block("monitoring", "enable --now dqshell-metrics@", PROD))
    assert served(one)['dqlite_healthy{cluster="prod"}'] == 1
    one.run(pages.block("monitoring", "disable --now", PROD))
    assert served(one) == {}

    enable = pages.block("archive", "enable --now", PROD)
    one.run(enable, code=1)  # FROM is missing
    assert alerts(one) == {"DqliteArchiveIsOld"}
    one.as_root("mkdir /backup")
    override = pages.block("archive", "[Service]", PROD) + f"Environment=FROM={shop.directory(one)}\n"
    one.run(pages.line("archive", "systemctl edit", PROD) + " --stdin", stdin=override)
    one.as_root("systemctl stop dqshell-archive@prod.service")  # the timer may just have started it without FROM
    one.run(enable)
    assert alerts(one) == set()
    one.run("sudo " + pages.line("archive", "--accept-gaps", PROD))
    one.run(pages.line("archive", "--verify saved", {"saved": "/backup/prod"}))

    names = {**PROD, "books": "model", "node1": shop.directory(one), "title": "key"}
    script = re.findall(r"(?m)^\$ (.*)$", pages.block("archive", "DELETE FROM books", names))
    variables = f"DQSHELL_SERVERS={shop.servers} DQSHELL_DATABASE={shop.database}"
    one.write("/srv/mistake.sh", "\n".join(script))
    one.run(f"export {variables}; cd /srv; sudo -E bash -e mistake.sh")
    shop.check()

    # Neither that nor a drain under sudo -E is in the way of the user's own.
    for sudo in "sudo -E", "":
        one.run(f"export {variables}; {sudo} dqshell drain --yes self && {sudo} dqshell undrain --yes self")
        assert one.as_root("find /home/op -user root").out == ""
