"""Decide which settings apply to a run, and remember where each comes from, for `dqshell config` and for messages.

For each key, the first source that has a value wins: option > environment > config.toml > profile. A profile reads the
settings from the files of an application on this machine, as with `-C microk8s`.

The settings of two clusters must not mix. So with -C NAME, variables like DQSHELL_SERVERS and DQSHELL_CERT are ignored,
because they belong to another cluster. Likewise, -s ignores the cluster in DQSHELL_CLUSTER. DQSHELL_READONLY applies to
all clusters, and can only make them read-only. If [clusters.prod] sets `servers` and `timeout`, then

    DQSHELL_SERVERS=10.0.9.9:9001 dqshell -C prod --timeout 2 nodes

takes the timeout from the option, and the servers from the file.

`load` reads the files, `cluster` returns the settings of the chosen cluster, and `Preferences` has those of the prompt.
"""

import os
import stat
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import cached_property, partial
from typing import NamedTuple

from ..errors import ConfigurationError, InterfaceError
from ..shell_command import exact_command
from ..system import directories
from ..system.interrupts import raise_if_interrupted
from ..wording import did_you_mean, similar
from . import servers
from .servers import GivenServers
from .setting_keys import CLUSTER, SHELL, Setting, SettingKey, commands_in, from_directory
lazy from ..system.ownership import why_others_can_change
lazy from .file import ConfigFile, read
lazy from .merged import Configuration
lazy from .profiles import AccessDenied, NotInstalled, Profile

CONFIG = "DQSHELL_CONFIG"
NAME = "DQSHELL_CLUSTER"
SYSTEM_FILE = "/etc/dqshell/config.toml"

_TRUST = {"ca", "pin", "insecure"}  # the settings that decide which servers are trusted


class ChosenSettings:
    """The settings that apply, by key. They are collected from several sources, of which the first one wins."""

    def __init__(self, keys: Mapping[str, SettingKey], name: str | None = None) -> None:
        self.name = name  # of the cluster, if it was chosen by name
        self.notices: list[str] = []  # for the user, about settings that do not apply
        self.typed: dict[str, Setting] = {}  # those that the user has given as options, or later at the prompt
        self._keys = keys
        self._values: dict[str, tuple[Setting, Callable[[], str]]] = {}  # values, and where they come from
        self._configured: set[str] = set()  # the keys that the file or the profile sets
        self._of_profile: set[str] = set()  # the keys whose value is that of an application's profile
        self._trust: set[str] = set()  # the keys of _TRUST in the first source that has any

    def add(
        self, values: Mapping[str, Setting], origin: Callable[[str], str], is_lasting: bool = False, base: str = ""
    ) -> None:
        """Add the settings of another source, which earlier ones override. `origin` describes where a key is set.

        `is_lasting` means that the source is a file or a profile (see `is_configured`).

        The value of `servers` may be a DSN, which is a URL such as dqlite://10.0.0.1:9001/shop?timeout=2. Each setting
        in it counts as given by this source, but a key of `values` overrides the same key in the DSN. Relative paths in
        `servers` start at the directory `base`.

        The settings in _TRUST are never mixed: all come from the first source that has any of them.
        """
        set_by = {key: key for key in values}  # the key that sets each setting: its own, or "servers" in a DSN
        text = values.get("servers")
        if isinstance(text, str) and text.startswith(servers.SCHEME):
            in_dsn = from_directory(base, servers.read_dsn(text, origin("servers")))
            beside_dsn = {key: value for key, value in values.items() if key != "servers"}
            set_by = dict.fromkeys(in_dsn, "servers") | set_by
            values = {**in_dsn, **beside_dsn}
        elif isinstance(text, str):
            values = {**values, "servers": servers.with_file_scheme(text, base)}
        ignored: set[str] = set()
        if self._trust:  # so a --pin, for example, replaces the `ca` of the file, and is not added to it
            ignored = _TRUST - self._trust
        else:
            self._trust = {key for key in _TRUST if values.get(key)}
        for key in values.keys() - ignored:
            # The origin is worked out only on request, because finding a line in the file parses it again.
            self._values.setdefault(key, (values[key], partial(origin, set_by[key])))
            if is_lasting and values[key]:
                self._configured.add(key)

    def add_profile(self, values: Mapping[str, Setting]) -> None:
        """Add the settings that an application's profile has found on this machine."""
        earlier = set(self._values)
        self.add(values, lambda _: f"profile {self.name}", is_lasting=True)
        self._of_profile = self._values.keys() - earlier

    def __getitem__(self, key: str) -> Setting | None:
        if key in self._values:
            value, _ = self._values[key]
            return value
        return self._keys[key].default

    def is_given(self, key: str) -> bool:
        """Whether any source has a value for it."""
        return key in self._values

    def is_of_profile(self, key: str) -> bool:
        return key in self._of_profile

    def origin(self, key: str) -> str:
        """A description of where the value comes from; "" if there is none."""
        if key in self._values:
            _, describe_origin = self._values[key]
            return describe_origin()
        return "" if self[key] is None else "default"

    def text(self, key: str) -> str | None:
        value = self[key]
        return None if value is None else str(value)

    def seconds(self, key: str) -> float:
        return float(self[key] or 0.0)

    def flag(self, key: str) -> bool:
        return bool(self[key])

    def is_configured(self, key: str) -> bool:
        """Whether the file or the profile sets it, even if something else overrides that."""
        return key in self._configured

    def servers(self) -> GivenServers:
        """The cluster's servers. Raises ConfigurationError if none are given or found."""
        return servers.read(self.text("servers") or "")


