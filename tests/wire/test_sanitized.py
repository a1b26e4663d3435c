"""The compiled module reads and writes nothing that is not its own, whatever a server sends."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

from packages.hatch_build import SOURCE, compile_to

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parent.parent.parent
SEEDS = 3000

FUZZ = """
import random, sys
sys.path[:0] = [sys.argv[1], sys.argv[2]]
import _rows
from tests.wire import naive

FORMS = [
    (name, (b"<", b"|", b",", b">"), b";", b"NULL", ord(","), repr) for name in "list csv tsv json jsonl insert".split()
]
VALUES = [0, -(2**63), 2**63 - 1, 0.5, 1 / 3, -1e300, 5e-324, 1e15, float("inf"), float("nan"), "",
          "a,b", 'é"', "\\n\\\\",
          "x" * 300, b"", bytes(range(256)), None]
chance = random.Random(1)
made = 0
for seed in range(int(sys.argv[3])):
    rows = [[chance.choice(VALUES) for _ in range(3)] for _ in range(chance.randint(1, 5))]
    given = [tuple(bytearray(cell.encode()) if isinstance(cell, str) else cell for cell in row) for row in rows]
    assert _rows.encode(given, 1 << 20)[:-8] == naive.encode(["a", "b", "c"], rows)[32:-8]
    body = bytearray(naive.encode(["a", "b", "c"], rows))
    for _ in range(chance.randint(0, 4)):
        body[chance.randrange(32, len(body) - 8)] = chance.choice([0, 1, 3, 4, 0x44, 0x7F, 0xFF, chance.randrange(256)])
    cut = bytes(body[: chance.choice([len(body), chance.randrange(40, len(body) + 1, 8)])])
    made += _rows.decode(cut, 32, 3) is not None
    for form in FORMS:
        made += _rows.write(cut, 32, 3, form) is not None
print(made)
"""


def test_damaged_rows_are_read_within_their_bounds(tmp_path: Path) -> None:
    flags = ["-g", "-fsanitize=address,undefined", "-fno-sanitize-recover=undefined"]
    error = compile_to(tmp_path / "_rows.abi3.so", ROOT / SOURCE, *flags)
    if error:
        pytest.skip(f"cannot compile with sanitizers: {error[:200]}")
    library = subprocess.check_output(["cc", "-print-file-name=libasan.so"], text=True).strip()
    done = subprocess.run(
        [sys.executable, "-c", FUZZ, str(tmp_path), str(ROOT), str(SEEDS)],
        env={**os.environ, "LD_PRELOAD": library, "ASAN_OPTIONS": "detect_leaks=0", "PYTHONMALLOC": "malloc"},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr[-3000:]
    assert int(done.stdout) > SEEDS  # many are sound
