"""The house rules: arrows between rooms point down, rooms keep their privacy, modules stay small.

A room is a package or a module directly under dqshell/. The rules are checked by parsing the
imports, the lazy ones included.
"""

import ast
import graphlib
import re
from collections import Counter
from collections.abc import Iterable, Iterator
from functools import cache
from pathlib import Path
from typing import NamedTuple

import pytest

ROOT = Path(__file__).parent.parent
PACKAGE = "dqshell"

# Every room, from the top down, and the rooms that it may import beside those in OPEN_TO_ALL.
MAY_IMPORT = {
    "__main__": {"start"},
    "sqlalchemy": {"alembic", "driver"},
    "alembic": {"driver"},
    "start": {"cli"},
    "cli": {
        *("repl", "commands", "sql", "output", "render", "sandbox", "applications", "driver", "wire", "config"),
        "system",
    },
    "repl": {"commands", "sql", "output", "render", "cluster", "applications", "driver", "config", "system"},
    "tools": {
        *("commands", "monitoring", "node_data", "sql", "output", "render", "sandbox", "cluster", "applications"),
        *("driver", "wire", "data_directory", "config", "system"),
    },
    "commands": {
        *("monitoring", "node_data", "sql", "output", "render", "sandbox", "cluster", "applications", "driver"),
        *("config", "wire", "data_directory", "system"),
    },
    "monitoring": {
        *("node_data", "output", "render", "sandbox", "cluster", "applications", "driver", "data_directory"),
        *("config", "wire", "system"),
    },
    "node_data": {"cluster", "applications", "driver", "wire", "data_directory", "config", "system"},
    "sql": {"output", "render", "driver", "wire", "config", "system"},
    "output": {"render", "cluster", "driver", "wire", "config", "system"},
    "sandbox": {"cluster", "driver", "config", "system"},
    "render": {"system"},
    "cluster": {"applications", "driver", "wire", "data_directory", "system"},
    "driver": {"applications", "wire", "config", "system"},
    "applications": {"data_directory", "config", "system"},
    "wire": set[str](),
    "data_directory": {"system"},
    "config": {"system"},
    "system": set[str](),
    "sqltext": set[str](),
    "errors": set[str](),
    "shell_command": set[str](),
    "manual": set[str](),
    "temporary_spare": set[str](),
    "wording": set[str](),
    "version": set[str](),
    "__init__": set[str](),
}

# The rooms at the bottom. Each may import those after it.
OPEN_TO_ALL = ("sqltext", "errors", "shell_command", "manual", "temporary_spare", "wording", "version", "__init__")

# The folders of these rooms, from the top down. Each may import those after it.
FOLDERS = {
    "tools": (
        "report",
        "kube",
        "offline",
        "diff",
        "import_export",
        "archive",
        "compare",
        "backups",
        "recovery",
        "history",
    ),
    "node_data": ("replay", "copying", "inspection", "places", "sqlite_files"),
    "driver": ("pep249", "bulk", "sessions", "bound", "routing", "quirks", "node", "transport"),
    "cluster": ("maintenance", "membership", "leadership", "readiness", "planning", "status"),
}

# Third-party and standard modules that some rooms must do without.
EVERY_ROOM = MAY_IMPORT.keys()
KEPT_OUT_OF = {
    "prompt_toolkit": EVERY_ROOM - {"repl"},
    "pygments": EVERY_ROOM - {"repl"},
    "sqlalchemy": EVERY_ROOM - {"sqlalchemy", "alembic"},
    "alembic": EVERY_ROOM - {"alembic"},
    # wire turns bytes into messages and back: no socket, no clock, no logging
    "asyncio": {"wire", "data_directory"},
    "logging": {"wire", "data_directory"},
    "os": {"wire"},
    "select": {"wire", "data_directory"},
    "socket": {"wire", "data_directory"},
    "ssl": {"wire", "data_directory"},
    "time": {"wire", "data_directory"},
}


SAYS_NOTHING = {"common", "helpers", "misc", "util", "utils"}  # as a module's name

NOT_IN_THE_TEXT = {
    "a path of somebody's machine": re.compile(r"/(?:work|root)/"),
    "a note to oneself": re.compile(r"\bT(?:ODO|BD)\b|\bFIX(?:ME)\b"),
    "a merge conflict": re.compile(r"^(?:<{7}|>{7}) ", re.MULTILINE),
}
TEXT = [PACKAGE, "tests", "man", "docs", "dev", "README.md", "CHANGELOG.md", "CONTRIBUTING.md"]


