"""Time and memory for inputs of twice and ten times the size:  ./dev bench growth

Each input is of a kind that tempts a program to start over again and again. Ten times the size must take no more than
about ten times the CPU time; with the square, it would be a hundred. Where the server does the work, the time on the
clock counts instead.

Work that is slow for each item still grows evenly. So two cases are also compared with a bare program.
"""

import json
import sys
import tempfile
from pathlib import Path

from dqshell.driver import Session
from tests.bench import bare, big
from tests.data_directory.build import Home


def written(path, lines):
    with path.open("w") as file:
        file.writelines(lines)
    return str(path)


def damaged_segments(path, count):
    path.mkdir()
    data = Home(path).closed(1, 1).read_bytes()
    for number in range(2, count + 1):
        (path / f"{number:016}-{number:016}").write_bytes(data[:-1] + b"x")
    return [big.PROGRAM, "inspect", str(path)]


def brackets_in_a_query(path, count):
    file = written(path, ['[queries]\nlong = """SELECT\n', "[a],\n" * count, '1"""\n'])
    return [f"DQSHELL_CONFIG={file}", big.PROGRAM, "config", "check"]


def rejected_records(path, count):
    file = written(path, (f"0,taken {number},1.5,\n" for number in range(count)))
    return [big.PROGRAM, "import", big.DATABASE, file, "--table", "big", "--reject", f"{path}.bad"]


def records_under_a_key(path, count):
    records = (json.dumps({"id": number, "name": "x" * 20}) + "," for number in range(count))
    with path.open("w") as file:
        file.write('{"results": [')
        file.writelines(records)
        file.write("{}]}")
    return [big.PROGRAM, "import", big.DATABASE, str(path), "-f", "json", "--table", path.name]


def lines_of_comments(path, count):
    return [big.PROGRAM, big.DATABASE, "--read", written(path, (f"-- line {number}\n" for number in range(count)))]


def lines_of_an_open_string(path, count):
    lines = (f"line {number};\n" if number else "SELECT '" for number in range(count))
    return [big.PROGRAM, big.DATABASE, "--read", written(path, lines)]


def missing_parameters(path, count):
    names = ", ".join(f":p{number}" for number in range(count))
    return [big.PROGRAM, big.DATABASE, "--read", written(path, [f"SELECT {names};\n"])]


# What makes the input and the command, the smallest size, and the exit code.
CASES = (
    (damaged_segments, 4_000, 1),
    (brackets_in_a_query, 5_000, 0),
    (rejected_records, 10_000, 1),
    (records_under_a_key, 100_000, 0),
    (lines_of_comments, 500_000, 0),
    (lines_of_an_open_string, 500_000, 1),
    (missing_parameters, 10_000, 2),
)


def references_without_an_index(address, path, count):
    """One row has `count` children. Each of these has one child, and so has that."""
    with Session([address], path.name, create=True) as session:
        session.run("CREATE TABLE t0(id INTEGER PRIMARY KEY)")
        session.run("INSERT INTO t0 VALUES (1)")
        for level in 1, 2, 3:
            session.run(f"CREATE TABLE t{level}(id INTEGER PRIMARY KEY, up INTEGER REFERENCES t{level - 1})")
            numbers = f"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {count})"
            session.run(f"{numbers} INSERT INTO t{level} SELECT i, {1 if level == 1 else 'i'} FROM n")
    return [big.PROGRAM, "-s", address, path.name, ".references t0 1"]


def dump_with_dates(address, path, count, declared="DATETIME"):
    tables = (
        f"CREATE TABLE t{number}(id INTEGER PRIMARY KEY, at {declared});\n"
        f"INSERT INTO t{number} VALUES(1,'2024-01-31 10:00:00');\n"
        for number in range(count)
    )
    file = written(path, ["PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n", *tables, "COMMIT;\n"])
    return [big.PROGRAM, "-q", "--yes", "-s", address, path.name, "--read", file]


# What prepares the command, and the smallest size.
SERVER_CASES = ((references_without_an_index, 20_000), (dump_with_dates, 30))

TURNS = 3
BARE_CHECKSUMS = """
import os, sys, zlib
for entry in os.scandir(sys.argv[1]):
    with open(entry, "rb") as file:
        print(entry.name, zlib.crc32(file.read()))
"""
BARE_REJECTS = f"""{bare.CLIENT}
run(EXEC_SQL, "BEGIN")
for line in open(sys.argv[3]):
    assert run(EXEC_SQL, "INSERT INTO big VALUES (%r, %r, %r, %r)" % tuple(line.strip().split(","))) == FAILURE
    sys.stdout.write(line)
assert run(EXEC_SQL, "COMMIT") == RESULT
"""


def show(size, make, figures):
    print(f"{size:7,} {make.__name__.replace('_', ' '):28}{figures}", flush=True)


def expecting(code, address, words):
    """A command that succeeds if `words` exit with this code."""
    return ["sh", "-c", f'env "$@" 2>&1; [ $? = {code} ]', "sh", f"DQSHELL_SERVERS={address}", *words]


def compare_with_bare(address, directory):
    for make, count, program in (
        (damaged_segments, 4_000, [BARE_CHECKSUMS]),
        (rejected_records, 10_000, [BARE_REJECTS, address, big.DATABASE]),
    ):
        ours, theirs = [], []
        for turn in range(TURNS):
            path = Path(directory, f"{make.__name__}-{turn}")
            ours.append(big.Run(expecting(1, address, make(path, count))))
            theirs.append(big.Run([sys.executable, "-c", *program, str(path)]))
        print(f"{make.__name__.replace('_', ' ')}: {big.cpu_compared(ours, theirs, 'bare program')}", flush=True)


def measure_client(address, directory):
    growths = []
    for make, size, code in CASES:
        runs = []
        for count in size, 2 * size, 10 * size:
            words = make(Path(directory, f"{make.__name__}{count}"), count)
            runs.append(big.Run(expecting(code, address, words)))
        show(size, make, "".join(f"{run.cpu:7.2f} s {run.memory:3.0f} MiB" for run in runs))
        growths.append(runs[-1].cpu / runs[0].cpu)
    return growths


def measure_with_server(address, directory):
    growths = []
    for make, size in SERVER_CASES:
        counts = size, 2 * size, 10 * size
        runs = [big.Run(make(address, Path(directory, f"{make.__name__}{count}"), count)) for count in counts]
        show(size, make, "".join(f"{run.wall:7.2f} s {run.memory:3.0f} MiB" for run in runs))
        growths.append(runs[-1].wall / runs[0].wall)
    return growths


def compare_dumps(address, directory, tables=300):
    """These are times on the clock, which vary much from run to run. So the two dumps take turns."""
    times = {"DATETIME": [], "TEXT": []}
    for turn in range(TURNS):
        for declared, taken in times.items():
            taken.append(big.Run(dump_with_dates(address, Path(directory, f"{declared}{turn}"), tables, declared)).wall)
    print(f"a dump of {tables} tables: with DATETIME {big.compared(times['DATETIME'], times['TEXT'], 'with TEXT')}")


def main():
    with big.big_table(1) as address, tempfile.TemporaryDirectory() as directory:
        of_client = measure_client(address, directory)
        with_server = measure_with_server(address, directory)
        compare_dumps(address, directory)
        compare_with_bare(address, directory)
    print(f"ten times the size: at most {max(*of_client, *with_server):.1f} times the time")


if __name__ == "__main__":
    main()