def locate(variables: Mapping[str, str]) -> str | None:
    """The path of the user's config.toml, whether it exists or not. None if DQSHELL_CONFIG is empty."""
    if CONFIG in variables:
        return variables[CONFIG] or None
    base = variables.get("XDG_CONFIG_HOME") or os.path.join(variables.get("HOME") or directories.home(), ".config")
    return f"{base}/dqshell/config.toml"


def locate_system(variables: Mapping[str, str]) -> str | None:
    """The path of the machine's config.toml. None if there is none, or if DQSHELL_CONFIG replaces it."""
    path = _system_path(variables)
    if CONFIG in variables or not os.path.isdir(os.path.dirname(path)) or is_absent(path):
        return None
    return path


def _system_path(variables: Mapping[str, str]) -> str:
    """The path of the machine's file. DQSHELL_ROOT moves it below another root, such as a mounted disk."""
    return variables.get("DQSHELL_ROOT", "").rstrip("/") + SYSTEM_FILE


def paths(variables: Mapping[str, str]) -> list[str]:
    """The files to read, the user's first. A missing file is left out, unless DQSHELL_CONFIG names it."""
    return [path for path in (_own_path(variables), locate_system(variables)) if path is not None]


def _own_path(variables: Mapping[str, str]) -> str | None:
    """Like `locate`, but None if the file at the default path does not exist."""
    path = locate(variables)
    if path is None or (CONFIG not in variables and is_absent(path)):
        return None
    return path


def is_absent(path: str) -> bool:
    try:
        os.stat(path)
    except OSError as error:
        return isinstance(error, FileNotFoundError)  # reading it reports any other problem
    return False


def remembered() -> str:
    """The file that stores the members of clusters as they were seen last."""
    return os.path.join(directories.cache(), "members")


def databases() -> str:
    """The file that stores the names of databases that were found."""
    return os.path.join(directories.cache(), "databases")


def lost_locks() -> str:
    """The directory with records of connections that were lost while they held a lock."""
    return os.path.join(directories.cache(), "lost")


_pipes: dict[str, ConfigFile] = {}  # by path; a pipe can be read only once


def load(variables: Mapping[str, str]) -> Configuration | None:
    """The configuration files, if there are any. Raises ConfigurationError for a fault of the user's file.

    A fault of the machine's file is not raised, but kept as `unreadable`. If DQSHELL_CONFIG is set, the machine's file
    does not apply. It is then read as `replaced`, only for its `read_only`.
    """
    own_path, system_path = _own_path(variables), locate_system(variables)
    if own_path is None and system_path is None:
        return None
    own = _read_own(own_path) if own_path else None
    if CONFIG in variables and os.path.isfile(_system_path(variables)):
        with suppress(ConfigurationError):
            return Configuration(own, replaced=read(_system_path(variables)))
    try:
        return Configuration(own, read(system_path) if system_path else None)
    except ConfigurationError as error:
        return Configuration(own, unreadable=error)


def _read_own(path: str) -> ConfigFile:
    if path in _pipes:
        return _pipes[path]
    is_pipe = False
    with suppress(OSError):  # reading it reports the problem
        is_pipe = stat.S_ISFIFO(os.stat(path).st_mode)
    file = read(path)
    file.check()
    if is_pipe:
        _pipes[path] = file
    return file


def named(options: Mapping[str, object], variables: Mapping[str, str]) -> str | None:
    """The name of the cluster, from -C or DQSHELL_CLUSTER; None if there is none, or if -s overrides the variable."""
    if (by_option := options.get("cluster")) is not None:
        return str(by_option)
    if options.get("servers") is not None:
        return None
    return variables.get(NAME) or None


