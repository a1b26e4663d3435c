"""Give a command what it works with: the settings of its cluster, the cluster itself, the console, and sessions.

The function of every command gets a `Call` as its first argument. So it need not know whether it was typed as
`dqshell -C prod nodes`, or as `.nodes` at the prompt, where a `PromptCall` takes the same things from the open session:

    call.values          the options, by name: {"cluster": "prod", "format": None, ...}
    call.chosen          the cluster's settings, merged from options, variables and the configuration file
    call.target          the cluster that these settings select: its addresses, certificates and time limits
    call.console         writes results and messages, and asks questions
    call.session(name)   a session for the user's SQL
    call.admin()         changes the cluster, after a plan and a question

All but `values` are made on first use, so a command that reads only files needs no cluster. A profile is the set of
settings that dqshell finds by itself for an application on this machine, as for `-C lxd`.
"""

import os
from collections.abc import Callable
from contextlib import ExitStack, suppress
from functools import cached_property
from typing import Any, Protocol, cast

from ...config import settings
from ...config.setting_keys import CLUSTER as KEYS
from ...config.settings import ChosenSettings
from ...errors import ConfigurationError, Error, InterfaceError, Refused
from ...errors.classes import Cancelled
from ...shell_command import exact_command, shell_command
from ...system.environment import Environment
from .catalog import ToolFunction
from .options import choose, is_to_be_run
from .parsing import Command, Values, read
from .result import CommandResult, conclude_dry_run
lazy from ...applications import PROFILES, data_directories, find_installed
lazy from ...cluster.planning.policy import Policy
lazy from ...cluster.status.cluster_view import View
lazy from ...cluster.status.health_findings import HealthFindings
lazy from ...cluster.status.target import reusing_connections
lazy from ...config.merged import Configuration
lazy from ...driver import Limits, Session
lazy from ...driver.node.connection import Connection
lazy from ...driver.quirks.lost_locks import LostLocks
lazy from ...driver.routing.cluster_cache import Databases, Remembered
lazy from ...driver.routing.database_names import names_at, which_databases
lazy from ...driver.routing.from_settings import application_of, credentials, idle_limit, network_of, select, usable
lazy from ...driver.routing.network import SILENCE
lazy from ...driver.sessions.exactly_once.journal import Journal
lazy from ...driver.sessions.transaction import Lock
lazy from ...node_data.places.all_databases import DatabaseLister
lazy from ...output.console import Console
lazy from ...output.notices import Verbosity
lazy from ...render.format_settings import Settings
lazy from . import juju_models
lazy from .command_target import CommandTarget
lazy from .dot_command import Shell
lazy from .interactive_admin import InteractiveAdmin, policy_of
lazy from .journal_location import journal, way
lazy from .security import ask_passphrase, warnings

_READONLY = KEYS["read_only"].variable


class Quit(Exception):
    """The user wants to leave the prompt, or the script."""


class OpenPrompt(Protocol):
    """What commands need of the prompt. They may not import repl/, so they get this object (see repl/opening.py)."""

    def console_class(self) -> type[Console]: ...

    def run(self, interpreter: Any) -> None: ...

    def check_theme(self, name: str) -> None: ...


