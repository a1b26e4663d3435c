"""Find out what an argument of `diff` names, and get its data.

    shop.db.zst   an SQLite file, which may be compressed
    shop          a database of the selected cluster
    prod/shop     a database of the cluster `prod`, which is reached as with -C prod

A word that fits two of these is refused, because a comparison with the wrong side could end in "no differences".
"""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass

from ....commands.data.arguments import is_database, is_empty
from ....commands.framework.call import Call
from ....commands.framework.options import connection_options
from ....commands.framework.parsing import options_of, read
from ....config import settings
from ....errors import ConfigurationError, Error, ProgrammingError
from ....node_data.sqlite_files.companions import manifest_of
from ....node_data.sqlite_files.compressed import is_sqlite_file, scratch_path, unpacked, why_not_sqlite_file
from ....shell_command import UserChoices
from ....system.progress import ignore
from ..file_pair import PlainFile, schema_of_file
from ..schema_differences import DatabaseSchema
lazy from ....applications import PROFILES
lazy from ....node_data.copying.backup import compare_with_manifest, has_manifest
lazy from ....sql.executor import check_reads
lazy from ....sql.loads import ask
lazy from ...backups.commands.backing_up import from_cluster

_FOR_EVERY_CLUSTER = ("timeout", "wait", "readonly", "no_readonly", "quiet", "verbose", "errors", "log")


@dataclass
class FileSide:
    """An SQLite file."""

    call: Call
    name: str

    @contextmanager
    def file(self) -> Iterator[PlainFile]:
        console = self.call.console
        if os.path.exists(manifest_of(self.name)) and has_manifest(self.name):
            compare_with_manifest(self.name, console.progress)  # damage would look like a change of the data
        with unpacked(self.name, console.progress) as path:
            yield PlainFile(path, self.name)

    def schema(self) -> DatabaseSchema:
        with self.file() as file:
            return schema_of_file(file)


@dataclass
class LiveSide:
    """A database of the selected cluster, or of the `cluster` that is named."""

    call: Call
    name: str
    database: str
    cluster: str = ""

    @contextmanager
    def file(self) -> Iterator[PlainFile]:
        with scratch_path() as path:
            with self._reached() as call:
                copy_database(call, call.database_named(self.database), path)
            yield PlainFile(path, self.name)

    def schema(self) -> DatabaseSchema:
        with self._reached() as call:
            database = call.database_named(self.database)
            with call.target.session(database, call.console, create=None, databases=call.known_databases()) as session:
                if is_empty(session):
                    raise ProgrammingError(f"there is no database {database!r}", advice=call.which_databases(database))
                with session.atomic(write=False):
                    schema = DatabaseSchema(lambda sql, params: ask(session, sql, params))
                check_reads(session, call.console)
                return schema

    @contextmanager
    def _reached(self) -> Iterator[Call]:
        """Yield the call that has the database's cluster. Hints within the block lead to that cluster."""
        call, environment = self.call, self.call.environment
        choices = environment.choices
        try:
            if self.cluster:
                values = read(options_of(connection_options), [f"--cluster={self.cluster}"]).params
                values.update({name: value for name, value in call.values.items() if name in _FOR_EVERY_CLUSTER})
                environment.choices = UserChoices("diff", values)
                call = Call(environment, values)
                call.console = self.call.console
            yield call
        except Error as error:
            if self.cluster:
                raise error.amended(context=self.name) from None
            if ("." in self.name or os.path.lexists(self.name)) and isinstance(error, ProgrammingError):
                raise error.amended(context=f"there is no SQLite file {self.name}") from None
            raise
        finally:
            environment.choices = choices


def copy_database(call: Call, database: str, path: str) -> None:
    """Make a backup in a temporary place. Raises Error."""
    try:
        from_cluster(call, database, path, node=None, is_named=False, notice=ignore)
    except Error as error:
        if os.path.exists(path):  # it is damaged, and the usual advice would name this temporary file
            raise error.amended(advice="A backup keeps what can still be read.") from None
        raise


def side_of(call: Call, word: str) -> FileSide | LiveSide:
    """Raises ConfigurationError if the word names nothing, or may name two things. No node is asked."""
    cluster, slash, database = word.partition("/")
    if slash:
        is_live = bool(database) and _is_cluster(call, cluster)
    else:
        has_cluster = call.at_prompt or call.names_cluster
        if "." not in word:
            is_live = has_cluster or not os.path.isfile(word)
        else:
            is_live = has_cluster and (is_database(call, word) or not os.path.lexists(word))
    if is_live and is_sqlite_file(word):
        raise ConfigurationError(
            f"{word!r} may be the file or the database of that name",
            advice=f"For the file, write ./{word}. For the database, run the command in another folder.",
        )
    if is_live:
        return LiveSide(call, word, database, cluster) if slash else LiveSide(call, word, word)
    if problem := why_not_sqlite_file(word):
        advice = ""
        if slash and cluster.strip(".") and not os.path.lexists(cluster):
            advice = f"It is not CLUSTER/DATABASE either, because no cluster has the name {cluster!r}."
        raise ConfigurationError(problem, advice=advice)
    return FileSide(call, word)


def _is_cluster(call: Call, name: str) -> bool:
    if not name.strip("."):  # the word begins with /, ./ or ../
        return False
    configuration = settings.load(call.environment.variables)
    return name in (*(profile.name for profile in PROFILES), *(configuration.clusters if configuration else ()))
