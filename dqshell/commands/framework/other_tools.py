"""Say what dqshell has in place of a command or an option of psql, sqlite3, mysql, patronictl, etcdctl or kubectl.

People often type what they know from another tool. The error then has one hint from the tables here:

    snapshot save copy.db    Did you mean backup?
    nodes --endpoints X      Did you mean --servers?
    transfer --candidate X   Give the voter as an argument, without --candidate.

A hint names our word, and never a whole command line, because the other words may mean something else here, too. The
few words of other tools that are simply run are the `ALIASES` of catalog.py.
"""

import re
from collections.abc import Collection

from ...wording import by_word, did_you_mean, mistyped

# Our command for the first word or the first two words of a command line; "" if we have nothing that does the same.
# Each is so short that "hint: Did you mean ...?" fits into 40 columns.
FOREIGN_COMMANDS = {
    **dict.fromkeys(("ls", "member", "node", "topology", "show", "cluster", "cluster-info", "info"), "nodes"),
    **dict.fromkeys(("failover", "move-leader", "stepdown", "handover"), "transfer"),
    **dict.fromkeys(("endpoint", "check", "ping", "alarm", "ready"), "health"),
    **dict.fromkeys(("maintenance", "cordon", "evacuate"), "drain"),
    **dict.fromkeys(("uncordon", "cluster restore"), "undrain"),  # in LXD, the latter ends an evacuation
    **dict.fromkeys(("snapshot", "save"), "backup"),
    **dict.fromkeys(("snapshot status", "verify"), "backup --verify"),
    **dict.fromkeys(("shell", "connect", "open", "query", "exec", "use"), "sql DATABASE"),
    **dict.fromkeys(("context", "show-config"), "config"),
    **{name: f"DATABASE .{name}" for name in ("schema", "tables")},
    **dict.fromkeys(("pause", "resume", "reinit", "reload", "alarm disarm", "member update", "snapshot list"), ""),
    "delete node": "remove",
    "demote": "assign NODE standby",
    "endpoint hashkv": "compare",
    "endpoint status": "nodes",
    "promote": "assign NODE voter",
    "restart": "rolling-restart",
    "snapshot restore": "restore",
    "undo": "history --undo",
    "version": "--version",
}
# These first words only lead in, as in `member remove 2` or `show tables`. The second word says what is to be done.
LEADING_WORDS = ("cluster", "endpoint", "get", "member", "node", "show")

# Our option for each of other tools. It is named only to the user of a command that has it.
_OUR_OPTIONS = by_word(
    {
        "--addr --endpoint --endpoints --host --hosts --hostname --url -p -P --port": "--servers",
        "--context --profile --scope": "--cluster",
        "--cacert --ca-cert --certificate-authority --ssl-ca": "--ca",
        "--client-certificate --ssl-cert": "--cert",
        "--client-key --ssl-key": "--key",
        "--command-timeout --connect-timeout --dial-timeout --request-timeout": "--timeout",
        "-o -w --output --output-format --write-out --mode --tsv --no-headers": "--format",
        "-i --file --input --script --source": "--read",
        "--command --query --sql": "--execute",
        "--single-transaction": "--transaction",
        "--data-dir --datadir": "--directory",
        "--leader --master --primary": "--expect-leader",
        "--force": "--yes",
        "--clean": "--force",  # of pg_restore; our --clean-up means something else
        "-W": "--watch",
        "-t": "--table",
    }
)
# The options of other tools for what is an argument here, by the name of that argument.
_ARGUMENTS = {
    "DATABASE": "-d -D --db --dbname --database".split(),
    "VOTER": "--candidate --to --member --node".split(),
    "NODE": "--id --member --node".split(),
    "FILE": "-o --file --output".split(),
}


def _first(command: str, x: str = "") -> str:
    """The hint to run this dot-command before the SQL. `x` is what an X in the command stands for.

    The hint gives the SQL an -e, too. As a plain argument, the SQL would run before any -e, and with -e, stdin is not
    read.
    """
    hint = f"Make `{command}` the first line of the input, or use `-e '{command}' -e SQL`."
    return f"{hint} Replace X with {x}." if x else hint


ECHO_OF_PSQL = "If you want to echo statements as in psql, make `.echo on` the first line of the input."
# One hint for all of these, because they usually come together.
OPTIONS_OF_PSQL = (
    "The options of psql have other names here. Write -e in place of -c, `--read FILE` in place of `-f FILE`, "
    "`-f list` in place of -At, -csv in place of `-At -F,`, and `-s HOST:PORT` in place of -h and -p. Give the "
    "database without -d, and leave out ON_ERROR_STOP."
)
_NO_USE = "Leave it out, because dqshell has no such setting."

