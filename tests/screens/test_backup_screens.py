"""The screens of backups."""

from __future__ import annotations


def test_a_backup_and_its_restore(desk):
    desk.check("backup", "dqshell backup shop.db")
    desk.prepare('dqshell shop "CREATE TABLE people (name)"')
    desk.check("restore", "dqshell restore --force shop.db shop", "y")