def cluster(
    options: Mapping[str, object],
    variables: Mapping[str, str],
    configuration: Configuration | None,
    profiles: Sequence[Profile] = (),
) -> ChosenSettings:
    """The settings for the chosen cluster. Raises ConfigurationError.

    `profiles` are the clusters that can be chosen by name without being in the file.
    """
    given = _from_options(options)
    exported = _from_variables(variables)
    if options.get("cluster") is not None:  # with -C, all variables but DQSHELL_READONLY belong to another cluster
        exported = {key: value for key, value in exported.items() if key == "read_only"}
    chosen = ChosenSettings(CLUSTER, named(options, variables))
    chosen.typed = dict(given)
    chosen.add(given, lambda key: _flag_of(key, given[key]))
    chosen.add(exported, lambda key: CLUSTER[key].variable)
    if chosen.name is not None:
        _add_named(chosen, chosen.name, variables, configuration, profiles)
    if via := chosen.text("via"):
        # If no other source names servers, the members in --via are the servers.
        members = ",".join(pair.partition("=")[0] for pair in via.split(","))
        chosen.add({"servers": members}, lambda _: chosen.origin("via"))
    return chosen


def directory_of(name: str, variables: Mapping[str, str]) -> str | None:
    """The setting `directory` of a cluster, which needs none of its other settings. Raises ConfigurationError."""
    configuration = load(variables)
    if configuration is None:
        return None
    configuration.check(name)
    sections = [file.clusters[name] for file in configuration.files_of(name)]
    return next((str(section["directory"]) for section in sections if "directory" in section), None)


def _from_options(options: Mapping[str, object]) -> dict[str, Setting]:
    given: dict[str, Setting] = {}
    for key in CLUSTER.values():
        value = None if key.name == "directory" else options.get(key.option)  # --directory may name any copy
        if isinstance(value, tuple):  # of a repeatable option
            value = ",".join(value) or None
        if value is not None and value is not False:  # 0 is a valid value
            given[key.name] = value  # type: ignore[assignment]
        elif options.get(key.off):  # such as --no-readonly
            given[key.name] = False
    return given


def _from_variables(variables: Mapping[str, str]) -> dict[str, Setting]:
    exported: dict[str, Setting] = {}
    for key in CLUSTER.values():
        if text := variables.get(key.variable):
            try:
                exported[key.name] = key.kind.parse(text)
            except ValueError as error:
                raise ConfigurationError(f"{key.variable}: expected {error}, not {text!r}") from None
    if not exported.get("read_only"):  # DQSHELL_READONLY=0 must not override the file
        exported.pop("read_only", None)
    return exported


def _flag_of(key: str, value: Setting) -> str:
    """The option that gives a setting this value, such as --readonly or --no-readonly."""
    name = CLUSTER[key].off if value is False else CLUSTER[key].option
    return f"--{name.replace('_', '-')}"


def _add_named(
    chosen: ChosenSettings,
    name: str,
    variables: Mapping[str, str],
    configuration: Configuration | None,
    profiles: Sequence[Profile],
) -> None:
    """Add the settings of the cluster `name`: first its sections in the files, and then the profile of that name.

    If the user's file has the cluster's servers (`is_own`), it replaces the machine's section, except for a `read_only`
    that the user's section does not mention.

    Without a profile, ConfigurationError is raised in two cases:

    - The machine's file is `unreadable`, and is needed. It is not needed if the user's file has a section for the
      cluster, and the servers are known.
    - No file has a section for the cluster.
    """
    clusters: list[str] = []
    files: list[ConfigFile] = []
    unreadable = None
    if configuration is not None:
        configuration.check(name)
        clusters, unreadable = configuration.clusters, configuration.unreadable
        files = configuration.files_of(name)
        for file in files:
            origin = partial(file.where, "clusters", name)
            chosen.add(file.clusters[name], origin, is_lasting=True, base=os.path.dirname(file.path))
        if unreadable is not None and not configuration.is_own(name):
            chosen.notices.append(f"{unreadable.message}, so its settings do not apply")
        if of_machine := configuration.read_only_origin(name):
            chosen.add({"read_only": True}, lambda _: of_machine, is_lasting=True)
    profile = next((profile for profile in profiles if profile.name == name), None)
    if profile is not None:
        chosen.add_profile(_of_profile(profile, variables, has_servers=chosen["servers"] is not None))
    elif unreadable is not None and not (files and (chosen["servers"] or chosen["via"])):
        raise unreadable.amended(context=f"cannot look up the cluster {name!r}")
    elif not files:
        raise _no_such_cluster(name, [*sorted(clusters), *(profile.name for profile in profiles)], variables)


