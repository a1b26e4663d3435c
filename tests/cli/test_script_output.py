"""What a script shows with switches, or only to a person, on a simulated cluster."""

from dqshell.commands.sql.interpreter import Interpreter
from tests.cli.conftest import Program
from tests.driver.simulated import SimulatedCluster
from tests.memory import Shell, console


def test_changes_also_counts_the_statements_that_ran_as_a_batch(on_sim: Program, sim) -> None:
    inserts = "".join(f"INSERT INTO t VALUES ({number});\n" for number in range(20))
    done = on_sim("db", stdin=f"BEGIN;\n{inserts}COMMIT;\n.changes on\nDELETE FROM t WHERE a < 2;\n")
    assert sim.count("INSERT") < 20
    assert done.stdout == "changes: 2   total_changes: 22\n"


def test_timing_without_an_argument_toggles_the_timer(on_sim: Program) -> None:
    done = on_sim("db", stdin="\\timing\nSELECT 1;\nSELECT 2;\n\\timing\nSELECT 3;\n")
    assert (done.stdout, done.stderr.count("Run Time")) == ("1\n2\n3\n", 2)


def on_a_terminal(sim: SimulatedCluster, sql: str) -> str:
    return Shell(Interpreter(sim.session(), console(on_terminal=True))).run(sql)


def test_only_a_person_gets_a_query_plan_as_a_tree(on_sim: Program, sim) -> None:
    sql = "EXPLAIN QUERY PLAN SELECT 1;"
    assert on_a_terminal(sim, sql) == "QUERY PLAN\n`--SCAN CONSTANT ROW\n"
    assert on_sim("db", sql).stdout.endswith("|SCAN CONSTANT ROW\n")