# For options that the command `sql` lacks. An option of sqlite3 stands here with one dash, although it may have two.
SQL_OPTION_HINTS = by_word(
    {
        "-echo -a --echo-all --echo-queries": _first(".echo on"),
        "-separator -F --field-separator": _first(".separator X", "the text that separates the columns"),
        "-newline -R --record-separator": _first(
            ".separator | X", "the text that ends each row. The | separates the columns"
        ),
        "-z --field-separator-zero": _first(r".separator \0"),
        "-0 --record-separator-zero": _first(r".separator | \0"),
        "-nullvalue": _first(".nullvalue X", "the text to show for NULL"),
        "-eqp -eqpfull -scanstats": _first(".eqp on"),
        "-stats": _first(".timer on"),
        "-P --pset": _first(r"\pset NAME VALUE"),
        "-cmd": "Make the command the first line of the input, or use `-e COMMAND -e SQL`.",
        "-init": "Use `--read FILE -e SQL`, or `--read FILE --read -` to go on with stdin. At the prompt, type "
        "`.read FILE`.",
        "-V -version": "Type `--version`, with two dashes, and without other words.",
        "-safe": "The closest option is `--readonly`, which protects the cluster and its data. Unlike sqlite3's "
        "option, it still lets .shell run programs, and .output write files.",
        "-ifexists": "`--no-create` keeps dqshell from creating a missing database.",
        "-interactive": "Leave it out. The prompt opens if stdin is a terminal, and no SQL is given.",
        "-memtrace -pcachetrace -vfstrace --echo-hidden": "`--trace FILE` records each request to a node, and its "
        "answer.",
        "-L --log-file": "`--log FILE` appends all messages to a file. For the results, redirect the output with >.",
        "-b --echo-errors": "Leave it out. An error in a script always names the line of its statement.",
        "-l --list": "The command `databases` lists them.",
        "-u -U --user --username -w -W --no-password --password": "Leave it out, because dqlite has no users and no "
        "passwords. TLS needs `--cert` and `--key`.",
        "-n --no-readline": "For a prompt without line editing, begin the command with `TERM=dumb`.",
        "-S --single-line": "Leave it out, and end each statement with a semicolon, or give each with its own `-e`.",
        "--single-step": "Leave it out, and type the statements at the prompt, one by one.",
        "--set --variable": "`--param NAME=VALUE` gives a value to :NAME in the SQL. ON_ERROR_STOP is on by default.",
        "-A -t -d -p --no-align --tuples-only": OPTIONS_OF_PSQL,
        "-N --skip-column-names": "`-f list` writes only the rows, without alignment.",
        "-B": "`-f tabs` separates the columns by tabs.",
        "-x -E --expanded": "`-f vertical` writes one column per line.",
        "-o --output": "To write the results to a file, use > FILE. The command `export` writes a table to a file.",
        "-noheaders": "Write `-noheader`.",
        "-append -backslash -deserialize -escape -heap -lookaside -maxsize -mmap -multiplex -no-rowid-in-view -no-utf8 "
        "-noinit -nonce -pagecache -screenwidth -sorterref -threadsafe -unsafe-testing -utf8 -vfs -zip "
        "-T --table-attr -X --no-psqlrc": _NO_USE,
    }
)


def instead_of_option(flag: str, known: Collection[str], arguments: str) -> str:
    """The hint for an unknown option; "" if there is none.

    `known` has the flags of the command, and `arguments` its arguments as its help shows them. A command with --execute
    runs SQL. One that has --cluster but lacks --servers reads files.
    """
    if flag in ("-s", "--servers") and "--cluster" in known:
        return "This command reads a node's files, and connects to no server."
    if "--execute" in known and (hint := SQL_OPTION_HINTS.get(flag) or SQL_OPTION_HINTS.get(flag[1:])):
        return hint
    names = re.findall("[A-Z]+", arguments)
    for name in names:
        if flag in _ARGUMENTS.get(name, ()):
            return f"Give the {name.lower()} as an argument, without {flag}."
    near = [name for name in known if name == _OUR_OPTIONS.get(flag)] or mistyped(flag, known)
    if not near and len(flag) > 2 and flag != "--dir":  # --dir may mean a place to write, unlike --directory
        near = [name for name in known if name.startswith(flag)]
    # `--host X` may mean only the node X. With --servers, a restart would hit all nodes.
    if {"NODE", "VOTER", "ADDRESS"}.intersection(names) and flag != "--endpoints":
        near = [name for name in near if not name.startswith("--server")]
    return f"{did_you_mean(near)} It takes HOST:PORT." if near == ["--servers"] else did_you_mean(near)
