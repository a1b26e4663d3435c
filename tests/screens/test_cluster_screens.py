"""The screens of the commands that look at a cluster, or change it."""

from __future__ import annotations

import pytest

from tests.screens.desk import A, B, C, D

pytestmark = pytest.mark.timing  # a plan prefers the nodes that answer quickly


def test_a_healthy_cluster(desk):
    desk.check("health-green", "dqshell health", most_words=25)
    desk.check("nodes", "dqshell nodes")
    desk.check("leader", "dqshell leader")
    desk.check("compare", "dqshell compare")
    desk.check("plan", f"dqshell plan remove {C}")
    desk.check("transfer", f"dqshell transfer {B}", "y")
    desk.check("without-terminal", f"dqshell remove {C} </dev/null")


def test_a_reboot(desk):
    desk.check("drain", f"dqshell drain {A}", "y", most_words=60)
    desk.prepare(f"dqshell transfer --yes {B}; dqshell sandbox stop 1")
    desk.check("health-reboot", "dqshell health", most_words=55)
    desk.check("drain-refused", f"dqshell drain {C}", most_words=50)
    desk.prepare("dqshell sandbox start 1")
    desk.check("undrain", f"dqshell undrain {A}", "y")


def test_a_dead_node(desk):
    desk.prepare("dqshell sandbox kill 3")
    desk.check("health-down", "dqshell health", most_words=60)
    desk.check("nodes-down", "dqshell nodes")
    desk.type("dqshell shop")
    desk.check("prompt-health", ".health")
    desk.type(".quit")
    desk.check("remove-dead", f"dqshell remove {C}", "y", most_words=40)
    desk.prepare("dqshell sandbox kill 2; while dqshell leader --wait 0; do :; done")
    desk.check("health-no-quorum", "dqshell health --wait 0")


def test_a_fourth_node(with_spare):
    desk = with_spare
    desk.check("assign", f"dqshell assign {D} standby", "y")
    desk.check("drain-with-stand-by", f"dqshell drain {C}", "y")
    desk.prepare("dqshell sandbox stop 3; dqshell sandbox start 3")
    desk.check("undrain-with-stand-by", f"dqshell undrain {C}", "y")
    desk.prepare(f"dqshell remove --yes {D}")
    desk.type("id=$(dqshell sandbox status | awk -F'|' '$1 == 4 {print $2}')")
    desk.check("add", f"dqshell add {D} --id $id --role voter", "y", most_words=40)


def test_a_rolling_restart(with_spare):
    script = with_spare.home / "restart"
    script.write_text("#!/bin/sh\ndqshell sandbox stop $NODE; dqshell sandbox start $NODE\n")
    script.chmod(0o755)
    with_spare.check("rolling-restart", "dqshell rolling-restart --exec ./restart --stable 0", "y")
