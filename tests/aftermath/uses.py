"""What the campaign runs: commands, scripts, lines at the prompt, and programs that use the library."""

from dataclasses import dataclass

from tests.commands.examples import EXAMPLES

from .programs import READ, WRITE
from .shop import DATABASE

MB = 1_000_000

# These commands talk to no node of a cluster: they work on files, or on the processes of a sandbox.
WITHOUT_NODES = {"archive", "config", "errors", "history", "inspect", "recover", "sandbox"}
WITHOUT_NODES |= {example.name for example in EXAMPLES if not example.takes("--servers")}


@dataclass(frozen=True)
class Use:
    """One way to use dqshell.

    words       the arguments, with {leader}, {follower}, {id} (the follower's), and {files} for those of shop.py
    traffic     about how many bytes the leader reads and writes; the ending comes somewhere within them
    input       a script on stdin, or what is typed at the prompt
    face        "command", "prompt" or "library"; then `words` names a function in programs.py
    before      the arguments of a command that prepares it, undisturbed
    codes       its exit codes if nothing disturbs it
    is_endless  its result has no end
    resizes     it leaves the database much larger or smaller, so the next run gets a new cluster
    """

    words: str
    traffic: int = 0
    input: str = ""
    face: str = "command"
    before: str = ""
    codes: tuple[int, ...] = (0,)
    is_endless: bool = False
    resizes: bool = False


def _script(text: str, traffic: int = 16 * MB, options: str = "", codes: tuple[int, ...] = (0,)) -> Use:
    return Use(f"sql {options}", traffic, text, codes=codes)


def _typed(text: str, traffic: int = 16 * MB) -> Use:
    return Use("sql", traffic, text, "prompt")


def _program(name: str, traffic: int = 16 * MB, codes: tuple[int, ...] = (0,)) -> dict[str, Use]:
    return {name.replace("_", "-"): Use(name, traffic, face="library", codes=codes)}


_COUNT = "SELECT count(*) FROM t;\n"
_ENDLESS = "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s) SELECT i, hex(zeroblob(500)) FROM s"
_WIDE = "sql -e 'CREATE TABLE wide AS SELECT id, zeroblob({}) AS b FROM t LIMIT 10'"  # rows of so many bytes
_NEARLY_FULL = f"sql -e '{WRITE}; {WRITE} WHERE id > 1600; {WRITE} WHERE id > 1600'"
_DELETE_MAP = "kube delete configmap map1 -n default --yes"

