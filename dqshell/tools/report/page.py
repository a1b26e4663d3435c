"""Describe a cluster on one page, for a bug report or a ticket.

`dqshell report` is run when something is broken, so each section stands alone: if no node answers, the data directory
is still described. `Report.sections` lists the sections. The page must come quickly, so large databases and
directories are not read in full. After five seconds, the remaining databases and directories are only named.
"""

import os
import platform
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property, partial
from time import gmtime, strftime

from ... import __version__
from ...cluster.status.cluster_probe import once_led, probe
from ...cluster.status.cluster_view import Node, View
from ...cluster.status.lookup import patiently
from ...cluster.status.naming import id_text
from ...cluster.status.poller import STEP_TIMEOUT_SECONDS
from ...config.setting_keys import CLUSTER as KEYS
from ...config.setting_keys import COMMANDS, TEXT
from ...errors import ConfigurationError, Error, Interrupted
from ...errors.classes import reason_of
from ...monitoring.context import CheckScope, CommandContext
from ...monitoring.database_content import open_database, pages_of
from ...monitoring.examination import Examination, gather
from ...node_data.inspection.inspect import inspect
from ...node_data.places.data_places import DataPlace, find_data
from ...node_data.replay.timed_log import open_log
from ...output.error_text import without_keys
from ...render.value_text import markdown_cell, sanitize
from ...sandbox.node import WITHOUT_VERSION, NodeError, library_version
from ...shell_command import shell_command
from ...system.deadline import Deadline
from ...version import commit
from ...wire.messages import role_name
from ...wording import readable_size
from ..history.change_lines import lines_of
from ..history.history import cluster_history

type Lines = Iterator[str]

_TIME_LIMIT_SECONDS = 5.0  # seconds after which no further database is asked, and no further directory read
_MAX_DIRECTORY_BYTES = 1 << 28  # bytes in a data directory that is read
_MAX_DATABASE_BYTES = 1 << 29  # bytes of a database whose tables are measured, which its leader does in memory
_MAX_SHOWN_TABLES = 10
_MAX_SHOWN_EVENTS = 20

# The pages of each table and index. SQLite reads them all to count them.
_TABLES = f"SELECT name, pageno FROM dbstat WHERE aggregate = TRUE ORDER BY pageno DESC, name LIMIT {_MAX_SHOWN_TABLES}"

# The advice to continue a rolling restart repeats the user's own commands, which may contain anything.
_OPTIONS_OF_A_RESTART = re.compile(r"(?<= rolling-restart) -.*", re.DOTALL)

_ADDRESSES = re.compile(
    r"\[[0-9a-fA-F:.%\w]*:[0-9a-fA-F:.%\w]*\]"  # IPv6
    r"|\b\d{1,3}(?:\.\d{1,3}){3}\b"  # IPv4
    r"|\b(?:[\w-]+\.){2,}[A-Za-z][\w-]+\b"  # a name with a domain
    r"|(?<![\w.-])(?!host\d+:|\d+:)[\w.-]+(?=:\d)"  # any name with a port, such as that of a former member
    r"|(?<=it is not for the expected name ')[^']+"  # in an error about a certificate
)
_PATHS = re.compile(r"(?<![\w/<])/[^\s|):]+")


def page_of(sections: Mapping[str, Sequence[str]]) -> list[str]:
    """The lines of the whole page."""
    page = [f"# dqshell report, {strftime('%Y-%m-%d %H:%M:%S', gmtime())} UTC"]
    for title, lines in sections.items():
        page += ["", f"## {title}", "", *lines]
    return page


def _lines_or_reason(part: Callable[[], Lines]) -> Lines:
    """A section that fails says why, so that the others are still made."""
    try:
        yield from part()
    except Interrupted:
        raise
    except Error as error:
        yield f"Not available: {_escaped(error.message)}"
    except OSError as error:
        yield f"Not available: {_escaped(reason_of(error))}"


