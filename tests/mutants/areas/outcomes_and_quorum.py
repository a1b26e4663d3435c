"""The code that decides what became of a statement, and whether the cluster can do without a voter."""

from tests.mutants.area import Area

AREAS = {
    "outcomes": Area(
        sources={"dqshell/driver/sessions/outcome.py": "*", "dqshell/errors/base.py": "*"},
        tests=["tests/driver/test_outcome.py", "tests/test_errors.py"],
    ),
    "quorum": Area(
        sources={"dqshell/cluster/quorum.py": "*", "dqshell/cluster/quorum_check.py": "*"},
        tests=["tests/cluster/test_quorum.py", "tests/cluster/test_quorum_check.py"],
    ),
}
