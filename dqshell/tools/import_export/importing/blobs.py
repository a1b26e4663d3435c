r"""Read `\x` and hex digits as a blob, and decide where such a field is one.

It is one in a column whose type says so. But programs also keep blobs in other columns, as LXD does in TEXT. There,
--types decides, or the marks of an unedited export, or else the column's present values. If none of them does, the file
is refused. A MarkedText is never a blob (see ../marked_texts.py).
"""

from collections.abc import Iterable, Sequence
from contextlib import suppress

from ....errors import DataError, InterfaceError
from ....render.value_text import MarkedText
from ....wire.values import Value
from .import_plan import ImportPlan
from .target_table import TargetColumn, TargetTable


class BlobInDoubt(DataError):
    """A field that may be a blob or a text, in a `column` for which that was not decided in advance."""

    def __init__(self, column: TargetColumn) -> None:
        super().__init__(f"dqshell cannot tell whether \\x and hex digits in {column.name!r} are a blob or a text")
        self.column = column


def blob_of(field: Value) -> bytes | None:
    """The blob that `export` writes as this field; None if there is none."""
    if isinstance(field, str) and field.startswith("\\x"):
        with suppress(ValueError):
            blob = bytes.fromhex(field[2:])
            return blob if len(field) == 2 * len(blob) + 2 else None  # Python would skip blanks
    return None


def may_be_blob(field: Value) -> bool:
    return not isinstance(field, MarkedText) and blob_of(field) is not None


def with_blobs(fields: Sequence[Value], column: TargetColumn) -> list[Value]:
    """The fields of a column, of which those that stand for blobs are converted. Raises BlobInDoubt."""
    if column.reads_blobs is None and any(map(may_be_blob, fields)):
        raise BlobInDoubt(column)
    return [field if type(field) is not str or (blob := blob_of(field)) is None else blob for field in fields]


def settle_blobs(columns: Iterable[TargetColumn], table: TargetTable | None, plan: ImportPlan) -> None:
    """Decide for these columns, in which the file has hex digits. A new `table` is None. Raises InterfaceError."""
    doubtful = []
    for column in columns:
        if column.reads_blobs is None and table is not None:
            # With --on-conflict, a row that exists keeps its blob or its text anyway (see lookalikes.py).
            column.reads_blobs = table.has_blobs(column, if_both=True if plan.on_conflict else None)
        if column.reads_blobs is None:
            doubtful.append(column)
    if doubtful:
        blob, text = (plan.types_option({column.name: kind for column in doubtful}) for kind in ("blob", "text"))
        raise InterfaceError(
            f"{BlobInDoubt(doubtful[0]).reason}, so nothing was imported",
            advice=f"`export` writes blobs like that. Give `import` one of these options:\n  {blob}\n  {text}",
        )
