"""Find the database of a model by the model's name. Juju names these databases by UUIDs.

Juju is an application that manages deployments, which it calls models. Each model has a database of its own, and Juju's
main database lists them. So that nobody has to type a UUID, a model's name is accepted in place of a database, as in
`dqshell -C juju admin/shop "SELECT name FROM unit"`, or `.use shop` at the prompt.

`of_cluster` and `in_directory` read the list of models, from a running cluster or from a node's files. `choose` then
looks the name up. A name that belongs to no model is returned as it is. call.py does this for the arguments of
commands.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from ... import applications
from ...applications import Application
from ...cluster.status.application_members import tables_of, tables_sql
from ...cluster.status.target import Target
from ...driver import Session
from ...errors import InterfaceError
from ...output.console import Console
lazy from ...node_data.places.data_places import find_data
lazy from ...node_data.replay.opened import open_moment, session_on
lazy from ...node_data.replay.timed_log import open_newest


@dataclass(frozen=True)
class JujuModel:
    """A model of Juju, and the name of its database."""

    owner: str
    name: str
    database: str

    @property
    def full_name(self) -> str:
        return f"{self.owner}/{self.name}" if self.owner else self.name


def application_with_models(application: Application | None, databases: Sequence[str] = ()) -> Application | None:
    """Return `application` if it has models, and otherwise None.

    If no application is given, look for a known one with models whose main database is among `databases`.
    """
    if application:
        candidates = [application]
    else:
        candidates = [known for known in applications.ALL if known.database in databases]
    return next((candidate for candidate in candidates if candidate.model_tables), None)


def read(application: Application, session: Session) -> list[JujuModel]:
    """The models, from a session on the application's own database. Empty if its tables are unknown. Raises Error."""
    sql = application.models_sql(tables_of(session.run(tables_sql(application.model_tables)).fetchall()))
    if not sql:
        return []
    rows = session.run(sql).fetchall()
    return [JujuModel(str(owner or ""), str(name), str(database)) for owner, name, database in rows]


def of_cluster(application: Application, target: Target, console: Console) -> list[JujuModel]:
    """The models of a running cluster. Raises Error.

    `create=True` only overrides the setting create = false, which would refuse a database without tables.
    """
    with target.session(application.database, console, readonly=True, create=True) as session:
        return read(application, session)


def why_none(application: Application, target: Target, console: Console) -> str:
    """A sentence for a running cluster in which no models were found. Raises Error."""
    with target.session(application.database, console, readonly=True, create=True) as session:
        if elsewhere := application.data_elsewhere(tables_of(session.run(tables_sql(())).fetchall())):
            return f"{application.database} has no models: {elsewhere}"
    return f"{application.database} has no models, or lists them in a way that dqshell does not know"


def application_of_model(name: str, cluster: str | None, directory: str | None) -> Application | None:
    """The application of which `name` may be a model, by the cluster's name, or else by the path of its directory.

    Returns None if that application has no models, or if `name` is already the name of one of its databases (`uses`).
    """
    application = applications.by_name(cluster)
    if application is None and directory:
        application = applications.by_path(applications.PLAIN, directory)
    if application is not None and application.model_tables and not application.uses(name):
        return application
    return None


def for_session(name: str, session: Session, console: Console, is_guess: bool = False) -> str:
    """The database that `.use NAME` means: that of the model with this name, or the name itself. Raises Error."""
    application = application_with_models(session.network.application, [session.database, *session.known_databases])
    if application is None or application.uses(name):
        return name
    return choose(name, of_cluster(application, Target.of(session), console), console, is_guess)


def in_directory(name: str, application: Application, directory: str, console: Console) -> list[JujuModel]:
    """The models by the newest data in a directory; none if `name` is that of a database there."""
    with find_data([directory]) as places, open_newest(places) as log:
        databases = list(log.databases())
        if name in databases or application.database not in databases:
            return []
        with (
            open_moment(log, application.database, log.last, "models") as node,
            session_on(node, application.database, console) as session,
        ):
            return read(application, session)


def choose(name: str, models: Sequence[JujuModel], console: Console, is_guess: bool) -> str:
    """The database of the model with this name, or else the name itself. Raises InterfaceError.

    NAME, OWNER/NAME and model-NAME are accepted, as in Juju's own shell. `is_guess` says that the word may not be meant
    as a database at all, so no notice is shown if no model has this name.
    """
    matches = [model for model in models if name in (model.name, model.full_name)]
    if not matches:
        matches = [model for model in models if name == f"model-{model.name}"]
    if len(matches) > 1:
        full_names = ", ".join(model.full_name for model in matches)
        raise InterfaceError(f"{name!r} is the name of several models", advice=f"Name one: {full_names}.")
    if matches:
        console.detail(f"the model {matches[0].full_name} has the database {matches[0].database}")
        return matches[0].database
    if models and not is_guess:
        console.notice(f"there is no model {name!r}; `models` lists them")
    return name
