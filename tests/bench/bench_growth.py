"""Time and memory for inputs of twice and ten times the size:  ./dev bench growth

Each input is of a kind that tempts a program to start over again and again. Ten times the size must take no more than
about ten times the CPU time; with the square, it would be a hundred.
"""

import json
import tempfile
from pathlib import Path

from tests.bench import big
from tests.storage.build import Home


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


def main():
    growths = []
    with big.big_table(1) as address, tempfile.TemporaryDirectory() as directory:
        for make, size, code in CASES:
            runs = []
            for count in size, 2 * size, 10 * size:
                words = make(Path(directory, f"{make.__name__}{count}"), count)
                check = f'env "$@" 2>&1; [ $? = {code} ]'
                runs.append(big.Run(["sh", "-c", check, "sh", f"DQSHELL_SERVERS={address}", *words]))
            figures = "".join(f"{run.cpu:7.2f} s {run.memory:3.0f} MiB" for run in runs)
            print(f"{size:7,} {make.__name__.replace('_', ' '):24}{figures}", flush=True)
            growths.append(runs[-1].cpu / runs[0].cpu)
    print(f"ten times the size: at most {max(growths):.1f} times the time")


if __name__ == "__main__":
    main()