class Import(NamedTuple):
    """One imported thing: `importer` and `module` are dotted names, `module` in full.

    `name` is what was taken out of the module, or None where the module itself was imported.
    """

    importer: str
    line: int
    module: str
    name: str | None

    def __str__(self) -> str:
        what = self.module if self.name is None else f"{self.name} from {self.module}"
        return f"{self.importer}:{self.line} imports {what}"


def room_of(module: str) -> str:
    """The room that a module of ours belongs to: "driver" for "dqshell.driver.dial"."""
    return module.split(".")[1] if "." in module else "__init__"


def python_files(root: Path) -> dict[str, Path]:
    """The modules under root/dqshell by their dotted name (a package by its own)."""
    files = {}
    for path in sorted((root / PACKAGE).rglob("*.py")):
        parts = path.relative_to(root).with_suffix("").parts
        files[".".join(parts[:-1] if parts[-1] == "__init__" else parts)] = path
    return files


@cache
def imports(root: Path) -> list[Import]:
    """Everything that the modules under root/dqshell import, relative imports resolved."""
    found = []
    files = python_files(root)
    ours = {*files, *(module.rpartition(".")[0] for module in files)}
    for importer, path in files.items():
        package = importer if path.name == "__init__.py" else importer.rpartition(".")[0]
        for node in ast.walk(ast.parse(path.read_text("utf-8"), str(path))):
            if isinstance(node, ast.Import):
                found += [Import(importer, node.lineno, alias.name, None) for alias in node.names]
            elif isinstance(node, ast.ImportFrom):
                module = node.module or ""
                if node.level:
                    ancestors = package.split(".")
                    base = ancestors[: len(ancestors) - node.level + 1]
                    module = ".".join([*base, module] if module else base)
                for alias in node.names:
                    submodule = f"{module}.{alias.name}"
                    if submodule in ours:
                        found.append(Import(importer, node.lineno, submodule, None))
                    else:
                        found.append(Import(importer, node.lineno, module, alias.name))
    return found


def is_ours(module: str) -> bool:
    return module == PACKAGE or module.startswith(f"{PACKAGE}.")


def strangers(root: Path) -> list[str]:
    """Modules that belong to no room that the table knows."""
    return [module for module in python_files(root) if room_of(module) not in MAY_IMPORT]


def wrong_arrows(root: Path) -> list[Import]:
    """Imports of a room that the importer's room may not import."""
    wrong = []
    for found in imports(root):
        here, there = room_of(found.importer), room_of(found.module)
        open_to_it = OPEN_TO_ALL[OPEN_TO_ALL.index(here) :] if here in OPEN_TO_ALL else OPEN_TO_ALL
        if is_ours(found.module) and there not in {here, *open_to_it} | MAY_IMPORT.get(here, set()):
            wrong.append(found)
    return wrong


def level_in(room: str, module: str) -> int | None:
    """The position in FOLDERS of the folder that has this module."""
    parts = module.split(".")
    return FOLDERS[room].index(parts[2]) if len(parts) > 2 and parts[1] == room else None


def private_imports(root: Path) -> list[Import]:
    """Imports of a private module, or of a private name, out of another room."""
    return [
        found
        for found in imports(root)
        if is_ours(found.module)
        and owner_of(found.importer) != owner_of(found.module)
        and any(is_private(part) for part in [*found.module.split("."), found.name or ""])
    ]


def owner_of(module: str) -> str:
    """The room, or the tool, that may use the private names of this module."""
    return ".".join(module.split(".")[1:3]) if room_of(module) == "tools" else room_of(module)


def is_private(name: str) -> bool:
    return name.startswith("_") and not name.endswith("__")


def circle(root: Path) -> list[str]:
    """Modules that import each other in a circle, or nothing."""
    graph: dict[str, set[str]] = {module: set() for module in python_files(root)}
    for found in imports(root):
        if found.module in graph and found.module != found.importer:
            graph[found.importer].add(found.module)
    try:
        graphlib.TopologicalSorter(graph).prepare()
    except graphlib.CycleError as error:
        modules: list[str] = error.args[1]
        return modules
    return []


def kept_out(root: Path) -> list[Import]:
    """Imports of modules that the importer's room must do without."""
    return [
        found
        for found in imports(root)
        if room_of(found.importer) in KEPT_OUT_OF.get(found.module.split(".")[0], set())
    ]