class Report:
    """A report on one cluster, in Markdown. No part contains a user's row, or a setting that could be secret."""

    def __init__(self, context: CommandContext, directory: str | None) -> None:
        self._context = context
        self._directory = directory
        self._deadline = Deadline(_TIME_LIMIT_SECONDS)

    def sections(self, anonymous: bool) -> dict[str, list[str]]:
        """The lines of each section, by its title. If `anonymous`, they have no addresses, member names, or paths."""
        with suppress(Error):  # the sections that need the configuration say what is wrong with it
            self._directory = self._directory or self._context.local_directory
        if anonymous and self._directory:
            self._directory = os.path.abspath(self._directory)  # a relative path cannot be told from a word
        parts = {
            "Versions": self._versions,
            "Health": self._health,
            "Nodes": self._nodes,
            "Members, as each node lists them": self._members,
            "Databases": self._databases,
            "Last elections and changes of members": self._events,
            "Data directory": self._data_directory,
            "Settings": self._settings,
        }
        sections = {title: [without_keys(line) for line in _lines_or_reason(part)] for title, part in parts.items()}
        if not anonymous:
            return sections
        hosts = self._hosts()
        directory = _escaped(self._directory.rstrip("/")) if self._directory else None
        return {title: [_anonymized(line, hosts, directory) for line in lines] for title, lines in sections.items()}

    def _hosts(self) -> list[str]:
        """The hosts of all known nodes, and the application's names for them, which are often those of machines."""
        try:
            target = self._context.target
            nodes = self._view.nodes
            findings = self._examination.members
        except Error:
            return []
        addresses = [*target.addresses, *target.listed.values(), *(member.address for member in findings.members)]
        for node in nodes:
            addresses += [node.address, node.listed_as or "", node.named_leader or ""]
            addresses += [member.address for member in node.members]
        hosts = (address.rpartition(":")[0].strip("[]") or address for address in addresses if address)
        return list(dict.fromkeys([*hosts, *findings.named]))

    @cached_property
    def _view(self) -> View:
        target = self._context.target
        timeout = target.network.brief(STEP_TIMEOUT_SECONDS)
        until = once_led(target.network.brief(STEP_TIMEOUT_SECONDS / 2))
        console = self._context.console
        look = partial(probe, target, console, until=until, timeout=timeout, with_releases=True)
        return patiently(look, target, console)

    @cached_property
    def _examination(self) -> Examination:
        """The checks of `health`. They read the data of a stopped node on this machine only if that is quick."""
        timeout = self._context.target.network.brief(STEP_TIMEOUT_SECONDS)
        scope = CheckScope(directory=self._directory, reads_stopped_node=self._is_quick_to_read(), timeout=timeout)
        return Examination(self._context, self._view, gather(self._context, self._view, scope))

    def _is_quick_to_read(self) -> bool:
        """Whether the data of this machine's node is small. If it cannot be found, the examination says why."""
        try:
            with find_data(self._directories()) as places:
                return not any(map(_too_large, places))
        except Interrupted:
            raise
        except Error, OSError:
            return True

    def _versions(self) -> Lines:
        build = __version__
        if made_from := commit():
            build += f" (commit {made_from})"
        yield f"- dqshell {build}, Python {platform.python_version()}, {platform.system()} {platform.release()}"
        try:
            version = library_version()
        except NodeError:
            yield "- no libdqlite on this machine"
            return
        verb = "is a release" if version == WITHOUT_VERSION else "reports version"
        yield f"- libdqlite on this machine {verb} {version}"

    def _health(self) -> Lines:
        yield f"**{_escaped(self._examination.health.summary)}**"
        examination = self._examination
        in_short = bool(examination.health.problems)
        remarks = list(examination.remarks(in_short=in_short))
        remarks += [("not checked", text) for text in examination.optional_tests(in_short, "health ")]
        if remarks:
            yield ""
        for label, text in remarks:
            text = _OPTIONS_OF_A_RESTART.sub(
                " ... (the options are left out of this report; `health` shows the whole command)", text
            )
            # This is no table, and an escaped `|` would spoil a command.
            yield f"- {label}: {_escaped(' '.join(text.split()))}".replace("\\|", "|")

    def _nodes(self) -> Lines:
        nodes = self._view.nodes  # first, because it may fail
        yield "| address | role | says | latency | dqlite | certificate expires in |"
        yield "|---|---|---|---|---|---|"
        for node in nodes:
            yield self._node_row(node)

    def _node_row(self, node: Node) -> str:
        latency = release = expires_in = ""
        if node.latency is not None:
            latency = f"{node.latency:.1f} ms"
        if node.certificate_days is not None:
            expires_in = f"{node.certificate_days:.0f} days"
        if node.release is not None:
            release = str(node.release)
        state = "leads" if node.is_leader else node.said
        cells = node.address, node.role_name or "", state, latency, release, expires_in
        return f"| {' | '.join(map(_escaped, cells))} |"

    def _members(self) -> Lines:
        """The lists of members. Nodes that agree share a line, so that a disagreement stands out."""
        lists: dict[str, list[str]] = {}
        for node in self._view.nodes:
            if node.is_online:
                members = sorted((member.id, member.address, member.role) for member in node.members)
                text = ", ".join(f"{address} {role_name(role)} ({id_text(id)})" for id, address, role in members)
                lists.setdefault(text or "none", []).append(node.address)
        for text, nodes in lists.items():
            yield f"- {_escaped(', '.join(nodes))}: {_escaped(text)}"
        if not lists:
            yield "No node answers."
        yield from self._members_of_application()

    def _members_of_application(self) -> Lines:
        findings = self._examination.members
        if application := findings.application:
            yield f"- the members that {application.title} lists in its own database, with their names and addresses:"
        for member in findings.members:
            facts = [f"address {member.address or 'unknown'}"]
            facts += [f"{name} {number}" for name, number in member.version.items()]
            if member.is_pending:
                facts.append("pending")
            if member in findings.offline:
                facts.append("offline")
            if member.state.absence:
                facts.append(member.state.absence.removeprefix("is "))
            if member.name in findings.days:
                facts.append(f"certificate expires in {findings.days[member.name]:.0f} days")
            yield f"  - member {_escaped(member.name)}: {_escaped(', '.join(facts))}"

    def _databases(self) -> Lines:
        view = self._view
        if view.leader is None:
            raise ConfigurationError("there is no leader")
        known = self._context.known_databases()
        names = known.names(view.leader.members)
        if not names:
            yield (
                "No database is known, because dqlite cannot list its databases. To include a database in the report, "
                "set the environment variable DQSHELL_DATABASE to its name."
            )
        for name in names:
            if self._deadline.has_passed:
                yield (
                    f"- {_escaped(name)}: its size was not measured, because the report had used up its fixed time "
                    f"limit of {_TIME_LIMIT_SECONDS:g} s"
                )
                continue
            try:
                yield from self._database_sizes(name)
            except Interrupted:
                raise
            except Error as error:
                yield f"- {_escaped(name)}: {_escaped(error.message)}"

    def _database_sizes(self, name: str) -> Lines:
        with open_database(self._context, self._view, name) as session:
            pages, size = pages_of(session)
            yield f"- {_escaped(name)}: {readable_size(pages * size)}"
            if pages * size > _MAX_DATABASE_BYTES:
                yield "  - its tables were not measured, because that would keep the leader busy"
                return
            for table, count in session.run(_TABLES).fetchall():
                yield f"  - {_escaped(str(table))}: {readable_size(int(count or 0) * size)}"

    def _directories(self) -> list[str]:
        if self._directory is not None:
            return [self._directory]
        if self._context.application is None:
            raise ConfigurationError(
                "no data directory was given. Name it with --directory, or name this machine's application with -C"
            )
        return self._context.data_directories()

    def _data_directory(self) -> Lines:
        with find_data(self._directories()) as places:
            for place in places:
                if _too_large(place) or self._deadline.has_passed:
                    command = shell_command("dqshell", "inspect", "DIR")
                    yield (
                        f"- {_escaped(place.shown)}: this directory was not read, because that would take too long "
                        f"for a report. To read it, run `{command}`"
                    )
                    continue
                inspection = inspect(place)
                state = {False: "stopped", None: "runs, or is a copy", True: "runs"}[inspection.running]
                last = inspection.directory.last
                yield f"- {_escaped(place.shown)}: {state}, last entry {last.index}, term {last.term}"
                for name, size in inspection.databases.items():
                    yield f"  - database {_escaped(name)}: {readable_size(size)}"
                for damage in inspection.damage:
                    explanation = f"{damage.finding.what}. {damage.means}"
                    yield f"  - DAMAGE in {_escaped(damage.finding.file)}: {_escaped(explanation)}"

    def _events(self) -> Lines:
        """The last elections and changes of the members, from the log in the first data directory."""
        with find_data(self._directories()) as places:
            if _too_large(places[0]):
                command = shell_command("dqshell", "history", "--directory", places[0].shown)
                raise ConfigurationError(f"the log is too large for a report. To read it, run `{command}`")
            with open_log(places[0]) as log:
                steps = list(cluster_history(log))[-_MAX_SHOWN_EVENTS:]
        for step in steps:
            time = step.when.shown(lambda time: strftime("%Y-%m-%d %H:%M:%S", gmtime(time)))
            for line in lines_of(step.changes):
                yield f"- {_escaped(time)} UTC, entry {step.event.index}: {_escaped(line)}"
        if not steps:
            yield "The log has no election and no change of members."

    def _settings(self) -> Lines:
        chosen = self._context.chosen
        for key, setting in KEYS.items():
            if chosen[key] is not None and chosen.origin(key) != "default":
                # Texts, paths and addresses may be secret or name machines; numbers and choices cannot.
                is_plain = setting.kind not in (TEXT, COMMANDS) and not setting.kind.is_path and key != "servers"
                value = str(chosen[key]) if is_plain else "given"
                yield f"- {key}: {_escaped(value)} ({_escaped(chosen.origin(key))})"
        yield "- all other settings have their defaults"


