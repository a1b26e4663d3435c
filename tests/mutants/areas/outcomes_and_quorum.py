"""The code that decides what became of a statement, and whether the cluster can do without a voter."""

from tests.mutants.area import Area

AREAS = {
    "outcomes": Area(
        sources={
            "dqshell/errors/base.py": "*",
            "dqshell/driver/sessions/outcome.py": "*",
            "dqshell/driver/sessions/settling.py": "*",
            "dqshell/driver/sessions/run.py": "*",
            "dqshell/driver/sessions/preparing.py": "*",
            "dqshell/driver/sessions/send_plan.py": "*",
            "dqshell/driver/sessions/wrapped_sending.py": "*",
            "dqshell/driver/sessions/sending.py": "*",
            "dqshell/driver/sessions/exactly_once/token.py": "*",
            "dqshell/driver/sessions/exactly_once/writes.py": "*",
            "dqshell/driver/sessions/exactly_once/in_doubt.py": "* -describe",
            # How rows are packed into statements decides only the speed.
            "dqshell/driver/pep249/executemany.py": (
                "* -_MAX_UNJOINED_ROWS -_SUBQUERY -*._run -*._may_join -*._values -*._take*"
            ),
            "dqshell/driver/bulk/insert.py": ("* -*.check -_SQLITE_ROW -*.add -*.extend -*_if_full"),
            "dqshell/driver/bulk/batch.py": "_ROW_ERRORS Batch.* InsertStatement.run InsertStatement.send",
        },
        tests=[
            "tests/driver/verdicts",
            "tests/driver/test_send_plan.py",
            "tests/driver/test_transaction.py",
            "tests/test_error_facts.py",
        ],
    ),
    "quorum": Area(
        sources={
            "dqshell/cluster/status/quorum.py": "* -*.__str__ -*.maintenance",
            "dqshell/cluster/membership/quorum_check.py": "*",
            "dqshell/cluster/leadership/elections.py": "*",
            "dqshell/cluster/status/elections_result.py": "*",
            "dqshell/cluster/readiness/write_probe.py": "*",
            "dqshell/cluster/readiness/catch_up.py": "*",
            "dqshell/cluster/leadership/transfer_guards.py": "*",
            "dqshell/cluster/leadership/old_leader.py": "*",
            "dqshell/cluster/leadership/transfer_request.py": "*",
            "dqshell/cluster/leadership/busy_locks.py": "*",
            "dqshell/cluster/leadership/write_locks.py": "*",
            "dqshell/cluster/readiness/roll_call.py": "*",
            "dqshell/cluster/status/leftover.py": "*",
            "dqshell/driver/quirks/write_lock.py": "*",
            "dqshell/cluster/planning/plan.py": "* -*.__str__ -Plan.lines -Plan.those_down",
        },
        tests=[
            "tests/cluster/verdicts",
            "tests/cluster/test_plan.py",
            "tests/cluster/test_catch_up.py",
            "tests/cluster/test_roll_call.py",
            "tests/cluster/test_write_locks.py",
        ],
    ),
}
