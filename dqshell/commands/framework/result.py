"""Hold what a command has found or done, and print it for a person or for a program.

A command returns one `CommandResult` with both forms: lines of text for a person, and rows for the formats of -f.

    CommandResult.record("10.0.0.2:9001 leads", leader="10.0.0.2:9001")

    without -f     10.0.0.2:9001 leads
    with -f json   [{"leader": "10.0.0.2:9001"}]

The result of a dry run also ends with an answer, such as "Nothing was changed. A real run would go ahead."
parsing.Command prints the result, and returns its exit code.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from ...errors.facts import ExitCode
lazy from ...output.console import Console

type Row = Mapping[str, Any]  # its values are those that JSON has


class CommandResult(NamedTuple):
    """What the function of a command returns. With `-f json`, it is an array with an object for each row.

    rows     all have the same keys, whatever has happened; a value that is not known is None
    columns  the keys that formats other than JSON show; if there are none, these formats show the text
    text     the lines that are shown without -f; None to show the rows in that case, too
    wraps    the text consists of sentences, which are fitted to a terminal
    would    only of a dry run: what a real run would do, such as "go ahead"
    warns    show `would` even without a terminal, because it is a refusal that no other message has reported
    red      a pattern for what a terminal shows in red, if the text `wraps`
    """

    rows: Sequence[Row]
    columns: Sequence[str]
    text: Sequence[str] | None = None
    wraps: bool = False
    exit_code: ExitCode = ExitCode.OK
    would: str = ""
    warns: bool = False
    red: str = ""

    @classmethod
    def table(
        cls, columns: Sequence[str], rows: Iterable[Sequence[object]], text: Sequence[str] | None = None
    ) -> CommandResult:
        """Any number of rows."""
        return cls([dict(zip(columns, row, strict=True)) for row in rows], columns, text)

    @classmethod
    def record(cls, *text: str, **fields: object) -> CommandResult:
        """One row, and the lines that say the same to a person."""
        return cls([fields], list(fields), text)

    @classmethod
    def change(
        cls, *text: str, steps: Sequence[str], dry_run: bool, before: Row | None, after: Row | None, **fields: object
    ) -> CommandResult:
        """The result of a command that changes something. It has no `steps` if there was nothing to do.

        Of a dry run, `steps` and `after` are what is planned. A state that is not known is None.
        """
        fields.update(changed=bool(steps) and not dry_run, dry_run=dry_run, steps=list(steps))
        result = cls([{**fields, "before": before, "after": after, "would": None}], list(fields), text)
        if not dry_run:
            return result
        return result.real_run_would("go ahead" if steps else "have nothing to do")

    def real_run_would(self, outcome: str) -> CommandResult:
        """Give a dry run another answer, such as "go ahead if the quorum check succeeds"."""
        return self._replace(would=outcome, rows=[{**row, "would": outcome} for row in self.rows])

    def real_run_is_refused(self, reason: str) -> CommandResult:
        """Give a dry run a refusal as its answer. That answer is shown even without a terminal."""
        return self.real_run_would(f"be refused, because {reason}")._replace(warns=True)

    def with_exit_code(self, code: ExitCode) -> CommandResult:
        return self._replace(exit_code=code)

    def wrapped(self) -> CommandResult:
        return self._replace(wraps=True)

    def show(self, console: Console, has_format: bool) -> None:
        """Print it. `has_format`: the command was given -f."""
        is_json = console.settings.mode in ("json", "jsonl")
        shows_rows = has_format and (is_json or bool(self.columns))
        if self.text is None or shows_rows:
            keys = list(self.rows[0]) if is_json and self.rows else self.columns
            console.show(keys, [[row[key] for key in keys] for row in self.rows])
        else:
            for line in self.text:
                if self.wraps:
                    console.paragraph(line, self.red)
                else:
                    console.line(line)
        if self.would:
            conclude_dry_run(console, self.would, self.warns)


def conclude_dry_run(console: Console, would: str, warns: bool = False) -> None:
    """Give the answer of a dry run.

    Without a terminal, the answer is shown only with -v, because a script may take any message for a failure. With
    `warns`, it is shown there in any case.
    """
    answer = f"Nothing was changed. A real run would {would}."
    if console.environment.stdout_is_terminal or console.environment.stderr_is_terminal:
        console.narrate(answer, is_needed=True)
    elif warns:
        console.caveat(answer)
    else:
        console.detail(answer)
