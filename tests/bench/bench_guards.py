"""What it costs the leader that we guard DATETIME columns, in a schema of many tables that each have a trigger.

Run it by `./dev bench guards [TABLES]`. It compares one INSERT with the same into tables with TEXT columns. It also
compares a script that creates and fills the tables with the same script without its INSERTs. The times are the leader's
CPU time.
"""

import sys
from itertools import count

from dqshell.sandbox.local import Sandbox
from tests.bench.big import compared, cpu_time
from tests.cli.program import within

TURNS = 5
INSERTS_PER_TURN = 20  # each on a new connection; one alone is too short for the clock
TABLE = """CREATE TABLE item_{number}(id INTEGER PRIMARY KEY, name TEXT, made {kind}, seen {kind});
    CREATE TRIGGER noted_{number} AFTER UPDATE ON item_{number} BEGIN INSERT INTO log VALUES (new.id); END;
"""
INSERT = "INSERT INTO item_{number}(name) VALUES ('one');\n"


def script(tables: int, kind: str, *, fills: bool) -> str:
    part = TABLE + INSERT if fills else TABLE
    parts = "".join(part.format(number=number, kind=kind) for number in range(tables))
    return f"BEGIN; CREATE TABLE log(what TEXT);\n{parts}COMMIT;\n"


def main(tables: str = "1000") -> None:
    names = (f"bench{number}" for number in count())
    with Sandbox.private(1) as sandbox:
        node = sandbox.status()[0].pid

        def cost(database: str, sql: str, times: int = 1) -> float:
            before = cpu_time(node)
            for _ in range(times):
                done = within("-q", "-s", sandbox.addresses[0], database, stdin=sql)
                assert done.code == 0, done
            return cpu_time(node) - before

        for kind in "TEXT", "DATETIME":
            cost(kind, script(int(tables), kind, fills=False))
        typed, text, filled, empty = [], [], [], []
        for _ in range(TURNS):
            typed.append(cost("DATETIME", INSERT.format(number=0), INSERTS_PER_TURN))
            text.append(cost("TEXT", INSERT.format(number=0), INSERTS_PER_TURN))
            filled.append(cost(next(names), script(int(tables), "DATETIME", fills=True)))
            empty.append(cost(next(names), script(int(tables), "DATETIME", fills=False)))
    print(f"single INSERTs: {compared(typed, text, 'with TEXT columns')}")
    print(f"the script: {compared(filled, empty, 'without its INSERTs')}")


if __name__ == "__main__":
    main(*sys.argv[1:])
