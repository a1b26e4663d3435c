"""Warn of changes to the table `kine` that would break Kubernetes without an error, and name the command to use.

Kubernetes keeps its objects in that table as a log: each write or deletion adds a row, and its caches follow only new
rows. So SQL that changes existing rows succeeds, but Kubernetes goes on with the old state:

    DELETE FROM kine WHERE name = '/registry/pods/shop/web-1';    -- the pod stays listed, but is not found

The prompt and scripts warn of such statements, `restore` warns before it replaces the table, and --undo is refused.
Each Danger has the text for one of these cases.
"""

from collections.abc import Iterable
from dataclasses import dataclass

from ..shell_command import shell_command
from ..sqltext.statement import Statement
from ..sqltext.tokens import tokens

COLUMNS = ("id", "name", "created", "deleted", "create_revision", "prev_revision", "lease", "value", "old_value")


def is_kine(table: str, columns: Iterable[str]) -> bool:
    """Whether this is Kubernetes' table."""
    return table.lower() == "kine" and {name.lower() for name in columns} >= set(COLUMNS)


@dataclass(frozen=True)
class Danger:
    """The harm that a kind of change does to Kubernetes, and what to do instead."""

    what: str
    instead: str  # with a {} for each of the commands
    commands: tuple[str, ...]

    @property
    def advice(self) -> str:
        commands = [f"`{shell_command('dqshell', *command.split())}`" for command in self.commands]
        return self.instead.format(*commands)


_NEW_ROWS = "Kubernetes notices only new rows in kine"
_WRITERS = ("kube delete", "kube undelete", "kube restore")

DELETES = Danger(
    f"{_NEW_ROWS}. If you delete an object's rows with SQL, Kubernetes still lists the object, but can neither find "
    "nor delete it",
    "To delete an object, use {}. If the table is too large, see {}.",
    ("kube delete RESOURCE NAME", "kube top"),
)
REWRITES = Danger(
    f"{_NEW_ROWS}. After this change, Kubernetes' lists and controllers go on using the old values",
    "Use kubectl, or {}, {} or {}.",
    _WRITERS,
)
RESTORES = Danger(
    f"{_NEW_ROWS}. After this change, Kubernetes' lists and controllers are frozen until k8s-dqlite and then the API "
    "server are restarted on each node",
    "To restore objects while Kubernetes runs, use {} instead.",
    ("kube restore FILE",),
)
UNDOES = Danger(
    f"{_NEW_ROWS}. After an undo, Kubernetes would list objects that it cannot find, or find objects that it does not "
    "list",
    "Use {} for a deleted object, or {}.",
    ("kube undelete RESOURCE NAME", "kube restore DIR --at ENTRY"),
)
LOCKS = Danger(
    "this is Kubernetes' database. While a write transaction is open, Kubernetes' writes fail after 0.6 s",
    "Keep the transaction short. To change objects, prefer these commands, which hold the write lock only for a "
    "moment: {}, {} and {}.",
    _WRITERS,
)


def unnoticed(statement: Statement) -> Danger | None:
    """The danger of a statement that removes or rewrites rows of a table called kine, or None."""
    if not statement.mentions("kine"):
        return None
    target = statement.target
    if target is None or target.kind != "table" or not target.is_named("kine"):
        return None
    if statement.verb in ("DELETE", "DROP"):
        return DELETES
    if statement.verb in ("UPDATE", "ALTER") or target.on_conflict == "REPLACE":
        return REWRITES
    if statement.verb == "INSERT" and "UPDATE" in tokens(statement.sql):  # only an upsert has this reserved word
        return REWRITES
    return None