USES = {
    **{
        example.slug: Use(example.line("{follower}", DATABASE) + (" --yes" if example.asks else ""))
        for example in EXAMPLES
        if example.takes("--servers")
    },
    "health": Use("health", codes=(0, 6)),
    "health-write": Use(f"health --write {DATABASE}", codes=(0, 6)),
    "health-prove": Use("health --prove --yes", codes=(0, 6)),
    "doctor": Use("doctor"),
    "plan": Use("plan drain {leader}"),
    "drain": Use("drain {leader} --yes"),
    "undrain": Use("undrain {follower} --yes", before="drain {follower} --yes --no-proof"),
    # The command restarts nothing, so the run ends when its node has been drained and waited for.
    "rolling-restart": Use(f"rolling-restart --yes --exec true --wait 3 --database {DATABASE}", codes=(124,)),
    "add": Use("add {follower} --id {id} --role voter --yes", before="remove {follower} --yes --force --no-proof"),
    "remove": Use("remove {follower} --yes --force"),
    "assign": Use("assign {follower} standby --yes --force"),
    "settle": Use("settle"),
    "sessions": Use(
        f"sessions {DATABASE} --expire 0 --yes", before=f"sql --exactly-once --yes -e '{WRITE} WHERE id = 1'"
    ),
    "size": Use("size", 12 * MB),
    "compare": Use("compare", 12 * MB),
    "diff": Use(f"diff {DATABASE} {DATABASE}", 12 * MB, codes=(0, 6)),
    "diff-schema": Use(f"diff {DATABASE} {DATABASE} --schema"),
    "rehearsal": Use("sql --dry-run -e 'CREATE TABLE rehearsed (a)'", 12 * MB),
    "backup": Use(f"backup {DATABASE} copy.db", 12 * MB),
    "backup-follower": Use(f"backup {DATABASE} copy.db --node {{follower}}"),
    "dump": Use(f"dump --leader {DATABASE}", 12 * MB),
    "restore": Use(f"restore {{files}}/shop.db {DATABASE} --force --yes", 12 * MB),
    "export": Use(f"export {DATABASE} t -f csv", 8 * MB),
    "export-file": Use(f"export {DATABASE} --query '{READ}' -o rows.jsonl", 16 * MB),
    "import": Use(f"import {DATABASE} {{files}}/rows.csv --table more --columns n,b", 10 * MB),
    "models": Use(f"models --query '{READ}'", 32 * MB),
    "kube-top": Use("kube top"),
    "kube-get": Use("kube get configmaps -A -o json", 2 * MB),
    "kube-history": Use("kube history configmaps -A -o json", 2 * MB),
    "kube-export": Use("kube export manifests -A", 2 * MB),
    "kube-delete": Use(_DELETE_MAP),
    "kube-undelete": Use("kube undelete configmap map1 -n default --yes", before=_DELETE_MAP),
    "kube-restore": Use("kube restore {files}/shop.db --yes", 6 * MB),
    "select": Use(f"sql -e '{READ}'", 16 * MB),
    "select-csv": Use(f"sql -f csv -e '{READ}'", 16 * MB),
    "select-table": Use("sql -f table -e 'SELECT * FROM t'", 8 * MB),
    "select-fresh": Use(f"sql --fresh --readonly -e '{READ}'", 16 * MB),
    "select-endless": Use(f"sql --wait 4 -e '{_ENDLESS}'", 16 * MB, is_endless=True),  # discarded for 40 s
    "dot-dump": _script(".dump\n", 12 * MB),
    "dot-backup": _script(".backup copy.db\n", 12 * MB),
    "dot-import": _script(".import --csv {files}/rows.csv more\n", 10 * MB),
    "dot-once": _script(f".once rows.txt\n{READ};\n.tables\n.schema\n"),
    "script-reads": _script(f"{_COUNT * 3}{READ};\n{READ};\n{_COUNT}", 32 * MB),
    "script-fails": _script(f"{_COUNT * 3}SELECT misspelt FROM t;\n{READ};\n", 0, codes=(1,)),
    "script-writes": _script(f"{READ};\n{WRITE};\n"),
    "script-once": _script(f"{READ};\n{WRITE};\n", options="--exactly-once --yes"),
    "script-returning": _script(f"{WRITE} RETURNING b, b;\n", codes=(0, 7)),
    "script-savepoint": _script(f"SAVEPOINT s;\n{WRITE};\n{READ};\nRELEASE s;\n"),
    "script-few-rows": Use(
        "sql", 16 * MB, f"{READ};\nUPDATE wide SET b = randomblob(length(b));\n", before=_WIDE.format(MB // 2)
    ),
    # This commit brings the WAL to 1,000 pages. It changes other pages than those that are in the WAL already.
    "script-small-commit": Use("sql", 16 * MB, f"{READ};\n{WRITE} WHERE id <= 400;\n", before=_NEARLY_FULL),
    "script-large-database": Use("sql", 16 * MB, f"{READ};\n{WRITE};\n", before=_WIDE.format(2 * MB), resizes=True),
    "script-vacuum": Use("sql --yes", 16 * MB, f"{READ};\nVACUUM;\n", codes=(0, 7), resizes=True),
    "transaction-reads": _script(f"BEGIN;\n{READ};\n{_COUNT}COMMIT;\n"),
    "transaction-writes": _script(f"BEGIN;\n{WRITE};\n{READ};\nCOMMIT;\n"),
    "transaction-fails": _script(f"BEGIN;\n{WRITE};\n{_COUNT * 3}SELECT misspelt FROM t;\n{READ};\n", 0, codes=(1,)),
    "prompt-select": _typed(f"{READ};\n"),
    "prompt-dump": _typed(".dump\n", 12 * MB),
    "prompt-transaction": _typed(f"BEGIN;\n{WRITE} WHERE id > 0;\n{READ};\nCOMMIT;\n"),
    **_program("cursor_read"),
    **_program("cursor_closed"),
    **_program("cursor_dropped"),
    **_program("connection_closed"),
    **_program("connection_dropped"),
    **_program("connection_idle", 0),
    **_program("program_exits"),
    **_program("program_raises", codes=(1,)),
    **_program("large_commit"),
    **_program("large_executemany", 6 * MB),
    **_program("session_read"),
    **_program("session_left"),
    **_program("session_write"),
    **_program("sqlalchemy_read"),
    **_program("sqlalchemy_left"),
}
