"""The guides tell the truth: their console blocks are typed on a terminal, and must look as they say.

Lines that begin with a prompt (`$ ` or `> ` of a shell, `demo@127.0.0.1:9001> ` of dqshell, `[y/N] ` of a question) are
typed; all lines are what then stands on the screen. `...` stands for anything. Ids, times and releases may differ, and
so may widths of tables. So may ports, and it is open which of two followers becomes the leader: any assignment of the
nodes to the ports in the text will do, as long as it is the same everywhere in a block.
"""

import difflib
import re
import subprocess
import sys
from collections.abc import Iterator
from itertools import permutations
from pathlib import Path

import pytest

from dqshell.driver import Session
from dqshell.driver.quirks.refusals import SEVERAL_DATABASES
from dqshell.driver.quirks.releases import KINDS
from dqshell.driver.routing.member_releases import USE_ONLY_ONE
from dqshell.errors.facts import EXIT_CODE_MEANINGS
from dqshell.render.format_settings import MODE_NAMES
from dqshell.sandbox.local import Sandbox
from tests.on_path import with_dqshell
from tests.screen import Screen

ROOT = Path(__file__).parent.parent
README = ROOT / "README.md"
INDEX = ROOT / "docs/index.md"
MANUAL = sorted((ROOT / "docs").rglob("*.md"))
_GUIDES = ("tutorial", "scripts", "operations", "recovery", "history", "archive", "monitoring")
PAGES = ["README.md", *(f"docs/guides/{guide}.md" for guide in _GUIDES), "docs/reference/formats.md"]
COLUMNS = {"README.md": 80, "docs/guides/tutorial.md": 100}  # as a newcomer has it; the other pages do not break lines
MOST_LINES_OF_AN_ENTRY = 60  # of the changelog: about one screen
PORTS = ("9001", "9002", "9003", "9004")
PROMPT = re.compile(r"(?P<prompt>[$>] |\w+@\S+> | *\.\.\.> |.*\[y/N\] )(?P<typed>.*)")


class Block:
    """One ```console block: its lines, and where in the page it begins."""

    def __init__(self, line: int, text: str) -> None:
        self.line = line
        self.lines = text.splitlines()


