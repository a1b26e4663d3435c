"""List the models of a Juju controller, and run one query on all of them.

Juju keeps each model, which is a group of deployed applications, in a database of its own. The controller's database
lists them.
"""

from collections.abc import Sequence

import click

from ... import applications
from ...driver import Session
from ...errors import Error, InterfaceError, ProgrammingError, Refused
from ...errors.facts import ExitCode
from ...render.renderer import Renderer
from ...sqltext.statement import Statement
from ...wording import counted
from ..framework.call import Call
from ..framework.juju_models import JujuModel, application_with_models, of_cluster, why_none
from ..framework.options import show_options
from ..framework.parsing import Command, ValueKind
from ..framework.result import CommandResult


@click.command(cls=Command)
@click.option("--query", type=ValueKind("SQL"), help="run this query on every model, and show all rows as one result")
@show_options
def models(call: Call, *, query: str | None) -> CommandResult | ExitCode:
    """List the models of a Juju controller, each with the name of its database.

    With --query, dqshell runs a query on one model after another, and puts the model's name into the first column of
    each row. If the query fails in a model, dqshell names that model, continues with the others, and exits with 1.

    Examples:
      sudo dqshell -C juju models
      sudo dqshell -C juju models --query "SELECT name, life_id FROM unit"

    With `-C juju`, other commands accept the name of a model in place of a database. Write the name as NAME, OWNER/NAME
    or model-NAME.
    """
    if query is not None and not Statement(query).reads:
        raise Refused(
            "--query takes a statement that only reads",
            advice="To change a model, give its name as the database in an ordinary dqshell command, and run the "
            "statement there.",
        )
    chosen = call.target.network.application
    application = application_with_models(chosen, [call.database or ""])
    if application is None:
        candidates = [known for known in applications.ALL if known.model_tables]
        names = " or ".join(f"`-C {known.name}`" for known in candidates)
        databases = " or ".join(known.database for known in candidates)
        advice = f"Use {names}, or the database {databases}."
        raise InterfaceError(
            "dqshell does not recognise this cluster as a Juju controller, so it cannot list models", advice=advice
        )
    all_models = of_cluster(application, call.target, call.console)
    if not all_models:
        raise Error(why_none(application, call.target, call.console))
    if query is None:
        rows = [(model.name, model.owner, model.database) for model in all_models]
        return CommandResult.table(("name", "owner", "database"), rows)
    return _query_all(call, all_models, query)


def _query_all(call: Call, all_models: Sequence[JujuModel], query: str) -> ExitCode:
    """Show the rows of a query on each model as one table. Raises Error at the end if it has failed in some."""
    console = call.console
    names = [model.name for model in all_models]
    table = _Table(console.renderer())
    failures: list[str] = []
    try:
        for model in all_models:
            label = model.name
            if names.count(model.name) > 1:  # models of different owners may have the same name
                label = model.full_name
            known = call.known_databases()
            # create=None overrides create = false, with which a model without tables would end the whole command.
            with call.target.session(model.database, console, readonly=True, create=None, databases=known) as session:
                try:
                    table.add(label, session, query)
                except ProgrammingError as error:
                    failures.append(f"{label}: {error.message}")
                if call.must_be_fresh:  # the setting `fresh`: rows that may be stale are an error
                    session.confirm()  # raises unless the rows are known to be current
                elif doubt := session.doubt():
                    console.notice(f"the rows of {label} may be out of date: {doubt}")
    finally:
        table.finish()
    if failures:
        lines = "".join(f"\n- {text}" for text in failures)
        raise Error(f"the query failed in {len(failures)} of {counted(len(all_models), 'model')}:{lines}")
    return ExitCode.OK


class _Table:
    """The rows of all models. The first result decides the columns."""

    def __init__(self, renderer: Renderer) -> None:
        self._renderer = renderer
        self._columns: list[str] | None = None

    def add(self, label: str, session: Session, query: str) -> None:
        """Show the rows of one model. Raises as `Session.run` does, and ProgrammingError if it has other columns."""
        result = session.run(query)
        if self._columns is None:
            self._columns = result.columns or []
            self._renderer.columns(["model", *self._columns])
        elif result.columns != self._columns:
            result.close()
            raise ProgrammingError(
                f"the query returns other columns here than in the earlier models: {', '.join(result.columns or ())}"
            )
        for page in result.pages:
            self._renderer.rows([(label, *row) for row in page])

    def finish(self) -> None:
        if self._columns is not None:
            self._renderer.finish()