class Call:
    """One run of a command on the command line. At the prompt, the command gets a `PromptCall` instead.

    values   all options by name
    named    whether the command's name was typed; the name "sql" may be left out
    changes  the command's name if it may change a cluster, or else "". Read-only settings refuse such a command

    Everything else is made on first use, and may raise Error. `environment.choices` records the cluster and the
    database that the user has chosen, so that the commands which messages suggest go to the same ones.
    """

    at_prompt = False

    def __init__(
        self,
        environment: Environment,
        values: Values,
        named: bool = True,
        changes: str = "",
        prompt: OpenPrompt | None = None,
    ) -> None:
        self._prompt = prompt
        self.environment = environment
        self.values = values
        self.named = named
        self.changes = changes
        self.resources = ExitStack()  # closed when the command ends
        self.journal: Callable[[], Journal] | None = self._journal
        if changes:  # refuse it before its arguments matter
            self._check_readonly(self._given_readonly())

    def _given_readonly(self) -> ChosenSettings:
        """The setting read_only as options and variables give it, whichever cluster is selected."""
        given = {name: self.values[name] for name in ("readonly", "no_readonly")}
        return settings.cluster(given, {_READONLY: self.environment.variables.get(_READONLY, "")}, None)

    def _check_readonly(self, chosen: ChosenSettings) -> None:
        if self.changes and chosen.flag("read_only"):
            origin = chosen.origin("read_only")
            raise Refused(
                f"{self.changes} refused: this session is read-only ({origin})",
                advice=None if origin == "--readonly" else "To allow this one command, add --no-readonly.",
            )

    @property
    def prompt(self) -> OpenPrompt:
        """The prompt, which only the commands of the command line get."""
        assert self._prompt is not None
        return self._prompt

    @cached_property
    def console(self) -> Console:
        """For results, messages and questions."""
        return open_console(self.environment, self.values)

    @property
    def has_console(self) -> bool:
        """Whether the command has opened its console."""
        return "console" in vars(self)

    @property
    def has_format(self) -> bool:
        """Whether -f was given, so that nothing but the result may go to stdout. A dot-command never has it."""
        return self.values.get("format") is not None

    def show(self, result: CommandResult) -> None:
        """Print a result. A command returns its result instead, unless something must follow it."""
        if result.would:  # it is the result of a dry run
            has_cluster = "chosen" in vars(self)  # whether `chosen` was used; `recover` needs no cluster
            is_read_only = self.readonly if has_cluster else self._given_readonly().flag("read_only")
            if is_read_only:
                result = result.real_run_is_refused("this session is read-only")
        result.show(self.console, self.has_format)

    def tell(self, line: str, wraps: bool = False) -> None:
        """Print a line of the text that leads to the result, such as a plan. With -f, it is only a notice.

        `wraps`: it is a sentence, which is fitted to a terminal.
        """
        if self.has_format:
            self.console.notice(line)
        elif wraps:
            self.console.paragraph(line)
        else:
            self.console.line(line)

    def end_with(self, error: Error | Cancelled) -> None:
        """Clear the line of progress, and after a dry run, say that a real run would fail or be refused.

        The error itself is reported by the caller.
        """
        if not self.has_console:
            return
        self.console.progress("")
        if not self.values.get("dry_run") or self.environment.choices.command == "sql":  # a rehearsal says it itself
            return
        if isinstance(error, Refused):
            conclude_dry_run(self.console, "be refused as things stand")
        elif not isinstance(error, InterfaceError | Cancelled):  # after wrong arguments, nothing has run
            conclude_dry_run(self.console, "fail as things stand")

    @cached_property
    def chosen(self) -> ChosenSettings:
        """The settings of the selected cluster. If none was named, but one is known, ask whether to use it."""
        variables = self.environment.variables
        file = None
        if settings.named(self.values, variables) is not None:  # with -s, the file is not even read
            file = settings.load(variables)
        chosen = select(self.values, variables, file)
        if chosen["servers"] is None and file is None:
            file = settings.load(variables)
            if name := self._offered(file):
                chosen = select({**self.values, "cluster": name}, variables, file)
                self.environment.choices.options["cluster"] = name
        # .connect makes a second Call. It replaces the recorded settings itself, once it has succeeded.
        if self.environment.choices.settings is None:
            self.environment.choices.settings = chosen
        self._check_readonly(chosen)
        return chosen

    def _offered(self, file: Configuration | None) -> str | None:
        """The name of the only known cluster, if the user agrees to use it.

        Returns None if no cluster is known. Raises Refused if the user declines. Raises ConfigurationError if several
        clusters are known, if nobody can be asked, or if we may not read the files.

        A cluster is known from the configuration file, or from an application that is installed on this machine
        (`here`). `denied` has the applications whose files we may not read.
        """
        here, denied = find_installed(self.environment.variables)
        known: dict[str, str] = {}  # a description for each name
        if file is not None:
            known = {name: f"{name!r} in the configuration file" for name in file.clusters}
        for profile in here:
            known.setdefault(profile.name, f"{profile.description} on this machine")
        if not known and file is not None:
            file.check("")
            if file.unreadable is not None:
                raise file.unreadable.amended(context="no servers given")
        if not known and denied:
            reasons = "; ".join(f"{profile.description} may be on this machine: {error}" for profile, error in denied)
            raise ConfigurationError(f"no servers given; {reasons}", advice="Try sudo, or use `-s host:port`.")
        if not known:
            return None
        if len(known) > 1 or not self.environment.interactive:
            options = " or ".join(f"`{shell_command('-C', name)}`" for name in known)
            raise ConfigurationError(
                f"no servers given; dqshell has found {' and '.join(known.values())}",
                advice=f"Use {options}, or `-s host:port`.",
            )
        [(name, what)] = known.items()
        question = f"No cluster was named, so dqshell will use {what}, as with `{shell_command('-C', name)}`"
        early_console(self.environment, self.values).confirm(question)
        return name

    @cached_property
    def target(self) -> CommandTarget:
        """The selected cluster."""
        return self.reach()

    def reach(self, quietly: bool = False) -> CommandTarget:
        """Prepare the addresses and certificates of the selected cluster. `quietly`: ask and report nothing."""
        chosen = self.chosen
        servers = chosen.servers()
        addresses = usable(servers)
        notices = chosen.notices + servers.flaws
        tls = credentials(chosen, is_watched=self.environment.interactive)
        if tls is None:
            network = network_of(chosen, None, addresses)
        else:
            network = network_of(chosen, tls, addresses, None if quietly else ask_passphrase)
            notices = notices + warnings(tls, chosen)
        if not quietly:
            console = early_console(self.environment, self.values)
            if chosen.flag("insecure") and tls is not None:
                told = "--insecure: any server is trusted, so an attacker could read and change everything"
                console.tell("notice", told, shown=True)  # shown even with --quiet
            for notice in notices:
                console.notice(notice)
        network.application = application_of(chosen, self.environment.variables)
        network.remembered = remembered_clusters()
        network.lost_locks = LostLocks(settings.lost_locks())
        target = CommandTarget(
            network.via.as_members(addresses),
            network,
            chosen.seconds("wait"),
            servers.listed,
            limits=Limits(
                busy=chosen.seconds("busy_timeout"),
                statement=self.values.get("statement_timeout") or None,
                silence=None if self.environment.interactive else SILENCE,
                idle=idle_limit(chosen),
                patient=bool(self.values.get("wait")),
            ),
            readonly=self.readonly,
            may_create=chosen["create"] is not False,
        )
        target.typed_busy_timeout = self.values.get("busy_timeout")
        return target

    @property
    def names_cluster(self) -> bool:
        """Whether an option or the environment names a cluster."""
        values, variables = self.values, self.environment.variables
        named = values["cluster"], values["servers"], variables.get(settings.NAME), variables.get("DQSHELL_SERVERS")
        return any(named) or bool(values.get("via"))

    @cached_property
    def database(self) -> str | None:
        """The configured database, or that of the session."""
        return self.chosen.text("database")

    @cached_property
    def readonly(self) -> bool:
        return self.chosen.flag("read_only")

    @cached_property
    def must_be_fresh(self) -> bool:
        """Whether a result that may be a stale read counts as a failure, as with --fresh."""
        return self.chosen.flag("fresh")

    @cached_property
    def exactly_once(self) -> bool:
        return self.chosen.flag("exactly_once")

    def admin(self) -> InteractiveAdmin:
        """Changes the cluster, with a plan and a question, as --yes, --force and --dry-run say."""
        force, dry_run = (bool(self.values.get(name)) for name in ("force", "dry_run"))
        console = self.console
        target = self.resources.enter_context(reusing_connections(self.target))
        admin = InteractiveAdmin(
            console, target, policy=self.policy(), force=force, dry_run=dry_run, has_format=self.has_format
        )
        admin.policy.unsafe = bool(self.values.get("unsafe"))
        admin.servers = self.chosen.text("servers") or ""
        return admin

    def policy(self) -> Policy:
        """Which nodes should lead, and which database is the application's, according to the settings."""
        policy = policy_of(self.chosen, self.known_databases())
        policy.database = self.database or ""
        directory = self.local_directory or self.environment.choices.sandbox
        policy.list_databases = DatabaseLister(directory, self.chosen.text("servers") or "")
        return policy

    def kubernetes_findings(self, connection: Connection, view: View) -> HealthFindings:
        """What `health` says about the table `kine` in the connection's database. Raises Error."""
        if not ToolFunction.KINE_FINDINGS.exists:
            return HealthFindings()
        return cast(HealthFindings, ToolFunction.KINE_FINDINGS.load()(connection, view))

    @property
    def application(self) -> str | None:
        """The name that -C or its variable gives, for commands that read data directories."""
        return self.values["cluster"] or self.environment.variables.get(settings.NAME) or None

    def data_directories(self) -> list[str]:
        """The data directories on this machine of the cluster or application that -C names. Raises Error."""
        if self._configured_directory is None:
            return data_directories(self.environment.variables, self.application)
        if self.local_directory is None:
            raise Error(
                f"this machine has no node of the cluster: its directory {self._configured_directory} does not exist",
                advice="This command reads a node's files, so run it on the machine of a node.",
            )
        return [self.local_directory]

    @cached_property
    def local_directory(self) -> str | None:
        """The cluster's setting `directory`; None if it has none, or if this machine has no such directory."""
        directory = self._configured_directory
        return None if directory is None or settings.is_absent(directory) else directory

    @cached_property
    def _configured_directory(self) -> str | None:
        if "chosen" in vars(self):
            return self.chosen.text("directory")
        # A command that reads only files must work even if the servers or the certificates cannot be found.
        name = settings.named(self.values, self.environment.variables)
        try:
            return None if name is None else settings.directory_of(name, self.environment.variables)
        except ConfigurationError:
            if all(profile.name != name for profile in PROFILES):  # an application needs no configuration
                raise
            return None

    def database_named(self, word: str, is_guess: bool = False) -> str:
        """The database that an argument stands for: itself, unless it names a model of Juju. Raises Error.

        A command that works on files finds the models there, because the cluster may be down. With `is_guess`, the word
        may also name a file or a table, so there is no notice if no model has that name.
        """
        values = self.values
        # Not every command has these options.
        cluster = self.application if "cluster" in values else None
        directory = values.get("directory")
        if not isinstance(directory, str):
            directory = None
        if not (directory or is_guess) and _is_directory(word):
            name = self.environment.choices.command if "directory" in values else "sql"
            command = exact_command("dqshell", *name.split(), "--directory", word)
            raise ConfigurationError(
                f"{word!r} is a directory, not the name of a database",
                advice=f"To read a node's data directory, begin the command like this:\n  {command}",
            )
        if not (cluster or directory):  # only these tell that it is an application with models
            return word
        if is_to_be_run(word):  # it is SQL or a dot-command
            return word
        application = juju_models.application_of_model(word, cluster, directory)
        if application is None:
            return word
        console = early_console(self.environment, values)  # the command has not chosen its own yet
        if directory or values.get("at") or "servers" not in values:
            models = juju_models.in_directory(word, application, directory or self.data_directories()[0], console)
        else:
            models = juju_models.of_cluster(application, self.target, console)
        return juju_models.choose(word, models, console, is_guess)

    def leadership_moved(self) -> None:
        """Note that this command has moved the leadership. At the prompt, the session then reconnects."""

    def _journal(self) -> Journal:
        """The recorded transactions in doubt of the selected cluster."""
        return journal(way(self.chosen))

    def known_databases(self, is_asked_for: bool = False) -> Databases:
        """The names of known databases: those found earlier, and the configured one.

        Merely opening a wrong name can harm some releases of dqlite, so a name is normally checked first. Only the
        names that applications use, such as `k8s`, count as existing. The configured name can be an exception to either
        rule. `is_asked_for` means that the user wants to work in that very database.

        vouched  The configured name is opened without a check if it is asked for, and may be created. A name from
                 --database is still checked, because it may be mistyped like any argument.
        doubted  If the configured name is not asked for, it may be left over from another cluster. It is then checked
                 even if an application uses it. A profile's name is exempt: the profile has found the application.
        """
        usual = [self.database] if self.database else []
        is_meant = is_asked_for and self.chosen.origin("database") != "--database"
        doubted = [] if is_asked_for or self.chosen.is_of_profile("database") else usual
        must_not_create = self.chosen["create"] is False or self.values.get("dry_run")
        vouched = usual if is_meant and not must_not_create else []
        return Databases(settings.databases(), usual=usual, vouched=vouched, doubted=doubted)

    def which_databases(self, wrong: str = "") -> str:
        """Advice for a user who has named no database, or a `wrong` one."""
        names = []
        if "chosen" in vars(self):  # a hint is not worth the question which cluster is meant
            with suppress(Error):
                names = names_at((self.target if self.at_prompt else self.reach(quietly=True)).addresses)
        return which_databases(names, wrong)

    def session(self, database: str | None, asks: bool = True, is_asked_for: bool = True) -> Session:
        """The target's session for the user's statements, whose results the console shows.

        `asks`: ask before creating a table for commit tokens. `is_asked_for`: see `known_databases`.
        """
        cluster = self.target
        console = self.console
        console.listed = cluster.listed
        console.must_be_fresh = self.must_be_fresh
        session = cluster.session(
            database,
            console,
            limits=cluster.limits_of_user,
            same_cluster_only=not self.environment.interactive,
            unsafe=bool(self.values.get("unsafe")),
            exactly_once=self.exactly_once,
            journal=self.journal,
            consent=console.confirm if asks else None,
            create=self._may_create(database),
            databases=self.known_databases(is_asked_for),
        )
        self.console.attend(session)
        return session

    def _may_create(self, database: str | None) -> bool | None:
        """Whether a missing database may be created; None if the settings leave that open.

        A profile's setting applies only to the profile's own database.
        """
        if self.chosen["create"] is None or (self.chosen.is_of_profile("create") and database != self.database):
            return None
        return self.chosen.flag("create")