def demand_none(found: Iterable[object]) -> None:
    if text := "\n".join(str(one) for one in found):
        pytest.fail(text, pytrace=False)


def test_every_module_is_in_a_room() -> None:
    demand_none(strangers(ROOT))


def test_arrows_between_rooms_only_point_down() -> None:
    demand_none(wrong_arrows(ROOT))


@pytest.mark.parametrize("room", FOLDERS)
def test_arrows_between_the_folders_of_a_room_only_point_down(room: str) -> None:
    levels = [(found, level_in(room, found.importer), level_in(room, found.module)) for found in imports(ROOT)]
    demand_none(found for found, here, there in levels if here is not None and there is not None and there < here)


def test_no_other_tool_imports_kube() -> None:
    kube = f"{PACKAGE}.tools.kube"
    demand_none(one for one in imports(ROOT) if one.module.startswith(kube) and not one.importer.startswith(kube))


def test_only_the_commands_of_a_tool_talk_to_the_user() -> None:
    """The rest of a tool returns what it has found. Only import, export and the report also write for the user."""
    demand_none(
        found
        for found in imports(ROOT)
        if room_of(found.importer) == "tools"
        and found.importer.split(".")[3:4] != ["commands"]
        and is_ours(found.module)
        and room_of(found.module) in ("commands", "output")
        and not (room_of(found.module) == "output" and found.importer.split(".")[2] in ("import_export", "report"))
    )


def test_the_table_of_rooms_has_no_arrow_up() -> None:
    rooms = list(MAY_IMPORT)
    upwards = [
        f"{room} -> {below}"
        for room, allowed in MAY_IMPORT.items()
        for below in allowed
        if rooms.index(below) <= rooms.index(room)
    ]
    demand_none(upwards)


def test_no_room_takes_private_names_of_another() -> None:
    demand_none(private_imports(ROOT))


def test_modules_import_each_other_in_no_circle() -> None:
    demand_none(circle(ROOT))


def test_the_terminal_stays_in_the_repl_and_the_world_out_of_wire() -> None:
    demand_none(kept_out(ROOT))


def test_only_known_modules_stop_a_look_before_all_nodes_have_answered() -> None:
    """After such a look, healthy nodes seem to be offline. `probe` waits for them by default."""
    early = [one for one in imports(ROOT) if one.name == "once_led"]
    assert {one.importer.removeprefix(f"{PACKAGE}.") for one in early} <= {
        "cluster.status.poller",  # it gives the other voters 8 s more
        "cluster.status.lookup",
        "cluster.leadership.handover",  # it asks only who leads
        "sandbox.local",  # the processes tell it which nodes run
        "output.question",  # it compares only the lists of members
        "tools.report.page",  # it gives the other nodes more time
    }


def test_modules_are_named_for_what_they_hold() -> None:
    modules = [*python_files(ROOT).values(), *(ROOT / "tests").rglob("*.py")]
    demand_none(path.relative_to(ROOT) for path in modules if path.stem in SAYS_NOTHING)


def test_no_two_modules_have_the_same_name() -> None:
    """Apart from the `commands` of each tool."""
    names = Counter(path.stem for path in python_files(ROOT).values())
    assert {name for name, count in names.items() if count > 1} == {"__init__", "commands", "connection"}


def test_no_two_public_classes_have_the_same_name() -> None:
    names = Counter(
        node.name
        for path in python_files(ROOT).values()
        for node in ast.parse(path.read_bytes()).body
        if isinstance(node, ast.ClassDef) and not is_private(node.name)
    )
    # The library's supported names, and the wire's messages, have these two names.
    assert {name for name, count in names.items() if count > 1} == {"Result", "Rows"}


def text_files(root: Path) -> Iterator[tuple[Path, str]]:
    """The files that people read, with their text; what is no UTF-8 is left out."""
    for name in TEXT:
        for path in [root / name, *(root / name).rglob("*")]:
            if path.is_file() and "__pycache__" not in path.parts:
                try:
                    yield path.relative_to(root), path.read_text("utf-8")
                except UnicodeDecodeError:
                    continue


def test_the_text_speaks_of_the_project_alone() -> None:
    found = [
        f"{path}: {what} ({match.group()!r})"
        for path, text in text_files(ROOT)
        for what, pattern in NOT_IN_THE_TEXT.items()
        if (match := pattern.search(text))
    ]
    demand_none(found)