def blocks(text: str) -> list[Block]:
    found = re.finditer(r"^```console\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)
    return [Block(text.count("\n", 0, match.start(1)) + 1, match[1]) for match in found]


class Ports:
    """Which real port each port of the text can stand for; what is seen rules possibilities out."""

    def __init__(self, real: tuple[str, ...]) -> None:
        self._possible = [dict(zip(PORTS, order, strict=True)) for order in permutations(real)]

    def real(self, text: str) -> str:
        """A piece of the page with the ports that there are."""
        return _replace(text, self._possible[0])

    def told(self, seen: str) -> str:
        """What was seen with the ports of the page."""
        return _replace(seen, {real: told for told, real in self._possible[0].items()})

    def fits(self, expected: str, seen: str) -> bool:
        possible = [ports for ports in self._possible if _matches(_replace(expected, ports), seen)]
        self._possible = possible or self._possible
        return bool(possible)


def _replace(text: str, ports: dict[str, str]) -> str:
    return re.sub(r"(?<=:)\d+", lambda match: ports.get(match[0], match[0]), text)


def _matches(expected: str, seen: str) -> bool:
    pattern = ".*".join(re.escape(part) for part in _levelled(expected).split("..."))
    return re.fullmatch(pattern, _levelled(seen), re.DOTALL) is not None


# What is different each time, and how wide it makes a table.
VARYING = (
    (re.compile(f"notice: {re.escape(SEVERAL_DATABASES)}\\. {USE_ONLY_ONE}\n"), ""),  # on servers that do so
    (re.compile("|".join(re.escape(str(kind)) for kind in KINDS)), "RELEASE"),
    (re.compile(r"notice: the cluster had no leader for \d+ s\n"), ""),
    (re.compile(r", \d+(?:\.\d+)? ms of it network"), ""),  # said where it takes long
    (re.compile(r"(?:; |\n  )write lock held for \d+ s"), "; LOCK"),  # a long line is broken before it
    (re.compile(r"\b(?:[0-9a-f]{12,16}|\d{17,20})\b"), "ID"),
    (re.compile(r"(?<![\d.])\d+\.\d+(?: m?s\b|(?![\d.]))|\b\d+ ms\b"), "TIME"),
    (re.compile("-{2,}"), "--"),
    (re.compile(" {2,}"), " "),
)


def _levelled(text: str) -> str:
    for pattern, same in VARYING:
        text = pattern.sub(same, text)
    text = re.sub(r"(?m)^127\..*(?=: dqlite )", lambda nodes: ", ".join(sorted(nodes[0].split(", "))), text)
    # Either follower may win an election, so their rows in a table of nodes may come in any order.
    return re.sub(r"(?m)(?:^\| ID \| 127\..*\n)+", lambda rows: "".join(sorted(rows[0].splitlines(True))), text)


def play(screen: Screen, page: str, block: Block, ports: Ports) -> None:
    """Type what the block says, and fail if the screen then shows anything else."""
    first = screen.row
    as_told = True
    for line in block.lines:
        if match := PROMPT.fullmatch(line):
            as_told = ports.fits(match["prompt"].rstrip(), screen.before_cursor.rstrip())
            if not as_told:
                break
            here = screen.row
            screen.type(ports.real(match["typed"]) + "\r")
            wait_for_prompt(screen, here)
    if not as_told or not ports.fits("\n".join(block.lines), "\n".join(screen.lines[first:-1])):
        seen = ports.told("\n".join(screen.lines[first:])).splitlines()
        diff = difflib.unified_diff(block.lines, seen, page, "the screen", lineterm="")
        pytest.fail(f"{page}, line {block.line}: it looks different\n" + "\n".join(diff), pytrace=False)


def wait_for_prompt(screen: Screen, below: int = -1) -> None:
    screen.wait_for(
        lambda: (
            screen.row > below
            and (match := PROMPT.fullmatch(screen.before_cursor)) is not None
            and not match["typed"]
            and "(connecting)" not in match["prompt"]
        ),
        "a prompt",
    )


# A port of our own, so that no other cluster is in the way.
ON_PORT = """
case "$1 $2" in
    "sandbox " | "sandbox up") set -- "$@" --port {} ;;
esac
"""


@pytest.fixture
def shell(tmp_path: Path, free_port: int, page: str) -> Iterator[Screen]:
    """A shell in an empty home; what it leaves running is ended."""
    columns = COLUMNS.get(page, 240)
    variables = with_dqshell(tmp_path, ON_PORT.format(free_port), PS1="$ ", DQSHELL_CREATE="")
    try:
        with Screen(["bash", "--norc", "--noprofile", "--noediting"], variables, tmp_path, columns=columns) as screen:
            wait_for_prompt(screen)
            yield screen
    finally:
        subprocess.run(["dqshell", "sandbox", "down"], env=variables, capture_output=True, check=False)


def with_marks(page: str) -> object:
    marks = [] if page == "README.md" else [pytest.mark.slow]
    if page in PAGES[:3]:
        # Where 1.18.2 keeps transactions open although the leadership moved, dqshell warns, and doubts reads.
        marks.append(pytest.mark.servers(before="1.18.2", since="1.18.3"))
    return pytest.param(page, marks=marks)


@pytest.mark.parametrize("page", [with_marks(page) for page in PAGES])
def test_every_console_block_shows_what_happens(page: str, shell: Screen, free_port: int) -> None:
    real = tuple(str(free_port + number) for number in range(len(PORTS)))
    for block in blocks((ROOT / page).read_text("utf-8")):
        play(shell, page, block, Ports(real))
    assert shell.before_cursor == "$ ", "the last block does not end in the shell"


def test_exit_codes_and_formats_are_those_that_there_are() -> None:
    scripts = (ROOT / "docs/guides/scripts.md").read_text("utf-8")
    for code, meaning in EXIT_CODE_MEANINGS.items():
        assert f"\n| {int(code)} | {meaning} |\n" in scripts
    assert f" {len(MODE_NAMES)}, including CSV" in (ROOT / "docs/reference/comparison.md").read_text("utf-8")


def create(cluster: Sandbox, database: str) -> None:
    """The examples use an existing database. On some releases, they would be refused a new one."""
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE earlier(x)")


def test_examples_of_the_library_run(cluster: Sandbox, database: str, capsys: pytest.CaptureFixture[str]) -> None:
    page = (ROOT / "docs/reference/library.md").read_text("utf-8").replace('"library"', repr(database))
    page = page.replace("/library?", f"/{database}?")
    create(cluster, database)
    program = "".join(re.findall(r"^```python\n(.*?)^```$", page, re.MULTILINE | re.DOTALL))
    for told, real in zip(("10.0.0.1:9001", "10.0.0.2:9001"), cluster.addresses, strict=False):
        program = program.replace(told, real)
    exec(compile(program, "docs/reference/library.md", "exec"), {"__name__": "example"})
    shown = capsys.readouterr().out
    assert "Solaris 1961\n" in shown
    assert "UNIQUE constraint failed: books.id\n" in shown


def test_the_python_of_the_readme_runs(cluster: Sandbox, database: str) -> None:
    [program] = re.findall(r"^```python\n(.*?)^```$", README.read_text("utf-8"), re.MULTILINE | re.DOTALL)
    program = program.replace('"library"', repr(database))
    create(cluster, database)
    for told, real in zip(("10.0.0.1:9001", "10.0.0.2:9001"), cluster.addresses, strict=False):
        program = program.replace(told, real)
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (0, "[('Ada',)]\n"), done.stderr


def headings(page: Path) -> set[str]:
    """What a link can name behind its #."""
    text = page.read_text("utf-8")
    titles = re.findall(r"^#+ (.*)$", text, re.MULTILINE)
    rows = re.findall(r'<a id="(.*?)"></a>', text)
    return {re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-") for title in titles} | set(rows)


@pytest.mark.parametrize(
    "page", [README, ROOT / "CHANGELOG.md", ROOT / "CONTRIBUTING.md", *MANUAL], ids=lambda page: page.name
)
def test_links_between_the_pages_lead_somewhere(page: Path) -> None:
    for link in re.findall(r"\]\((?!https?:)([^)]+)\)", page.read_text("utf-8")):
        file, _, heading = link.partition("#")
        target = page.parent / file if file else page
        assert target.is_file(), link
        assert not heading or heading in headings(target), link


def test_the_pages_and_sections_that_the_man_pages_name_exist() -> None:
    text = "".join(page.read_text("utf-8") for page in ROOT.glob("man/*.in")).replace("\\-", "-")
    named = re.findall(r'(?:"([^"]+)" (?:in|of)\s)?\\fI(docs/\S+)\\fP', text)
    assert any(title for title, _ in named)
    for title, file in named:
        anchors = headings(ROOT / file)
        assert not title or title.lower().replace(" ", "-") in anchors, (file, title)


def test_each_entry_of_the_changelog_is_short_and_leads_to_its_upgrade_steps() -> None:
    _, *entries = (ROOT / "CHANGELOG.md").read_text("utf-8").split("\n## ")
    assert [entry.split()[0] for entry in entries if len(entry.splitlines()) > MOST_LINES_OF_AN_ENTRY] == []
    linked = re.findall(r"\[the upgrade steps\]\(docs/guides/upgrading\.md#(\d+)\)", "".join(entries))
    versions = re.findall(r"(?m)^## (.*)$", (ROOT / "docs/guides/upgrading.md").read_text("utf-8"))
    assert linked == [version.replace(".", "") for version in versions]


def test_the_tests_that_the_manual_names_exist() -> None:
    text = "".join(page.read_text("utf-8") for page in MANUAL)
    named = re.findall(r"\b(tests/[\w/]+\.py)(?:::(\w+))?", text)
    assert named
    for file, function in named:
        assert (ROOT / file).is_file(), file
        assert not function or f"def {function}(" in (ROOT / file).read_text("utf-8"), (file, function)


def test_the_index_lists_every_page() -> None:
    contents = INDEX.read_text("utf-8")
    assert [page for page in MANUAL if f"]({page.relative_to(INDEX.parent)})" not in contents] == [INDEX]


def test_the_first_screen_of_the_readme_gets_a_newcomer_started() -> None:
    first = "\n".join(README.read_text("utf-8").splitlines()[:40])
    for text in "failover.svg", "./dev try", "./dev test", "apt install", "dqshell -C", "dqshell -s":
        assert text in first


# The comparison itself.


def test_ids_times_and_what_is_left_out_may_differ() -> None:
    assert _matches("| 51a0f1d5f9da5636 | 0.31 |", "| b2d0ea8ae60942   | 10.5 |")
    assert _matches("2 rows (0.3 ms, 10.0.0.1:1)", "2 rows (1.25 s, 10.0.0.1:1)")
    assert _matches("error: ...; not applied", "error: the connection (a long\nstory) was lost; not applied")


@pytest.mark.parametrize("seen", ["error: it broke; applied", "error: it broke; not applied\nexit code 4"])
def test_another_outcome_is_not_taken_for_that_of_the_text(seen: str) -> None:
    assert not _matches("error: ...; not applied", seen)


def test_nodes_may_change_places_but_stay_who_they_are() -> None:
    ports = Ports(("20000", "20001", "20002", "20003"))
    assert ports.fits("127.0.0.1:9002 leads", "127.0.0.1:20002 leads")
    assert ports.real(".transfer 127.0.0.1:9002") == ".transfer 127.0.0.1:20002"
    assert not ports.fits("127.0.0.1:9002 leads", "127.0.0.1:20001 leads")
    assert not Ports(("20000", "20001", "20002", "20003")).fits(
        "127.0.0.1:9002, 127.0.0.1:9002", "127.0.0.1:20000, 127.0.0.1:20001"
    )
