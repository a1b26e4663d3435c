"""The screens of the commands that look at a cluster, or change it."""

import pytest

from tests.screens.desk import A, B, C, D

pytestmark = pytest.mark.timing  # a plan prefers the nodes that answer quickly

OF_THIS_MACHINE = [
    (r"\S+( voter \(0123\w+\), )\S+", rf"{C}\g<1>{B}"),  # they are sorted by their random ids
    (r"# dqshell report, .*", "# (the title and the time)"),
    (r"- dqshell .*\n.*libdqlite.*", "- (the versions)"),
    (r"(?<=ms \| )[^|]+", "from 1.18.3 on "),
]


def test_a_healthy_cluster(desk):
    desk.check("health-green", "dqshell health", most_words=25)
    desk.check("nodes", "dqshell nodes")
    desk.check("compare", "dqshell compare")
    desk.check("plan", f"dqshell plan remove {C}")
    desk.check("report", "dqshell report", varying=OF_THIS_MACHINE)
    desk.check("weight-dry-run", f"dqshell weight --dry-run {C} 10")
    desk.check("weight", f"dqshell weight {C} 10")
    desk.check("describe", f"dqshell describe {C}")
    desk.check("dry-run-nothing-to-do", f"dqshell assign --dry-run {C} voter")
    desk.check("dry-run-read-only", f"dqshell weight --readonly --dry-run {C} 0")
    desk.check("transfer-dry-run", f"dqshell transfer --dry-run {B}")
    desk.check("transfer", f"dqshell transfer {B}", "y")
    desk.check("without-terminal", f"dqshell remove {C} </dev/null")


def test_a_reboot(desk):
    desk.check("drain-dry-run", f"dqshell drain --dry-run {A}")
    desk.check("drain", f"dqshell drain {A}", "y", most_words=60)
    desk.prepare(f"dqshell transfer --yes {B}; dqshell sandbox stop 1")
    desk.check("health-reboot", "dqshell health", most_words=55)
    desk.check("drain-refused", f"dqshell drain {C}", most_words=50)
    desk.check("drain-dry-run-refused", f"dqshell drain --dry-run {C}")
    desk.check("undrain-dry-run-early", f"dqshell undrain --dry-run {A}")
    desk.prepare("dqshell sandbox start 1")
    desk.check("undrain", f"dqshell undrain {A}")


def test_a_dead_node(desk):
    desk.prepare("dqshell sandbox kill 3")
    desk.check("health-down", "dqshell health", most_words=60)
    desk.check("nodes-down", "dqshell nodes")
    desk.type("dqshell shop")
    desk.check("prompt-health", ".health")
    desk.type(".quit")
    desk.check("drain-dry-run-strict", f"dqshell drain --strict --no-proof --dry-run {C}")
    desk.prepare(f"dqshell drain --strict --no-proof --yes {C} && exit 1; test $? = 7")
    desk.check("remove-dry-run", f"dqshell remove --dry-run {C}")
    desk.check("remove-dead", f"dqshell remove {C}", "y", most_words=50)
    desk.prepare("dqshell sandbox kill 2; while dqshell leader --wait 0; do :; done")
    desk.check("health-no-quorum", "dqshell health --wait 0")
    desk.check("health-stopped-here", "dqshell health --wait 0 --directory ~/.local/state/dqshell/sandbox/node2")
    desk.prepare("dqshell sandbox start 2; dqshell --wait 60 shop 'CREATE TABLE back (x)'")  # as that has promised


def test_a_fourth_node(with_spare):
    desk = with_spare
    desk.check("assign-dry-run", f"dqshell assign --dry-run {D} standby")
    desk.check("assign", f"dqshell assign {D} standby", "y")
    desk.check("drain-dry-run-with-stand-by", f"dqshell drain --dry-run {C}")
    desk.check("drain-with-stand-by", f"dqshell drain {C}", "y")
    desk.prepare("dqshell sandbox stop 3; dqshell sandbox start 3")
    desk.check("undrain-dry-run", f"dqshell undrain --dry-run {C}")
    desk.check("undrain-with-stand-by", f"dqshell undrain {C}", "y")
    desk.prepare(f"dqshell remove --yes {D}")
    desk.type("id=$(dqshell sandbox status | awk -F'|' '$1 == 4 {print $2}')")
    desk.check("add-dry-run", f"dqshell add --dry-run {D} --id $id --role voter")
    desk.check("add", f"dqshell add {D} --id $id --role voter", "y", most_words=40)


def test_a_rolling_restart(with_spare):
    script = with_spare.home / "restart"
    script.write_text("#!/bin/sh\ndqshell sandbox stop $NODE; dqshell sandbox start $NODE\n")
    script.chmod(0o755)
    with_spare.check("rolling-restart-dry-run", "dqshell rolling-restart --exec ./restart --dry-run")
    with_spare.check("rolling-restart", "dqshell rolling-restart --exec ./restart --stable 0", "y")
