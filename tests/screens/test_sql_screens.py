"""The screens of SQL, and of a database's size and history."""

from __future__ import annotations

import pytest


@pytest.mark.servers(since="1.18.3")
def test_vacuum(desk):
    desk.prepare('dqshell shop "CREATE TABLE old (a); DROP TABLE old"')
    desk.check("vacuum", "dqshell shop VACUUM", most_words=60)
