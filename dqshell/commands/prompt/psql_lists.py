r"""Show the lists of psql's commands, such as \dt and \df. psql.py declares the commands.

A pattern has the wildcards * and ?, and a % in it works like a *. The `suffix` of a command is what follows its name:
with a +, the list has the sizes, and with an S, it includes SQLite's own tables.
"""

from collections.abc import Sequence
from fnmatch import fnmatchcase

from ...errors import ProgrammingError
from ...render.renderer import Page
from ...sql.description import relations
from ...sql.listings import closed, in_columns, schema_of
from ...sqltext.quoting import fold
from ...sqltext.schema import MAIN_AND_TEMP
from ...wording import readable_size
from ..framework.dot_command import Shell
from .psql_words import schema_and_name
lazy from ..data.measuring import sizes_of

# The commands that show the result of one query. A pattern applies to its first column.
QUERIES = {
    "dconfig": "SELECT name FROM pragma_pragma_list",
    "df": "SELECT DISTINCT name FROM pragma_function_list",
    "dn": "SELECT name FROM pragma_database_list",
    "dO": "SELECT name FROM pragma_collation_list",
    "dx": "SELECT name FROM pragma_module_list",
    "dy": "SELECT name, tbl_name FROM sqlite_schema WHERE type = 'trigger'",
}


def tell(shell: Shell, message: str) -> None:
    """Show a notice, but only at the prompt, and not in a script."""
    if not shell.reads_script:
        shell.console.notice(message)


def show(shell: Shell, columns: Sequence[str], rows: Page) -> None:
    r"""Show rows like the result of a statement. No statement is recorded, so \g does not repeat this."""
    renderer = shell.console.renderer()
    renderer.columns(columns)
    renderer.rows(rows)
    renderer.finish()


def _matches(name: str, pattern: str) -> bool:
    return fnmatchcase(fold(name), fold(pattern).replace("[", "[[]").replace("%", "*"))


def list_objects(kinds: Sequence[str], shell: Shell, pattern: str = "*", *, suffix: str = "") -> None:
    """List the tables, views or indexes whose names match the pattern."""
    schema, wanted = schema_and_name(pattern)
    usual = MAIN_AND_TEMP if shell.session.temporary.are_there else "main"
    objects = [(one.name, one.kind, one.schema) for one in schema_of(shell.session, schema or usual).objects(*kinds)]
    if "S" not in suffix:
        objects = [one for one in objects if not (one[1] == "table" and one[0].startswith("sqlite_"))]
    elif "table" in kinds:
        objects.append(("sqlite_schema", "table", "main"))  # it does not list itself
    found = sorted(one for one in objects if _matches(one[0], wanted))
    if not found:
        tell(shell, f"no {' or '.join(kinds)} has a name like {pattern}")
    if kinds == ["view"]:
        show(shell, ["name"], [(name,) for name, _, _ in found])
    elif "+" in suffix and found:
        _show_sizes(shell, found)
    else:
        for line in in_columns([name for name, _, _ in found]):
            shell.console.line(line)


def _show_sizes(shell: Shell, objects: Sequence[tuple[str, str, str]]) -> None:
    """Each object is a name, a kind and a schema. Views, and virtual and temporary tables, have no size."""
    sizes = sizes_of(shell.session, shell.console)
    known = {("main", part.name): (part.rows, readable_size(part.pages * sizes.page_size)) for part in sizes.parts}
    rows = [(name, kind, *known.get((schema, name), (None, None))) for name, kind, schema in objects]
    show(shell, ["name", "type", "rows", "size"], rows)


def list_rows(sql: str, shell: Shell, pattern: str = "*") -> None:
    """Show the rows of one of the QUERIES."""
    result = shell.session.run(f"{sql} ORDER BY 1")
    rows = [row for row in result.fetchall() if _matches(str(row[0]), schema_and_name(pattern)[1])]
    show(shell, result.columns or [], rows)


def show_view(shell: Shell, name: str) -> None:
    """Show the statement that has created a view."""
    for relation in relations(shell.session, schema_and_name(name)[1]):
        if relation.kind != "view":
            raise ProgrammingError(f"{relation.name!r} is not a view", advice="`.schema` shows all definitions.")
        shell.console.line(f"{closed(relation.sql)};")
