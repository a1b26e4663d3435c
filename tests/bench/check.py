"""Run the benchmarks that have a goal, and end with 1 if one is missed. Run it by `./dev bench --check [NAME...]`.

It needs a quiet machine, and about two hours. No limit is in seconds. Each is a count, an amount of memory, or a
ratio to a baseline that the same run measures. The limits hold for the default sizes.
"""

import re
import subprocess
import sys
from pathlib import Path

NOISE = 1.2  # ratios differ this much from run to run

_INSERTS = ("autocommit", "transaction", "session")
_KEYS = ("integer key", "text key", "no key")
_KINE_TABLES = ("backlog", "objects")
_PARAMETER_FORMS = ("names", "numbers", "a name twice")
_RESTORES = ("wide", "narrow", "many", "index")
_SHAPES = ("narrow", "wide")

# For each benchmark: what a line of its output begins with, the text before the figure, and the least or the most.
# The comments name the baseline, and the reason for the limit. A "ceiling" is what the program reaches today, with room
# for noise. It shows when the program gets slower, but does not claim that it is fast.
GOALS = {
    # A bare client; and then, in CPU time, a Python that only imports click. These limit what is imported. The
    # limit for a query is a ceiling: the aim is 1.9, but a session needs that many modules.
    "start": [
        ("dqshell ", "ratio", "<=", 3.3 * NOISE),
        ("--help", "ratio", "<=", 1.2),
        ("nodes", "ratio", "<=", 1.8 * NOISE),
        ("one query", "ratio", "<=", 2.2 * NOISE),
        ("health", "ratio", "<=", 2.2 * NOISE),
    ],
    # A dry run of the same command. Tab loads that command and asks the nodes, too, and must do no more than that.
    "tab": [("the slowest", "takes", "<=", 1 * NOISE)],
    # A bare prompt. Loading prompt-toolkit must remain most of the wait.
    "first_prompt": [("the first prompt", "ratio", "<=", 1.5)],
    # A bare prompt. This is a ceiling for what colours and completion add.
    "typing": [(place, "ratio", "<=", 3.5) for place in ("at the end of one", "at the end of 500", "in the middle")],
    # One look at each name. This is a ceiling: amid 500 lines, reading the lines behind the cursor takes longer.
    "completion": [("the slowest", "ratio", "<=", 1.6 * NOISE)],
    # A bare client. Sending ahead must pay for most of the parsing and formatting.
    "small_statements": [("CPU time: ", "", "<=", 1.35)],
    "insert": [
        # A bare client. This is a ceiling for the guards and the tracking of outcomes.
        *[(f"{manner}:", "ratio", "<=", 6) for manner in _INSERTS],
        # The last release. An upgrade must not slow a program down. The same code gives 1, so a tenth is for noise.
        *[(f"{manner}, beside the release", "ratio", "<=", 1.1) for manner in (*_INSERTS, "commit")],
        # dqlite-dbapi. A program must not get slower by choosing our driver.
        *[(f"{manner}, beside the peer", "ratio", "<=", 1) for manner in (*_INSERTS, "commit")],
    ],
    "executemany": [
        # The same INSERT with question marks. The limit fails if the rows no longer travel together.
        *[(f"{form}, {given}", "ratio", "<=", 2.5) for given in ("list", "iterator") for form in _PARAMETER_FORMS],
        # A bare client that waits for each answer, too. This is a ceiling.
        ("UPDATE, 5,000 rows, list", "ratio", "<=", 3.5 * NOISE),
    ],
    # A bare client that sends each INSERT alone. The limit fails if they no longer travel together.
    "dump": [("  dqshell takes", "", "<=", 0.4)] * 2,
    # go-dqlite's shell, which we must stay well ahead of; and MiB. The limit without the compiled modules is a ceiling.
    "csv": [
        ("narrow, compiled, CPU", "ratio", "<=", 0.6 * NOISE),
        ("wide, compiled, CPU", "ratio", "<=", 0.8 * NOISE),
        ("mixed, compiled, elapsed", "ratio", "<=", 0.75 * NOISE),
        *[(f"{shape}, source, elapsed", "ratio", "<=", 2.5 * NOISE) for shape in _SHAPES],
        *[(f"memory of {shape}, {how}", ":", "<=", 29) for shape in _SHAPES for how in ("compiled", "source")],
    ],
    # The sqlite3 program, in the same mode. The limit for `.dump` is a ceiling.
    "render": [
        *[(f"the slowest of {shape}", "ratio", "<=", 4) for shape in _SHAPES],
        *[(f"  {shape}, .dump", "ratio", "<=", 4 * NOISE) for shape in _SHAPES],
    ],
    # Python's sqlite3 and csv. Quicker formatting must pay for fetching the copy, and for checking each value. Short
    # rows have too little to format for that, so their limit is a ceiling.
    "export": [("big,", "ratio", "<=", 1 * NOISE), ("short,", "ratio", "<=", 1.2 * NOISE)],
    # sqlite3's `.import`, in CPU time. The limits for wide rows, and for a new table's second reading, are ceilings.
    "import": [
        *[(f"{kind} file into an existing", "ratio", "<=", 4) for kind in ("plain", "mixed")],
        ("wide file into an existing", "ratio", "<=", 4.5 * NOISE),
        ("plain file into a new", "ratio", "<=", 4 * NOISE),
        ("mixed file into a new", "ratio", "<=", 5 * NOISE),
        ("wide file into a new", "ratio", "<=", 7 * NOISE),
    ],
    # A plain import of the same file. This is a ceiling for the search for each row.
    "on_conflict": [(f"{table},", "ratio", "<=", 2 * NOISE) for table in ("one key", "two keys")] * 6,
    "round_trips": [
        # These counts are derived from times, so they have half a round trip for noise.
        ("SELECT  ", "", "<=", 5.5),
        ("INSERT  ", "", "<=", 4.5),
        ("SELECT, TLS", "", "<=", 6.5),
        ("INSERT, TLS", "", "<=", 5.5),
        *[(f"{drain}, connections", "", "<=", 13) for drain in ("drain", "drain, TLS")],
        # An earlier release, because a drain consists mostly of checks that no bare client makes.
        *[(f"{drain}, at 20 ms", "ratio", "<=", 1) for drain in ("drain", "drain, TLS")],
    ],
    # Percent of the speed of a session that only moves the rows. The connection must remain a thin layer.
    "pandas": [
        ("write  to_sql, connection", "s", ">=", 80),
        ("write  to_sql, SQLAlchemy", "s", ">=", 40),  # most of the time is SQLAlchemy's own
        ("read   read_sql, connection", "s", ">=", 80),
    ],
    # Packing the same bytes. This is a ceiling for checking and outlining each entry.
    "archive": [("500 small writes a second", "ratio", "<=", 2.5)],
    # Unpacking the whole log. For a rare row, files must be skipped. For the others, xz must remain most of the time.
    "archived_history": [
        ("--table rare", "ratio", "<=", 0.85),
        ("--table small", "ratio", "<=", 1.75),
        ("--table large", "ratio", "<=", 1.75),
    ],
    "grep": [
        # Unpacking the whole log. These ceilings are high, because Python follows the pages of each transaction.
        ("LXD, archive, rare", "ratio", "<=", 19 * NOISE),
        ("small rows, archive, rare", "ratio", "<=", 28 * NOISE),
        ("LXD, first line", "ratio", "<=", 1.5 * NOISE),  # the output must begin long before the search ends
    ],
    "kube": [
        *[("ten times the rows", "take", "<=", 10)] * 2,  # no worse than linear
        # A client that only receives the totals and the values. Its time is mostly the node's, in C, so the limit has
        # room for a Python that is half as fast. Decoding every value gives 10 or more, and fails it.
        *[(f"top of {table}, the tables", "ratio", "<=", 7) for table in _KINE_TABLES],
        *[(f"top of {table}, the verdict", "ratio", "<=", 7) for table in _KINE_TABLES],
        # A bare client's longest INSERT. Ours also tests each key, and the longest of many writes varies much.
        ("restore of", "ratio", "<=", 2.5),
    ],
    "footprint": [
        *[("failed writes", ":", "<=", 0), ("memory kept", ":", "<=", 2)] * 4,
        # A bare backup. No command may stall the node for longer than one DUMP does; the rest is for noise.
        *[("250 MB: longest pause", "ratio", "<=", 1.15)] * 2,
        # It includes SQLite's check and the checksum, so ours may add little more than its start.
        *[("250 MB: time of backup", "ratio", "<=", 1.3)] * 2,
    ],
    # A bare client. Checking the file and swapping the tables may take as long again as loading them.
    "restore": [(f"{shape}:", "ratio", "<=", 2 * NOISE) for shape in _RESTORES],
    "random_keys": [
        # The database, for each of four shapes of table.
        *[(load, "ratio", "<=", 4) for load in ("restore of 100,000", "import of 100,000", "restore of 1,000,000")] * 4,
        # These are ceilings. From dqlite 1.18.2 on, only small commits are safe, and each rewrites much of the index.
        *[(f"import of 1,000,000 rows, {shape}", "ratio", "<=", 20 * NOISE) for shape in ("key", "unique", "index")],
        ("import of 1,000,000 rows, without-rowid", "ratio", "<=", 38 * NOISE),
    ],
    "many_tables": [
        # One transaction. This is a ceiling for what batches and the swap cost the node.
        *[(f"{count} tables", "ratio", "<=", 3 * NOISE) for count in (300, 3000)],
        # For each table: the search for NULs, the rows, and a share of the questions about the schema and the size.
        *[(f".dump of {count} tables", "requests", "<=", 3) for count in (300, 3000)],
    ],
    "guards": [
        ("single INSERTs", "ratio", "<=", 5),  # the same tables with TEXT columns, which need no guard
        ("the script", "ratio", "<=", 6),  # the same script without its INSERTs
    ],
    # The leader. We must not be the reason why an undo holds the write lock for long.
    "undo": [(f"{mistake}:", "ratio", "<=", 1) for mistake in ("a DELETE", "an UPDATE", "an INSERT")],
    # A tenth of the tables. Linear growth gives 10, and quadratic growth 100.
    "size": [("2,000 tables", "ratio", "<=", 15)],
    "diff": [
        *[(f"{shape}, time", "ratio", "<=", 1) for shape in _KEYS],  # sqldiff --summary
        *[(f"{shape}, growth", "ratio", "<=", 12) for shape in _KEYS],  # a tenth of the rows; linear growth gives 10
        *[(f"{shape}, memory", ":", "<=", 60) for shape in _KEYS],  # MiB
    ],
    "growth": [
        ("ten times the size", "at most", "<=", 15),  # linear growth gives 10, and quadratic growth 100
        ("a dump of", "ratio", "<=", 2),  # the same dump with TEXT; watching dates may cost as much again
        ("damaged segments", "ratio", "<=", 8),  # the checksum of each file; a ceiling
        ("rejected records", "ratio", "<=", 20),  # one bare INSERT each; a ceiling for our three requests
    ],
    # The election. It takes about half a second here, so a fifth allows for two rounds of the search for the leader.
    "failover": [("from the kill", "ratio", "<=", 1.2)],
    "drain": [
        # Bare transfers. We also hold the write lock and restart nodes, but usually no write may wait for a heartbeat.
        ("the worst median", "ratio", "<=", 3.5),
        # None is allowed for the drain of a follower, and one for that of the leader, or for a rolling restart.
        ("elections beyond", "allowed:", "<=", 0),
    ],
}


