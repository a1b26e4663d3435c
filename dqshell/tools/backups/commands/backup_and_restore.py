"""The dot-commands `.backup` and `.restore`, which run the commands of the same names on the session's cluster."""

from ....commands.framework.call import run_at_prompt
from ....commands.framework.dot_command import Shell, check_no_transaction, dot_command
from ....commands.prompt.database import database_in_use
lazy from .copies import backup, restore


@dot_command("Data", "backup FILE", short="bac", offline=True)
def _backup(shell: Shell, file: str) -> None:
    """Make a backup of the database.

    FILE becomes an ordinary SQLite database, as with `dqshell backup`.

    Examples:
      .backup library.db
    """
    run_at_prompt(backup, shell, database_in_use(shell), file)


@dot_command(
    "Data",
    "restore FILE [DATABASE]",
    short="res",
    options={
        "--dry-run": "show what would be done, without doing it",
        "--force": "replace everything in the database. If you restore single tables, replace only their rows",
        "--save-first": "save the old content of the database to a file, and drop that content before loading FILE",
        "--table TABLE...": "restore only this table. You can repeat this option",
        "--yes": "answer all questions with yes",
    },
    offline=True,
    changes=True,
)
def _restore(shell: Shell, file: str, database: str | None = None, **options: object) -> None:
    """Load a SQLite file into a database.

    Without DATABASE, the file is loaded into the open database. `dqshell restore` works in the same way, and its manual
    has the details.

    Examples:
      .restore library.db library
    """
    check_no_transaction(shell)
    run_at_prompt(restore, shell, file, database_in_use(shell, database), **options)
