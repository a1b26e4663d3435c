"""Make random scripts that succeed, and whose databases and files show any item that was lost, doubled or changed."""

from collections.abc import Callable
from itertools import count
from random import Random

from tests.commands.examples import EXAMPLES

DATABASES = ("shop", "staging")
SCHEMA = (
    "CREATE TABLE t (id INTEGER PRIMARY KEY, v); CREATE TABLE parent (id INTEGER PRIMARY KEY); "
    "CREATE TABLE child (id REFERENCES parent ON DELETE CASCADE); CREATE TABLE imported (a, b); "
    "INSERT INTO t(v) VALUES ('first')"
)
MAIN = "main.sql"
PASSING_ERRORS = [".bail off", r"\unset ON_ERROR_STOP"]
EDITOR = "sh editor.sh"

# fmt: off
_SETTINGS = [
    ".mode csv", ".mode list", ".mode json", ".mode insert x", ".headers on", ".headers off", ".nullvalue NIL",
    ".separator ;", ".width 5 5", ".timeout 4000", ".timer off", ".log off", ".bail on", ".set confirm off", r"\x",
    r"\timing off", r"\pset null nothing", r"\pset format csv", r"\set ON_ERROR_STOP on", ".connect", r"\r", r"\reset",
    ".parameter init", ".eqp off", ".echo off", ".changes off", r"\a", r"\t", r"\H", r"\html", r"\f ,",
]
# Their output is the same in each run.
_STEADY_VIEWS = [
    ".tables", ".schema", ".indexes", ".dump t", ".print hello", ".databases", ".help quit", ".mode", ".set confirm",
    ".references t 1", ".parameter list", r"\d t", r"\dt", r"\di", r"\dv", r"\dp", r"\z", r"\l", r"\list",
    r"\qecho hi", r"\echo hi", r"\? quit", r"\h quit", r"\help quit", "SHOW TABLES;", "DESCRIBE t;",
    r"\dconfig a*", r"\df a*", r"\dO", r"\dy", r"\encoding", r"\warn hi",
]
# Their output has times or the leader. They leave the cluster as it is.
_UNSTEADY_VIEWS = [
    ".show", ".last", ".size", ".cluster", ".run", r"\s", r"\conninfo", r"\errverbose", r"\dn", r"\dx",
    ".plan transfer", ".transfer --dry-run", ".weight {node} 0", ".undrain {node} --dry-run",
    ".assign {node} voter --dry-run",
]
# fmt: on
_UNSTEADY_VIEWS += [
    "." + example.line("{node}", DATABASES[0]) + (" --dry-run" if example.changes else "")
    for example in EXAMPLES
    if example.promised and not any(view.split()[0] == f".{example.name}" for view in _UNSTEADY_VIEWS)
]

LEFT_OUT = {
    "watch": "it never ends",
    "\\watch": "it never ends",
    "\\sv": "the scripts have no view",
    **dict.fromkeys(("\\p", "\\print"), "it fails before the first statement"),
    "\\u": "it is another name for \\c",
    "models": "it needs Juju",
    "query-models": "it needs Juju",
    "health": "it fails for a moment after a failover",
    "compare": "it fails for a moment after a failover",
    "diff": "it fails for a moment after a failover",
    **dict.fromkeys(("add", "remove", "drain", "rolling-restart"), "three nodes do not allow it"),
}