def is_met(line: str, goal: tuple[str, str, str, float]) -> bool:
    """Print the line, with the goal, and whether it is met."""
    begin, before, sign, limit = goal
    figure = re.search(rf"{re.escape(before)}\s*(\d[\d.]*)", line[len(begin) :] if not before else line)
    met = figure is not None and (float(figure[1]) <= limit if sign == "<=" else float(figure[1]) >= limit)
    print(f"{'met   ' if met else 'MISSED'} {sign} {limit:g}: {line.strip()}", flush=True)
    return met


def check(name: str) -> bool:
    """Print the figures of a benchmark. Returns whether it reaches all of its goals."""
    file = Path(__file__).with_name(f"bench_{name}.py")
    if not file.exists():
        sys.exit(f"no benchmark {name} ('./dev bench' lists them)")
    done = subprocess.run([sys.executable, str(file)], check=False, stdout=subprocess.PIPE, text=True)
    print(done.stdout, end="", flush=True)
    rest = done.stdout.splitlines()
    results = []
    if done.returncode:
        print(f"MISSED {name}: it has exited with {done.returncode}", flush=True)
    if name not in GOALS:
        print(f"no goal: {name}", flush=True)
    for goal in GOALS.get(name, ()):
        found = next((line for line in rest if line.startswith(goal[0])), None)
        if found is None:
            print(f"MISSED {name}: no line begins with {goal[0]!r}", flush=True)
            results.append(False)
        else:
            rest.remove(found)
            results.append(is_met(found, goal))
    return done.returncode == 0 and all(results)


if __name__ == "__main__":
    missed = [name for name in sys.argv[1:] or GOALS if not check(name)]
    if missed:
        sys.exit(f"These benchmarks have missed a goal: {', '.join(missed)}")
    print("All goals are met.")
