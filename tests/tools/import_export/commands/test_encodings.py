"""A file in another encoding than Unicode is refused before anything changes, with a hint that works."""

import gzip
import re
import shlex
import subprocess
from collections.abc import Callable
from io import BytesIO
from pathlib import Path

import pytest

from dqshell.errors.classes import Cancelled
from dqshell.system.decoding import WrongEncoding
from dqshell.tools.import_export.importing.import_source import ImportSource, Text
from tests.cli.program import Finished, command, surroundings, within
from tests.facts import Facts
from tests.limits import LIMIT
from tests.memory import console

type Run = Callable[..., Finished]

ROWS = 30_001  # more than a batch, and more than is read at once
NAMES = [*["a name in plain ASCII"] * (ROWS - 1), "café"]
CSV = "".join(["a,b\n", *(f"{number},{name}\n" for number, name in enumerate(NAMES))]).encode("cp1252")
OBJECTS = [f'{{"a": {number}, "b": "{name}"}}'.encode("cp1252") for number, name in enumerate(NAMES)]
FILES = {
    "a.csv": CSV,
    "mac.csv": CSV.replace(b"\n", b"\r"),
    "a.csv.gz": gzip.compress(CSV),
    "a.jsonl": b"\n" + b"\n".join(OBJECTS),
    "a.json": b"[\n" + b",\n".join(OBJECTS) + b"]",
}
REFUSAL = Facts("not valid UTF-8", f"line {ROWS + 1}", "0xe9", "--encoding cp1252")
EACH_ROW_ONCE = f"{ROWS}|{ROWS}|café\n"
SUMMARY = "SELECT count(*), count(DISTINCT a), max(b) FROM t"