def test_documents_that_are_mentioned_exist() -> None:
    found = [
        f"{path}: {name}"
        for path, text in text_files(ROOT)
        for name in re.findall(r"\b[A-Z]{2,}\.md\b", text)
        if not (ROOT / name).exists() and name not in TEXT
    ]
    demand_none(found)


# A host with a port, or an IPv4 address. In an f-string, {} stands for what is filled in.
ADDRESS = re.compile(
    r"(?<![\w.:{}-])(?:(?P<host>[a-z][\w.{}-]*|\d+(?:\.\d+){3}|\[[\da-f]*:[\w:%]*\]):[1-9]\d{0,4}\b(?![:}])"
    r"|(?!127\.)\d+(?:\.(?:\d+|\{\})){3}(?![\w.]))"
)

# What looks like an address, or is one that is only read, compared or written. Nothing connects to these.
NOT_DIALLED = {
    "cli/test_caught_up.py": "127.0.0.1:1",
    "cluster/test_roll_call.py": "127.0.0.1:1",
    "cluster/test_write_locks.py": "127.0.0.1:1",
    "compatibility/release.py": "127.0.0.1:9001 127.0.0.1:9002 127.0.0.1:9003",
    "peers/test_microceph.py": "127.0.0.1:1",
    "tools/backups/test_footprint.py": "127.0.0.1:1",
    "test_stored_data.py": "127.0.0.1:7311",
    "cli/test_secrets.py": "rsa:2048",
    "config/test_servers.py": "[::1]:3 [fd00::2]:9001",
    "config/test_settings.py": "[::1]:4",
    "tools/recovery/test_recovery.py": "[2001:db8::1]:9",
    "driver/test_declared.py": "ts:1",
    "driver/transport/test_certificate.py": "10.0.0.1",
    "driver/transport/test_dial.py": "10.0.0.1 10.0.0.1:9001 [::1]:65535 [fe80::1%eth0]:9001",
    "driver/transport/test_tls.py": "10.0.0.1",
    "tools/kube/test_export.py": "192.0.2.1 192.0.2.10 192.0.2.11 192.0.2.12 192.0.2.13 192.0.2.130",
    "tools/kube/test_write.py": "192.0.2.1",
    "tools/kube/test_values.py": "web:1",
    "peers/kube_node.py": "198.51.100.{}",
    "peers/kube_workload.py": "192.0.2.{}",
    "peers/kubernetes.py": "192.0.2.128",
    "peers/test_kubernetes.py": "192.0.2.138",
    "applications/test_knowledge.py": "[2001:db8::3]:19001 [::1]:17666",
    "sandbox/test_local.py": "10.0.0.1:9001 127.0.0.1:99999",
    "screens/desk.py": "192.0.2.{}",
    "sql/test_parameters.py": "10.0.0.1:8443 [::1]:8443",
    # Those in the manual, and what they are replaced with.
    "test_readme.py": "10.0.0.1:1 10.0.0.1:9001 10.0.0.2:9001 127.0.0.1:9002 "
    "127.0.0.1:20000 127.0.0.1:20001 127.0.0.1:20002",
    # The recorded frames have the address of the node that record.py starts, and of a spare.
    "wire/record.py": "127.0.0.1:27001 127.0.0.1:27002",
    "wire/test_recorded.py": "127.0.0.1:27001 127.0.0.1:27002",
}


def strings(node: ast.AST) -> Iterator[tuple[int, str]]:
    """The texts in some code, each with its line; not docstrings."""
    if isinstance(node, ast.JoinedStr):
        yield node.lineno, "".join(str(part.value) if isinstance(part, ast.Constant) else "{}" for part in node.values)
        for part in node.values:
            yield from strings(part.value) if isinstance(part, ast.FormattedValue) else ()
    elif isinstance(node, ast.Constant) and isinstance(node.value, (str, bytes)):
        yield node.lineno, node.value if isinstance(node.value, str) else node.value.decode("latin-1")
    elif not (isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)):
        for child in ast.iter_child_nodes(node):
            yield from strings(child)


def foreign_addresses(source: str) -> list[tuple[int, str]]:
    """Addresses in a test that may be somebody else's, each with its line."""
    if not re.search(r":\d|\d\.\d+\.", source):  # parsing all tests takes seconds
        return []
    return [
        (line, found[0])
        for line, text in strings(ast.parse(source))
        for found in ADDRESS.finditer(text)
        if not (found["host"] or "").endswith(".invalid")
    ]