class RandomScript:
    """A script, with the files that it reads.

    is_ordinary  it has only what must be resumable everywhere
    files        their texts, by name; MAIN is the script itself
    imports      the database into which each file is imported
    """

    def __init__(self, random: Random, node: str) -> None:
        self.is_ordinary = random.random() < 0.4
        self.files = {"editor.sh": """echo "INSERT INTO t(v) VALUES ('edited');" > "$1"\n"""}
        self.imports: dict[str, str] = {}
        self._random = random
        self._node = node
        self._numbers = count(1)
        self._database = DATABASES[0]
        self._depth = 0
        lines = [".parameter set :p 0", *self._blocks(random.randint(5, 10)), *self._once(), *self._write()]
        # After errors that the script has chosen to pass over, `.exit 0` would hide them from the exit code.
        whole = "\n".join([*lines, *self.files.values()])
        leaving = ".exit" if any(line in whole for line in PASSING_ERRORS) else ".exit 0"
        lines += random.choice([[], [], [".quit"], [leaving], [r"\q"], [r"\quit"]])
        self.files[MAIN] = "".join(f"{line}\n" for line in lines)

    def _blocks(self, number: int) -> list[str]:
        kinds: list[Callable[[], list[str]]] = [self._transaction] * 5
        kinds += [self._anywhere] * 4
        kinds += [self._switch, self._pragma, self._nested, self._shell_command, self._view, self._saved_query]
        if not self.is_ordinary:
            kinds += [self._computed, self._output, self._generated, self._temporary, self._counter, self._rare] * 2
        return [line for _ in range(number) for line in self._random.choice(kinds)()]

    def _one_of(self, *lines: str) -> list[str]:
        return self._random.choice(lines).split("\n")

    def _name(self, ending: str) -> str:
        return f"f{next(self._numbers)}{ending}"

    def _file(self, ending: str, lines: list[str]) -> str:
        name = self._name(ending)
        self.files[name] = "".join(f"{line}\n" for line in lines)
        return name

    # What ordinary scripts have.

    def _anywhere(self) -> list[str]:
        """Items that may also stand in a transaction."""
        kinds = [self._write, self._write, self._once, self._import, self._parameter, self._setting]
        return self._random.choice(kinds)()

    def _write(self) -> list[str]:
        n = next(self._numbers)
        return self._one_of(
            f"INSERT INTO t(v) VALUES ({n});",
            f"INSERT INTO t(v) VALUES ({n} || ':' || :p);",
            f"UPDATE t SET v = v || '+{n}' WHERE id % 2 = {n % 2};",
            "INSERT INTO t(v) SELECT count(*) FROM t WHERE v LIKE 'FIRST%';",
            f"CREATE TABLE made{n} AS SELECT * FROM t;",
            f"INSERT INTO parent VALUES ({n});\nINSERT INTO child VALUES ({n});\nDELETE FROM parent WHERE id = {n};",
            "\n".join(f"INSERT INTO t(v) VALUES ('{n}.{row}');" for row in range(8)),
            "SELECT count(*) FROM t;\nSELECT 1;\nSELECT max(id) FROM t;",
        )

    def _transaction(self) -> list[str]:
        inner = [line for _ in range(self._random.randint(1, 3)) for line in self._anywhere()]
        inner += self._one_of("SELECT 1;", ".system true", "PRAGMA foreign_keys=ON;")
        undone = ["SAVEPOINT b;", *self._write(), "ROLLBACK TO b;", "RELEASE b;"]
        return self._random.choice(
            [
                ["BEGIN;", *inner, "COMMIT;"],
                ["BEGIN IMMEDIATE;", *inner, *undone, "END;"],
                ["SAVEPOINT a;", *undone, *inner, "RELEASE a;"],
                ["BEGIN;", *inner, "ROLLBACK;"],
            ]
        )

    def _once(self) -> list[str]:
        name, query = self._name(".out"), "SELECT id, v, NULL FROM t"
        return self._one_of(
            f".once {name}\n{query};",
            f".once --bom {name}.gz\n{query};",
            f".once '|gzip > {name}.gz'\n{query};",
            f".excel {name}.csv\n{query};",
            f".excel {name}.xlsx\n{query};",
            f".output {name}\n{query};\n.output" if not self.is_ordinary else f".once {name}\n.dump t",
            rf"\copy t to {name} csv header",
        )

    def _import(self) -> list[str]:
        n = next(self._numbers)
        name = self._file(".csv", [f"{n},{row}" for row in range(3)])
        self.imports[name] = self._database
        return self._one_of(
            f".import --csv {name} imported", f".mode csv\n.import {name} imported", rf"\copy imported from {name} csv"
        )

    def _parameter(self) -> list[str]:
        n = next(self._numbers)
        return self._one_of(
            f".parameter set :p {n}",
            f".parameter set :p word{n}",
            f'.parameter set :p ":p || {n}"',
            f""".parameter set :p "date('2024-01-01', '+{n} days')\"""",
            f".parameter {'clear' if self.is_ordinary else 'init'}\n.parameter set :p {n}",
            f".parameter unset :p\n.parameter set :p {n}+1",
        )

    def _setting(self) -> list[str]:
        return self._one_of(*_SETTINGS)

    def _switch(self) -> list[str]:
        self._database = name = self._random.choice(DATABASES)
        return self._one_of(
            f".use {name}", f"USE {name};", rf"\c {name}", rf"\connect {name}", f".connect {self._node} {name}"
        )

    def _pragma(self) -> list[str]:
        flag = self._random.choice(["ON", "OFF"])
        return self._one_of(
            f"PRAGMA foreign_keys={flag};",
            f"PRAGMA case_sensitive_like={flag};",
            f"PRAGMA user_version={next(self._numbers)};",
            ".reconnect",
        )

    def _nested(self) -> list[str]:
        self._depth += 1
        name = self._file(".sql", self._blocks(2) if self._depth < 3 else self._write())
        self._depth -= 1
        commands = [".read", ".read", r"\i", r"\include", r"\ir", r"\include_relative"]
        return self._one_of(*(f"{command} {name}" for command in commands), f".read '|cat {name}'")

    def _shell_command(self) -> list[str]:
        return self._one_of(*(f"{name} echo {next(self._numbers)} >> calls" for name in (".system", ".shell", r"\!")))

    def _view(self) -> list[str]:
        if self._random.random() < 0.6:
            return [f".once {self._name('.out')}", self._random.choice(_STEADY_VIEWS)]
        return [".output", self._random.choice(_UNSTEADY_VIEWS).format(node=self._node)]

    def _saved_query(self) -> list[str]:
        name = self._name("")
        return self._one_of(
            f".save {name} INSERT INTO t(v) VALUES ('{name}'); UPDATE t SET v = v || '!'\n.run {name}",
            f".save {name} INSERT INTO t(v) VALUES (?1)\n.run {name} 7",
        )

    # What may stand in the way of resuming.

    def _between(self) -> list[str]:
        return self._random.choice([self._transaction, self._transaction, self._write, self._anywhere])()

    def _computed(self) -> list[str]:
        name = f":c{next(self._numbers)}"
        lines = [f'.parameter set {name} "(SELECT count(*) FROM t)"', *self._between()]
        return lines + self._one_of(
            f"INSERT INTO t(v) VALUES ({name});",
            f'.parameter set :d "{name} + 1"\nBEGIN;\nINSERT INTO t(v) VALUES (:d);\nCOMMIT;',
            "SELECT 1;",
        )

    def _output(self) -> list[str]:
        name = self._name(".out")
        lines = self._one_of(
            f".output {name}",
            f".output --bom {name}",
            rf"\o {name}.gz",
            rf"\out {name}.zip",
            f".output '|cat >> {name}'",
            f".output '|gzip > {name}.gz'",
            f".output {name}\n.echo on",
            f".output {name}\n.eqp on",
        )
        for _ in range(self._random.randint(1, 3)):
            lines += self._one_of(
                "SELECT * FROM t;",
                "INSERT INTO t(v) VALUES ('returned') RETURNING id;",
                "BEGIN;\nSELECT * FROM t;\nDELETE FROM t WHERE id > 3;\nCOMMIT;",
                "BEGIN;\nUPDATE t SET v = v || '.';\nCOMMIT;",
            )
        return [*lines, ".echo off", ".eqp off", *self._one_of(".output", r"\o", ".output stdout")]

    def _generated(self) -> list[str]:
        name = self._random.choice(["generated.sql", self._name(".sql")])
        query = "SELECT 'INSERT INTO t(v) VALUES (' || id || ');' FROM t LIMIT (SELECT 1 + count(*) % 3 FROM t);"
        counter = self._file(".sh", ["sed \"s/x/INSERT INTO t(v) VALUES ('g');/\" generations"])
        plain = ".mode list\n.headers off\n.separator |"
        return self._one_of(
            f"{plain}\n.once {name}\n{query}\n.read {name}",
            f"{plain}\n.once {name}\n{query}\n.read {name}\n.system rm {name}",
            f".system echo x >> generations\n.read '|sh {counter}'\n.system echo x >> generations",
            f".save again INSERT INTO t(v) VALUES (1){'; SELECT 1' * self._random.randrange(3)}\n.run again",
        )

    def _temporary(self) -> list[str]:
        name = self._name("")
        made, used = self._random.choice(
            [
                (f"CREATE TEMP TABLE {name} AS SELECT v FROM t;", f"INSERT INTO t(v) SELECT v FROM {name} LIMIT 2;"),
                ("CREATE TEMP TABLE imported (a, b);", "INSERT INTO imported VALUES (0, 0);\nDROP TABLE imported;"),
                (
                    f"CREATE TEMP TRIGGER {name} AFTER INSERT ON t BEGIN INSERT INTO imported VALUES (1, 1); END;",
                    f"INSERT INTO t(v) VALUES (0);\nDROP TRIGGER {name};",
                ),
            ]
        )
        return [made, *self._write(), *used.split("\n")]

    def _counter(self) -> list[str]:
        return self._one_of(
            "INSERT INTO t(v) VALUES ('row');\nBEGIN;\nINSERT INTO t(v) VALUES (last_insert_rowid());\nCOMMIT;",
            "UPDATE t SET v = v || '-';\nSELECT 1;\nINSERT INTO t(v) VALUES (changes());",
            "INSERT INTO t(v) VALUES ('row');\n.parameter set :row last_insert_rowid()\nUPDATE t SET v = :row;",
            "\n".join([*self._import(), "SELECT 1;", "INSERT INTO t(v) VALUES (last_insert_rowid() > 0);"]),
        )

    def _rare(self) -> list[str]:
        name = self._name("")
        return self._one_of(
            "UPDATE t SET v = v || 'g';\n\\g",
            f"SELECT * FROM t;\n\\gx {name}.out",
            f"SELECT * FROM t;\n\\g |cat >> {name}.out",
            f"BEGIN;\n.once '|cat >> {name}.out'\nSELECT * FROM t;\nUPDATE t SET v = v || 'p';\nCOMMIT;",
            f"UPDATE t SET v = v || 's';\n.save {name}\n.run {name}",
            *(f"SELECT 1;\n{command}" for command in (".edit", r"\e", r"\edit")),
            f".output\n.backup {name}.db\n.restore {name}.db --force --dry-run\n.system rm {name}.db*",
            "\n".join([self._random.choice(PASSING_ERRORS), *self._transaction(), ".bail on"]),
        )