@pytest.fixture
def run(servers: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Run:
    monkeypatch.chdir(tmp_path)
    for name, data in FILES.items():
        Path(name).write_bytes(data)
    return lambda *words, **more: within("-s", servers, *words, **more)


def hinted_options(done: Finished) -> list[str]:
    return shlex.split(" ".join(re.findall("`(--.*?)`", done.stderr)))


@pytest.mark.parametrize("name", FILES)
def test_a_file_is_refused_before_its_database_is_created(run: Run, database: str, name: str) -> None:
    words = "import", database, name, "--table", "t"
    done = run(*words, DQSHELL_CREATE="")  # with "true", merely connecting creates it on an old server
    assert (done.code, done.stderr, "Correct" in done.stderr) == (2, REFUSAL, False)
    assert "nothing was imported" in done.stderr
    assert run("--readonly", database, "SELECT 1").code != 0, "the database exists"
    assert run(*words, *hinted_options(done)).code == 0
    assert run(database, SUMMARY).stdout == EACH_ROW_ONCE


@pytest.mark.parametrize("options", ["--on-error skip", "--reject bad", f"--skip {ROWS}", "--on-conflict update"])
def test_no_option_makes_a_bad_record_of_a_wrong_encoding(run: Run, database: str, options: str) -> None:
    run(database, "CREATE TABLE t (a INTEGER PRIMARY KEY, b); INSERT INTO t VALUES (1, 'old')")
    Path("bad").write_text("of an earlier run")
    done = run("import", database, "a.csv", "t", "-H", *options.split())
    assert (done.code, done.stderr) == (2, REFUSAL)
    assert (run(database, SUMMARY).stdout, Path("bad").read_text()) == ("1|1|old\n", "of an earlier run")


@pytest.mark.parametrize("is_first", [False, True])
def test_one_stray_byte_among_utf_8_is_to_be_corrected(run: Run, database: str, is_first: bool) -> None:
    accent = "plaîn".encode()
    Path("a.csv").write_bytes(CSV + b"0," + accent if is_first else CSV.replace(b"plain", accent, 1))
    done = run("import", database, "a.csv", "t")
    assert (done.code, done.stderr) == (2, Facts(f"line {ROWS + 1}", "Correct that line", "would garble"))


def test_a_given_encoding_is_checked_too(run: Run, database: str) -> None:
    Path("a.csv").write_bytes(CSV + b"1,\x81\n")
    done = run("import", database, "a.csv", "t", "--encoding", "cp1252")
    assert (done.code, done.stderr) == (2, Facts("not valid CP1252", f"line {ROWS + 2}", "--encoding NAME"))
    assert run(database, ".tables").stdout == ""


@pytest.mark.slow
def test_standard_input_from_a_file_is_checked_from_where_it_stands(run: Run, servers: str, database: str) -> None:
    Path("titled.csv").write_bytes(b"\x81\n" + CSV)
    for options, code in ((), 2), (("--encoding", "cp1252"), 0):
        with Path("titled.csv").open("rb", buffering=0) as file:
            file.seek(2)
            words = command("-s", servers, "import", database, "-", "t", *options)
            done = subprocess.run(words, stdin=file, env=surroundings(), timeout=LIMIT, check=False)
        assert done.returncode == code
    assert run(database, SUMMARY).stdout == EACH_ROW_ONCE


@pytest.mark.slow
@pytest.mark.parametrize("options", ["", "-H", "--batch 100000", "-f jsonl"])
def test_a_pipe_is_resumed_without_duplicates(run: Run, database: str, options: str) -> None:
    words = "import", database, "-", "t", *options.split()
    data = FILES["a.jsonl" if "jsonl" in options else "a.csv"]
    run(database, "CREATE TABLE t (a, b)")  # a pipe for a new table is checked in advance
    done = run(*words, stdin=data)
    assert (done.code != 0, done.stderr, "Correct" in done.stderr) == (True, REFUSAL, False)
    stay = int(run(database, "SELECT count(*) FROM t").stdout or 0)
    assert f"{stay:,} rows were imported" in done.stderr
    assert done.code == 1 or not stay
    assert run(*words, *hinted_options(done), stdin=data).code == 0
    assert run(database, SUMMARY).stdout == EACH_ROW_ONCE


@pytest.mark.parametrize("has_table", [False, True])
@pytest.mark.parametrize(
    "line",
    [".import -H a.csv t", ".import --skip 1 --columns a,b a.csv t", r"\copy t from a.csv csv header"],
)
def test_a_dot_command_refuses_it_too(run: Run, database: str, line: str, has_table: bool) -> None:
    run(database, "CREATE TABLE t (a, b)" if has_table else "SELECT 1")
    done = run(database, line)
    assert (done.code, done.stderr) == (1, REFUSAL)
    assert run(database, "SELECT count(*) FROM t").stdout == ("0\n" if has_table else "")


@pytest.mark.slow
@pytest.mark.parametrize("line", [".import -H '|cat a.csv' t", r"\copy t from '|cat a.csv' csv header"])
def test_a_dot_command_that_reads_a_pipe_is_resumed_without_duplicates(run: Run, database: str, line: str) -> None:
    done = run(database, "CREATE TABLE t (a, b)", line)
    stay = int(run(database, "SELECT count(*) FROM t").stdout)
    assert (done.stderr, f"{stay:,} rows were imported" in done.stderr) == (REFUSAL, True)
    header = ["-H"] if "-H" in line else []  # for \copy, the number to skip includes the header
    assert run("import", database, "-", "t", *header, *hinted_options(done), stdin=CSV).code == 0
    assert run(database, SUMMARY).stdout == EACH_ROW_ONCE


def test_a_pipe_in_a_transaction_is_not_to_be_resumed(run: Run, database: str) -> None:
    done = run(database, "CREATE TABLE t (a, b)", "BEGIN", ".import -H '|cat a.csv' t")
    assert (done.stderr, "uncommitted" in done.stderr, "--skip" in done.stderr) == (REFUSAL, True, False)


def test_copy_does_not_take_compression_for_an_encoding(run: Run, database: str) -> None:
    Path("utf8.gz").write_bytes(gzip.compress("a,b\n1,café\n".encode()))
    assert run(database, "CREATE TABLE t (a, b)", r"\copy t from utf8.gz csv header").code == 0
    assert run(database, SUMMARY).stdout == "1|1|café\n"


def test_a_text_that_is_not_utf_8_is_never_changed_on_its_way_back(run: Run, database: str) -> None:
    run(database, "CREATE TABLE t (a INTEGER PRIMARY KEY, b); INSERT INTO t VALUES (1, CAST(x'636166e9' AS TEXT))")
    run("export", database, "t", "-H", "-o", "t.csv")
    assert run("import", database, "t.csv", "t", "-H", "--on-conflict", "update").code == 2
    dump = run(database, ".dump").stdout
    assert run(database, "DROP TABLE t", dump, ".import --csv t.csv copied").code == 0
    assert run(database, "SELECT hex(b) FROM t UNION ALL SELECT hex(b) FROM copied").stdout == "636166E9\n" * 2


@pytest.mark.slow
def test_a_script_with_the_line_ends_of_old_macs_runs_after_the_hinted_command(run: Run, database: str) -> None:
    Path("FILE").write_bytes(b"CREATE TABLE t (a);\r-- a comment\rINSERT INTO t VALUES (1);\r")
    done = run(database, "--read", "FILE")
    assert (done.code, done.stderr, run(database, ".tables").stdout) == (1, Facts("carriage returns"), "")
    subprocess.run(re.findall("tr '.*", done.stderr)[0], shell=True, check=True)
    assert run(database, ".read NEW_FILE", "SELECT * FROM t").stdout == "1\n"


class Trickle(BytesIO):
    """A pipe that delivers one byte at a time."""

    def read1(self, size: int | None = -1, /) -> bytes:
        return self.read(1)


def text_of(data: bytes) -> str:
    text = Text(ImportSource("a pipe", Trickle(data)), "", console()).whole()
    return b"".join(iter(lambda: text.read(100), b"")).decode()


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32"])
@pytest.mark.parametrize("text", ["", "a", "é", "a\n", "id,name\n1,Genève 🙂\n2,日本\n"])
def test_tiny_files_and_single_bytes(encoding: str, text: str) -> None:
    assert text_of(text.encode(encoding)) == text


@pytest.mark.parametrize("data", [b"\xe9", b"a\xc3", b"\xef\xbb", b"\xef\xbb\xbf\xe9", b"\xff\xfea"])
def test_a_part_of_a_character_is_refused(data: bytes) -> None:
    with pytest.raises(WrongEncoding, match="line 1"):
        text_of(data)


def test_ctrl_c_ends_the_check(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    def interrupt() -> None:
        raise Cancelled

    (tmp_path / "a.csv").write_bytes(b"a\n" * 1_000_000)
    with ImportSource.open(str(tmp_path / "a.csv")) as source:
        text = Text(source, "", console())
        monkeypatch.setattr("dqshell.tools.import_export.importing.import_source.raise_if_interrupted", interrupt)
        with pytest.raises(Cancelled):
            text.check()