def _of_profile(profile: Profile, variables: Mapping[str, str], has_servers: bool) -> dict[str, Setting]:
    """The settings of an application, from its files on this machine.

    If the user has given servers, the files need not be here. Then only the settings that need no files (`static`)
    apply.
    """
    try:
        return profile.find(variables)
    except (NotInstalled, AccessDenied) as error:
        if has_servers:
            return profile.static
        if isinstance(error, AccessDenied):
            advice = "Try sudo."
        else:
            advice = error.advice or f"`{exact_command('dqshell', 'profiles')}` shows what is on this machine."
        raise ConfigurationError(
            f"dqshell cannot use {profile.description} on this machine: {error}", advice=advice
        ) from None


def _no_such_cluster(name: str, known: Sequence[str], variables: Mapping[str, str]) -> ConfigurationError:
    advice = did_you_mean(similar(name, known)) or f"You can use these names: {', '.join(known)}."
    if variables.keys() & {"SUDO_USER", "INVOCATION_ID"} and CONFIG not in variables:  # systemd sets the second one
        advice += f" To use a cluster under sudo or in a service, describe it in {SYSTEM_FILE}."
    return ConfigurationError(f"there is no cluster {name!r}", advice=advice)


def _drop_foreign_commands(file: ConfigFile, variables: Mapping[str, str]) -> list[str]:
    """Drop the settings and queries that can run any program, if another user can change the file.

    The user's own file is always trusted. A file below DQSHELL_ROOT never is, because it belongs to a container or
    another disk. Returns a notice if anything was dropped.
    """
    if file.path == locate(variables):
        return []
    reason = "the file belongs to another system"
    remedy = f"name the file in {CONFIG}"
    if file.path == SYSTEM_FILE:
        reason = why_others_can_change(file.path)
        remedy = f"let only root change the file and its folders, or {remedy}"
    if reason and file.drop_commands():
        ignored = (
            f"the settings 'startup' and 'pager' and all saved queries with dot-commands in {file.path} are ignored"
        )
        return [f"{ignored}, because {reason}. To use them, {remedy}."]
    return []


class StartupCommand(NamedTuple):
    """A statement or dot-command for the start of the prompt, and where it is configured."""

    text: str
    origin: str


class Preferences(ChosenSettings):
    """The user's settings for the prompt, by the names in schema.SHELL, and the named queries.

    Raises ConfigurationError.
    """

    def __init__(self, variables: Mapping[str, str]) -> None:
        super().__init__(SHELL)
        self._configuration = configuration = load(variables)
        self.queries: dict[str, str] = {}  # SQL by name
        self.clusters: list[str] = []
        self.about_ignored: list[str] = []  # the notices about commands that another user can change
        if configuration is not None:
            self.clusters = configuration.clusters
            for file in configuration.files:
                ignored = _drop_foreign_commands(file, variables)
                self.about_ignored += ignored
                self.notices += ignored + file.messages()[:1]  # the file's first mistake, if it has any
                self.queries = file.queries | self.queries
                self.add(file.shell, partial(file.where, "shell"))
        if "PAGER" in variables:
            self.add({"pager": variables["PAGER"]}, lambda _: "PAGER")

    def text(self, key: str) -> str:
        return super().text(key) or ""

    def startup(self, cluster: str) -> list[StartupCommand]:
        """The commands for the start of the prompt: those for all clusters, then those for the one with this name."""
        if self._configuration is None:
            return []
        commands = [StartupCommand(text, self.origin("startup")) for text in commands_in(self["startup"])]
        for file in self._configuration.files_of(cluster):
            if setting := file.clusters[cluster].get("startup"):
                origin = file.where("clusters", cluster, "startup")
                return commands + [StartupCommand(text, origin) for text in commands_in(setting)]
        return commands

    def colour_at(self, addresses: Sequence[str]) -> str:
        """The `prompt_color` of the configured cluster that has one of these addresses; "none" if there is none."""
        return next((self._colours[address] for address in addresses if address in self._colours), "none")

    @cached_property
    def _colours(self) -> dict[str, str]:
        colours: dict[str, str] = {}
        for name in self.clusters:
            raise_if_interrupted()
            with suppress(ConfigurationError):  # it is reported to those who use that cluster
                chosen = cluster({"cluster": name}, {}, self._configuration)
                if chosen["prompt_color"] != "none":
                    colours |= dict.fromkeys(chosen.servers().addresses, str(chosen["prompt_color"]))
        return colours

    def set(self, name: str, text: str) -> None:
        """Change a setting until the program ends. Raises InterfaceError."""
        try:
            self._values[name] = SHELL[name].kind.parse(text), str  # the origin is a function, and `str()` returns ""
        except ValueError as error:
            raise InterfaceError(f"{name}: expected {error}, not {text!r}") from None
