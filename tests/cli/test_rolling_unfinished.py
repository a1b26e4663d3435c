"""rolling-restart: a command that may have failed, and what `health` says of a run that has stopped."""

import json
import shlex
import signal

import pytest

from dqshell.cluster.maintenance.rolling.command import running_pid
from dqshell.errors import Refused
from dqshell.output.console import Console
from tests.cli.test_rolling_restart import site
from tests.cluster.reboots import restart
from tests.driver.nodes import wait_until
from tests.facts import Facts

__all__ = ["site"]

pytestmark = pytest.mark.slow


def stop_at(site, node, *words):
    """Leave a run whose command has been started for this node, which still runs."""
    site.reboot = lambda _, process: process.send_signal(signal.SIGINT)
    assert site.roll(node, "--no-proof", *words).code == 130
    process = json.loads(site.state_file.read_text())["turn"]["process"]
    wait_until(lambda: running_pid(process) is None, "the command does not end")


def roll_until_warned(site, node, monkeypatch, *words):
    """The machine goes down only when dqshell has said that it still runs."""
    warning = Console.warning

    def restart_then(console, text):
        warning(console, text)
        if "still runs" in text:
            restart(site.cluster, node)

    monkeypatch.setattr(Console, "warning", restart_then)
    monkeypatch.setattr("dqshell.cluster.maintenance.rolling.restart._FAILURE_GRACE_SECONDS", 0.2)
    options = "--no-proof", "--stable", "0", "--wait", "60", "--exec", site.command
    return site.run("rolling-restart", "-q", node, *options, *words)


@pytest.mark.parametrize("is_second_run", [False, True])
def test_it_says_that_the_node_still_runs_and_a_slow_shutdown_succeeds(site, monkeypatch, is_second_run):
    node = site.follower
    if is_second_run:
        stop_at(site, node)
    done = roll_until_warned(site, node, monkeypatch, "--yes")
    assert (done.code, site.asked) == (0, [node]), done
    assert done.stderr == Facts(f"{node} still runs", "restart the node yourself", "--start-over")


@pytest.mark.parametrize(("answer", "commands"), [("yes", 2), ("no", 1), ("yes, after the restart", 1)])
def test_a_person_decides_whether_the_command_is_repeated(site, monkeypatch, answer, commands):
    def confirm(_, question, _plan=()):
        if "runs again" in question and answer == "no":
            raise Refused("cancelled")
        if "runs again" in question and answer != "yes":
            restart(site.cluster, node)

    node = site.follower
    stop_at(site, node)
    monkeypatch.setattr(Console, "will_ask", True)
    monkeypatch.setattr(Console, "confirm", confirm)
    done = roll_until_warned(site, node, monkeypatch)
    assert (done.code, site.asked) == (0, [node] * commands), done


def test_health_names_the_command_that_continues_the_run(site):
    def warnings():
        return json.loads(site.run("health", "-f", "json").stdout)[0]["warnings"]

    node = site.follower
    stop_at(site, node, "--ready", "true")
    restart(site.cluster, node)
    wait_until(lambda: site.run("health").code == 0, "the node does not follow")
    facts = json.loads(site.state_file.read_text())

    released = {key: value for key, value in facts.items() if key not in ("words", "has_agent")}
    site.state_file.write_text(json.dumps(released))
    assert warnings() == [Facts("unfinished", "add again", site.command)]
    site.state_file.write_text(json.dumps({**facts, "updated": facts["updated"] - 2 * 86400}))
    assert warnings() == [], "a run would restart the node again"

    site.state_file.write_text(json.dumps(facts))
    [warning] = warnings()
    assert warning == Facts("unfinished", "on this machine", "--ready true", "--no-proof")
    done = site.run(*shlex.split(warning.partition("run: dqshell")[2]), "--yes")
    assert (done.code, site.asked, warnings()) == (0, [node], []), done