class PromptCall(Call):
    """A command that was called at the prompt. It works on the session's cluster."""

    at_prompt = True

    def __init__(self, shell: Shell, values: Values) -> None:
        super().__init__(shell.console.environment, values)
        self._session = session = shell.session
        self.console = shell.console
        self.chosen = shell.chosen
        self.target = cast(CommandTarget, CommandTarget.of(session))
        self.target.typed_busy_timeout = values.get("busy_timeout")
        if values.get("wait") is not None:
            self.target.wait, self.target.is_patient = values["wait"], bool(values["wait"])
        self.database = session.database or None
        self.readonly = session.readonly
        self.exactly_once = session.exactly_once
        self.journal = session.journal
        self.must_be_fresh = shell.console.must_be_fresh

    def database_named(self, word: str, is_guess: bool = False) -> str:
        return juju_models.for_session(word, self._session, self.console, is_guess)

    def known_databases(self, is_asked_for: bool = False) -> Databases:
        """As on the command line, but the session's database is never `vouched`, because its name may be mistyped."""
        return Databases(settings.databases(), [self.database] if self.database else [])

    def policy(self) -> Policy:
        """As on the command line, but the session's database is known to exist.

        Before the leadership moves, the writers of the databases in `policy.existing` are awaited.
        `creation.is_settled` means that the session no longer has to check whether its database exists.
        """
        policy = super().policy()
        if self._session.transaction.lock is Lock.WRITE:
            policy.own_writer = self._session.node or ""
        if self.database and self._session.members and self._session.creation.is_settled:
            policy.existing = [self.database]  # the session has opened it, even if it is cut off now
            configured = self.chosen.text("database")
            others = [one for one in self.known_databases().surely_there(self._session.members) if one != self.database]
            if configured in others:
                policy.existing.insert(0, configured)  # its writers still matter most after .use
            elif not configured:
                policy.existing += others  # the application may be using one of them
        return policy

    def leadership_moved(self) -> None:
        self._session.reconnect("leadership was transferred")


