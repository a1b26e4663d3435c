"""A spare that is down stops the deletion of a database, but no VACUUM."""

import pytest

from dqshell.driver import Session
from dqshell.errors.classes import EndangersServer
from tests.driver.nodes import Notices
from tests.facts import Facts


@pytest.mark.servers(since="1.18.3")
def test_vacuum_runs_and_names_the_spare_that_was_not_checked(fresh_cluster):
    cluster, notices = fresh_cluster(1, spares=1), Notices()
    with Session(cluster.addresses[:1], "d", create=True, listener=notices) as session:
        session.run("CREATE TABLE t (n)")
        session.run("VACUUM")
        assert Facts("not checked") not in notices.heard
        cluster.kill(2)
        session.run("VACUUM")
        assert Facts(cluster.addresses[1], "not checked") in notices.heard
        with pytest.raises(EndangersServer):
            session.delete_database()
