"""`./dev test --quick` starts no node, in whichever way a test asks for one."""

import os
import re
import subprocess
import sys

import pytest

from tests.conftest import ROOT

TESTS = """
import subprocess, sys
from dqshell.sandbox import node
from dqshell.sandbox.local import Sandbox

def test_nothing(): pass
def test_fixture(launcher): pass
def test_sandbox(): Sandbox.create("one", 1, port={port}).down()
def test_script(): subprocess.run([sys.executable, node.__file__])
def test_program():
    for words in ["up", "--nodes", "1", "--port", "{port}"], ["down"]:
        subprocess.run([sys.executable, "-m", "dqshell", "sandbox", *words, "--dir", "other"])
"""


@pytest.mark.slow
def test_a_test_that_wants_a_node_is_left_out_or_fails(tmp_path, free_port):
    (tmp_path / "test_some.py").write_text(TESTS.format(port=free_port))
    variables = {**os.environ, "PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    words = [sys.executable, "-m", "pytest", "-p", "tests.quick", "-v", "--basetemp", "temporary"]
    done = subprocess.run(words, cwd=tmp_path, env=variables, capture_output=True, text=True, check=False)
    outcomes = dict(re.findall(r"^test_some.py::test_(\w+) (\w+)", done.stdout, re.MULTILINE))
    assert outcomes == {"nothing": "PASSED", "sandbox": "SKIPPED", "script": "ERROR", "program": "ERROR"}, done.stdout