def _too_large(place: DataPlace) -> bool:
    """Whether reading a directory would take too long. One inside an archive has no `path`, and is not measured."""
    if not place.path:
        return False
    size = sum(entry.stat().st_size for entry in os.scandir(place.path) if entry.is_file(follow_symlinks=False))
    return size > _MAX_DIRECTORY_BYTES


def _escaped(text: str) -> str:
    """Make a text from elsewhere safe for Markdown, on one line."""
    return markdown_cell(sanitize(text))


def _anonymized(text: str, hosts: Sequence[str], directory: str | None) -> str:
    """Replace each of these hosts by the same name everywhere, and all other addresses and paths by a word.

    An anonymous report is for a public ticket. Known hosts get numbers, so that a reader can still tell the nodes
    apart. If 10.0.0.1 is the only known host:

        10.0.0.1:9001 cannot reach 10.0.0.7:9001, see /var/log/syslog
        host1:9001 cannot reach ADDRESS:9001, see PATH

    `directory` is an absolute path that the pattern for paths may miss, because it contains spaces.
    """
    if directory:
        text = text.replace(directory, "/PATH")
    names = {host.lower(): f"host{number}" for number, host in enumerate(hosts, 1)}
    # The longest comes first, because one name may be a part of another.
    for host in sorted(names, key=len, reverse=True):
        text = re.sub(rf"(?<![\w.-])\[?{re.escape(host)}\]?(?![\w-]|\.\w)", names[host], text, flags=re.IGNORECASE)
    return _PATHS.sub("PATH", _ADDRESSES.sub("ADDRESS", text))
