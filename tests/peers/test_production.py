"""One scene of `./dev campaign production`."""

from functools import partial
from random import Random

import pytest

from tests.cli.program import command
from tests.partitions.switch import obstacle
from tests.soak.production import campaign, failover
from tests.twin.releases import launcher_of

pytestmark = [pytest.mark.peers, pytest.mark.timeout(600)]


def test_commands_with_default_options_ride_through_a_failover() -> None:
    if reason := obstacle():
        pytest.skip(reason)
    scene = partial(failover.play, fault="kill", random=Random(1), is_lenient=True)
    findings = list(campaign.play([scene], command(), launcher_of("forky")))
    assert [(finding.subject, finding.reason) for finding in findings if finding.is_failure] == []
