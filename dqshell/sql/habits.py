r"""Say what to type in place of a command, a statement or a function that only psql, MySQL or sqlite3's shell has.

The server only reports an error for such input, which does not tell the user what to do instead:

    the input           the server's answer           our hint names
    SELECT 1 \gset      unrecognized token: "\"       .parameter set
    SHOW PROCESSLIST    near "SHOW": syntax error     .nodes
    SELECT readfile(f)  no such function: readfile    a line for the shell

Nothing here is ever run. input_advice.py adds these hints to errors, and commands/prompt/psql.py to unknown commands.
"""

import re

from ..shell_command import shell_command
from ..sqltext.tokens import spans
from ..wording import by_word

PSQL_HELP = ".help backslash lists psql's commands that work."


# Hints for backslash commands of psql, pgcli and mysql that dqshell lacks, or has only in another form.
_INSTEAD_OF_COMMAND = by_word(
    {
        "gexec": "To run generated SQL, type `.mode list` and `.once FILE`, then the query, and then `.read FILE`. "
        "Each generated statement must end with a semicolon.",
        "gset": 'To keep a value for later statements, type `.parameter set :NAME "(SELECT ...)"`.',
        "gdesc": r"To see the columns of a query, run `CREATE TEMP VIEW NAME AS SELECT ...;` and then `\d NAME`.",
        "crosstabview": "To pivot, use GROUP BY, and write each column as `sum(VALUE) FILTER (WHERE CONDITION)`.",
        "g": "End the statement with a semicolon. To send its result to a file, type `.once FILE` before it.",
        "gx G": r"Type `\x on` before the statement, and end it with a semicolon.",
        "watch": "`.watch SECONDS STATEMENT` repeats a statement.",
        "bind bind_named parse prompt getenv": "`.parameter set NAME VALUE` gives a value to a parameter, such as :id.",
        "if elif else endif": "Put the condition into a WHERE clause, or into a shell script that runs dqshell.",
        "ev": r"`\sv VIEW` shows the definition. To change it, run DROP VIEW and CREATE VIEW.",
        "dfa dfn dfp dft dfw da sf ef": r"SQLite has no stored functions. `\df` lists the built-in ones.",
        "du dg drg drds ddp password": "dqlite has no users or privileges. `.show` shows the connection.",
        "ds": r"SQLite has no sequences. An INTEGER PRIMARY KEY numbers the rows, and `\d TABLE` shows it.",
        "dm": r"SQLite has no materialized views. `\dv` lists the ordinary ones.",
        "l list": r"`\l` without a pattern lists the databases that are known here.",
        "c connect u": "`.use DATABASE` opens another database, and `.connect ADDRESS` another cluster.",
        "csv_fieldsep": "After you have chosen the format csv, `.separator TEXT` sets its separator.",
        "C title": r"`\echo TEXT` prints a text on standard output.",
        "e edit": r"`\e` edits the last statement. For a file, type `\! $EDITOR FILE`, and run it with `\i FILE`.",
        "w write ns fs": "`.save NAME` saves the last statement, and `.run NAME` runs it.",
        "n np": "In pgcli, that command is for saved queries. Here, `.run` lists them, and `.run NAME` runs one.",
        "nd fd": "Each saved query is a file. `.help save` says where they are.",
        "cd setenv": r"Do that before you start dqshell. For one shell command, type `\! cd DIR && NAME=VALUE LINE`.",
        ".": "`.read FILE` runs a script.",
    }
)
_IN_STATEMENT = (
    "A backslash command needs a line of its own, with no SQL before it on that line. Any earlier statement must have "
    "ended with a semicolon. In SQL, a backslash is allowed only inside quotes."
)
# The commands that psql and mysql accept behind a statement.
_ENDINGS = ("gexec", "gset", "gdesc", "crosstabview", "g", "gx", "G", "watch", "bind")

UNKNOWN_SHOW = "this SHOW statement is unknown here"
INSTEAD_OF_SHOW = (
    "`.tables` lists the tables, `.nodes` and `.health` show the cluster, and `.show` the settings. `.help` has more."
)

# The server's errors, in lower case, for the functions, tables and collations that only sqlite3's shell has.
_OF_SQLITE3 = (
    r"no such function: (edit|sha1|sha3|sha3_agg|(sha1|sha3)_query|decimal(_\w+)?|ieee754(_\w+)?|base64|base85|"
    r"lsmode|realpath|sqlar_\w+|zipfile|usleep)|no such (table|module): (fsdir|zipfile)|"
    r"no such collation sequence: (uint|decimal)"
)
_INSTEAD_OF_FUNCTION = {
    **dict.fromkeys(
        ("no such function: regexp", "no such function: regexpi"),
        "Only sqlite3's shell has regular expressions. Use LIKE or GLOB, as in `name GLOB '[A-Z]*'`.",
    ),
    "no such table: generate_series": "Only sqlite3's shell has generate_series. For 1 to 10, begin the statement with "
    "`WITH RECURSIVE series(value) AS (SELECT 1 UNION ALL SELECT value + 1 FROM series WHERE value < 10)`. "
    "Then replace generate_series(...) with the name series.",
}


def hint_for_psql(name: str) -> str:
    """The hint for a command of psql, which is named without its backslash."""
    return _INSTEAD_OF_COMMAND.get(name, PSQL_HELP)


def instead_of_backslash(sql: str) -> str:
    """The hint for a statement with a backslash outside of quotes and comments; "" if it has none."""
    begin = next((begin for begin, text, _ in spans(sql) if text == "\\"), None)
    if begin is None:
        return ""
    name = re.split(r"\W", sql[begin + 1 :], maxsplit=1)[0]
    return hint_for_psql(name) if name in _ENDINGS else _IN_STATEMENT


def instead_of_function(reason: str, database: str) -> str:
    """The hint if the server's `reason`, in lower case, is about an extension of sqlite3's shell; otherwise ""."""
    if reason == "no such function: readfile":
        insert = "INSERT INTO TABLE (COLUMN) VALUES (x'$hex');"
        echo = f'hex=$(basenc --base16 -w0 FILE) && echo "{insert}"'
        command = shell_command("dqshell", "--", database)
        return f"A node cannot read your files. To store one, type this in a shell:\n  {echo} | {command}"
    if reason == "no such function: writefile":
        command = shell_command("dqshell", "-f", "list", "--", database, "SELECT hex(COLUMN) FROM TABLE WHERE ...")
        return (
            "A node cannot write your files. To save a value in a file, type this in a shell:\n"
            f"  {command} | basenc --base16 -d > FILE"
        )
    if re.fullmatch(_OF_SQLITE3, reason):
        return (
            "Only sqlite3's shell has this extension. Copy the database with `.backup FILE`, and open that file in "
            "sqlite3."
        )
    return _INSTEAD_OF_FUNCTION.get(reason, "")
