"""The code that says what a recovery loses, takes transactions back, and writes Kubernetes' objects."""

from tests.mutants.area import Area

RECOVERY = "losses node_directory plan_lines planning recovery".split()
RECOVERY_TESTS = "losses recovery_plan recovery_dangers recovery_files recovery placing".split()
UNDO = "checks parents later identity script result side_effects findings plan signature timestamps".split()
KUBE = "statements order second_look volumes obstacles steps draft plans deletion restoration undeletion".split()
KUBE += "declared references editing ownership old_policies omissions pods".split()
UNDO_TESTS = "identity references script triggers later reasons steps signature timestamps".split()
KUBE_TESTS = "statements plans choices write controllers editing malformed restoration undeletion advice".split()

AREAS = {
    "losses": Area(
        sources={f"dqshell/tools/recovery/{name}.py": "*" for name in RECOVERY},
        tests=[f"tests/tools/recovery/test_{name}.py" for name in RECOVERY_TESTS],
    ),
    "undo": Area(
        sources={f"dqshell/tools/history/undo/{name}.py": "*" for name in UNDO},
        tests=[
            "tests/tools/history/test_undo.py",
            *(f"tests/tools/history/test_undo_{name}.py" for name in UNDO_TESTS),
        ],
    ),
    "kube": Area(
        sources={f"dqshell/tools/kube/writing/{name}.py": "*" for name in KUBE} | {"dqshell/system/ordering.py": "*"},
        tests=["tests/system/test_ordering.py", *(f"tests/tools/kube/test_{name}.py" for name in KUBE_TESTS)],
    ),
}
