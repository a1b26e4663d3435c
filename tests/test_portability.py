"""No code uses what portable builds of Python lack.

Those of conda-forge, for example, are compiled against glibc 2.17 and old kernel headers. They lack what came later,
whatever the machine has. The names here were found by comparing `dir()` of their modules with those of a build on
Debian 12.
"""

import ast
import re

import pytest

from tests.cli.program import ROOT

pytestmark = pytest.mark.slow

MISSING = re.compile(
    r"""memfd_create | MFD_\w+ | F_(ADD|GET)_SEALS | F_SEAL_\w+
    | pidfd_\w+ | P_PIDFD | PIDFD_\w+
    | posix_spawnp?  # it exists, but refuses `setsid`; use subprocess
    | copy_file_range | RWF_\w+ | MADV_FREE | EPOLLEXCLUSIVE
    | TCP_NOTSENT_LOWAT | IPPROTO_MPTCP | SO_INCOMING_CPU | IPV6_(DONTFRAG|PATHMTU|RECVPATHMTU)""",
    re.VERBOSE,
)
MODULES = {"fcntl", "mmap", "os", "select", "signal", "socket"}


def missing_names(source):
    if not MISSING.search(source):  # parsing all files would take seconds
        return []
    names = []
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Attribute) and ast.unparse(node.value) in MODULES:
            names.append(node.attr)
        elif isinstance(node, ast.ImportFrom) and node.module in MODULES:
            names += [alias.name for alias in node.names]
    return list(filter(MISSING.fullmatch, names))


@pytest.mark.parametrize("source", ["os.memfd_create('a')", "from signal import pidfd_send_signal as send"])
def test_the_check_finds_a_missing_name(source):
    assert missing_names(source)


def test_no_code_uses_what_portable_builds_lack():
    files = [file for top in ("dqshell", "docs", "man", "packages", "tests") for file in (ROOT / top).rglob("*.py")]
    assert files
    assert [(file, name) for file in files for name in missing_names(file.read_text("utf-8"))] == []