def test_tests_name_only_reserved_ports_and_hosts_under_invalid() -> None:
    """Any other address may be somebody's. The tests in partitions/ and hosts/ have networks of their own."""
    tests = ROOT / "tests"
    files = {path.relative_to(tests).as_posix(): path for path in sorted(tests.rglob("*.py"))}
    demand_none(
        f"tests/{name}:{line}: {address}: name a host under .invalid, or take free_port or NOBODY of tests.addresses"
        for name, path in files.items()
        if not name.startswith(("partitions/", "hosts/")) and name != "test_layout.py"
        for line, address in foreign_addresses(path.read_text("utf-8"))
        if address not in NOT_DIALLED.get(name, "").split()
    )


# The checks are checked on a small house where everything is wrong.


def build(root: Path, **modules: str) -> Path:
    """A package in `root`; "driver__dial" names the module driver/dial.py."""
    for name, source in modules.items():
        path = root / PACKAGE / f"{name.replace('__', '/')}.py"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(source, "utf-8")
    return root


def test_an_arrow_that_points_up_is_seen_however_it_is_written(tmp_path: Path) -> None:
    build(
        tmp_path,
        sql__splitter="",
        wire__rows="def late():\n    import dqshell.driver.dial\n",
        driver__dial="from ..sql import splitter\n",
        driver__leader="import os\nlazy from dqshell.cluster import Node\n",
        cluster__probe="from dqshell import sql, __version__\nfrom dqshell.driver import dial\n",
        render__table="from dqshell.errors import Error\nfrom . import modes\nimport json\n",
    )
    assert [str(found) for found in wrong_arrows(tmp_path)] == [
        "dqshell.cluster.probe:1 imports dqshell.sql",
        "dqshell.driver.dial:1 imports dqshell.sql.splitter",
        "dqshell.driver.leader:2 imports Node from dqshell.cluster",
        "dqshell.wire.rows:2 imports dqshell.driver.dial",
    ]


def test_private_names_are_seen_across_rooms_but_not_within_one(tmp_path: Path) -> None:
    build(
        tmp_path,
        driver__dial="from dqshell.wire.rows import _fast, decode\n",
        driver__leader="from dqshell.driver.dial import _open\n",
        cluster__probe="from dqshell.driver._poll import ask\n",
    )
    assert [str(found) for found in private_imports(tmp_path)] == [
        "dqshell.cluster.probe:1 imports ask from dqshell.driver._poll",
        "dqshell.driver.dial:1 imports _fast from dqshell.wire.rows",
    ]


def test_a_circle_is_seen(tmp_path: Path) -> None:
    build(
        tmp_path,
        driver__dial="from dqshell.driver import leader\n",
        driver__leader="from .session import Session\n",
        driver__session="def later():\n    from . import dial\n",
    )
    assert set(circle(tmp_path)) == {
        "dqshell.driver.dial",
        "dqshell.driver.leader",
        "dqshell.driver.session",
    }


def test_strangers_and_what_is_kept_out_are_seen(tmp_path: Path) -> None:
    build(
        tmp_path,
        gossip="",
        sql__colour="from pygments.lexers import sql\n",
        repl__lexer="from pygments.lexers import sql\n",
        wire__framing="import socket\n",
    )
    assert strangers(tmp_path) == ["dqshell.gossip"]
    assert [str(found) for found in kept_out(tmp_path)] == [
        "dqshell.sql.colour:1 imports sql from pygments.lexers",
        "dqshell.wire.framing:1 imports socket",
    ]


def test_addresses_of_others_are_seen() -> None:
    wrong = """dial("a:1,127.0.0.1:1", f"n{n}:1", b"10.0.0.1", f"192.0.2.{n}:9", "[::1]:9", f"{of('h.example:80')}")"""
    found = [address for _, address in foreign_addresses(wrong)]
    assert found == ["a:1", "127.0.0.1:1", "n{}:1", "10.0.0.1", "192.0.2.{}", "[::1]:9", "h.example:80"]
    assert foreign_addresses("""dial("a.invalid:1", f"n{n}.invalid:1", f"127.0.0.1:{port}", "at 12:30")""") == []


def test_the_questions_of_the_developers_page_lead_to_code_that_exists() -> None:
    root = Path(__file__).parent.parent
    page = (root / "docs/internals/development.md").read_text("utf-8")
    answers = re.findall(r"\? \| `(.+)` \| `(.+)` \|", page)
    assert len(answers) > 10
    for file, name in answers:
        assert re.search(rf"(def|class) {name}\b", (root / "dqshell" / file).read_text("utf-8")), (file, name)
