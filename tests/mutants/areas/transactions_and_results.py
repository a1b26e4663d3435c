"""The code that knows the state of a transaction, and that sees to results which nobody reads to their end."""

from tests.mutants.area import Area

TRANSACTION_TESTS = "tracking losses idle_rules lost_commits batches".split()
# These matter only when a process forks or ends. Their tests start programs, which do not have the mutant.
PROCESSES = "-*to_parent -_is_worker -_is_last_thread"

AREAS = {
    "transactions": Area(
        sources={
            "dqshell/driver/sessions/transaction.py": "*",
            "dqshell/driver/sessions/atomic.py": "*",
            "dqshell/driver/sessions/idle_timeout.py": "*",
            "dqshell/driver/sessions/other_writers.py": "* -*.watch -_Watches.*",
            "dqshell/driver/sessions/large_commits.py": "*",
        },
        tests=[
            "tests/driver/test_transaction.py",
            *(f"tests/driver/verdicts/test_{name}.py" for name in TRANSACTION_TESTS),
        ],
    ),
    "results": Area(
        sources={
            "dqshell/driver/node/cut_results.py": "*",
            "dqshell/driver/node/exchange.py": "*._close *.has_unread_results *.read_on *.discard *._arrived",
            "dqshell/driver/sessions/background.py": f"* {PROCESSES}",
            "dqshell/sqltext/result_size.py": "*",
        },
        tests=[
            "tests/driver/verdicts/test_unwanted_results.py",
            "tests/driver/verdicts/test_slow_readers.py",
            "tests/sqltext/test_result_size.py",
        ],
    ),
}