def _is_directory(word: str) -> bool:
    """Whether a word in the place of a database means a directory: it is the path of one, or names a node's data.

    A folder may also just have the same name as a database.
    """
    is_path = os.path.isdir(word) and ("/" in word or os.path.exists(f"{word}/metadata1"))
    return is_path and not Databases(settings.databases()).has_anywhere(word)


def run_at_prompt(command: Command, shell: Shell, *words: str, **values: object) -> object:
    """Run a command of the command line on the session's cluster. Options that are not given have their defaults."""
    return command.run(PromptCall(shell, {**read(command.options, []).params, **values}), words)


def remembered_clusters() -> Remembered:
    """What this user's earlier commands have found out about clusters."""
    return Remembered(settings.remembered(), Databases(settings.databases()))


def verbosity(values: Values) -> Verbosity:
    """The settings for messages."""
    return Verbosity(
        quiet=bool(values.get("quiet")),
        verbose=bool(values.get("verbose")),
        as_json=values.get("errors") == "json",
        log=values.get("log") or "",
    )


def early_console(environment: Environment, values: Values) -> Console:
    """A console for messages and questions before there are results, whose format may not be known yet."""
    return Console(environment, Settings(), verbosity=verbosity(values))


def open_console(
    environment: Environment, values: Values, kind: type[Console] | None = None, is_sql: bool = False
) -> Console:
    """The console for these options. By default, results are tables on a terminal, and in sqlite3's list mode
    elsewhere.

    `kind`: a subclass for the prompt. `is_sql`: results are those of statements.
    """
    form = Settings()
    console = (kind or Console)(environment, form, assume_yes=bool(values.get("yes")), verbosity=verbosity(values))
    console.lacks = {"yes", "statement_timeout"} - values.keys()  # options that hints must not name
    mode = values.get("format")
    if environment.stdout_is_terminal:
        form.for_terminal = True
        form.nullvalue = "NULL"  # to distinguish it from an empty text
        form.set_mode("auto" if is_sql else "table")
    if mode:
        choose(form, mode)
        form.always_json = True
    elif environment.stdout_is_terminal:
        mode = _choose_configured_mode(console, is_sql)
    if values.get("headers"):
        form.headers = True
    if environment.stdout_is_terminal and "--wrap" not in (mode or ""):
        form.wrap = 0  # sqlite3 wraps at 60 characters
    return console


def _choose_configured_mode(console: Console, is_sql: bool) -> str:
    """Apply the mode of the configuration file, and return it; "" if there is none.

    A wrong mode raises ConfigurationError if the command runs SQL. Other commands ignore it.
    """
    try:
        mode = console.preferences.text("mode")
    except ConfigurationError:
        return ""  # the code that needs the configuration reports it
    try:
        if mode:
            choose(console.settings, mode)
    except InterfaceError as error:
        if is_sql:
            raise ConfigurationError(f"{console.preferences.origin('mode')}: {error.message}") from None
    return mode
