"""What is remembered from one session to the next."""

import os
import threading
from pathlib import Path

import pytest
from prompt_toolkit.history import FileHistory

from dqshell.repl.input_history import InputHistory, open_history


@pytest.fixture
def file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    return tmp_path / "dqshell" / "history"


def history() -> InputHistory:
    def complain(message: str) -> None:
        raise AssertionError(message)

    return open_history(complain, lambda: True)


def remembered() -> list[str]:
    return list(history().load_history_strings())


def test_two_prompts_share_one_file(file: Path) -> None:
    one, other = history(), history()
    one.append_string("SELECT 1;")
    other.append_string("SELECT\n  2;")
    one.append_string("SELECT 3;")
    assert remembered() == ["SELECT 3;", "SELECT\n  2;", "SELECT 1;"]
    assert file.stat().st_mode & 0o777 == 0o600


def test_the_format_is_that_of_earlier_versions(file: Path) -> None:
    entries = ["SELECT 1;", "SELECT '\n\n+\n# x\n';", "SELECT '\u2028\r';", ".nodes"]
    file.parent.mkdir()
    earlier = FileHistory(str(file))
    for entry in entries:
        earlier.store_string(entry)
    assert remembered() == entries[::-1]
    history().append_string("SELECT\n 2;")
    assert list(earlier.load_history_strings()) == ["SELECT\n 2;", *entries[::-1]]


@pytest.mark.slow
def test_prompts_that_write_at_the_same_time_lose_nothing(file: Path) -> None:
    prompts = [history() for _ in range(4)]

    def write(number: int) -> None:
        for place in range(50):
            prompts[number].append_string(f"-- {number} {place}\n" + "x" * 20_000 * (place % 2))

    threads = [threading.Thread(target=write, args=(number,)) for number in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    found = [entry.partition("\n") for entry in FileHistory(str(file)).load_history_strings()]
    assert len(found) == 200
    assert {len(rest) for _, _, rest in found} == {0, 20_000}


@pytest.mark.slow
def test_of_a_large_file_the_latest_entries_are_read_and_the_others_kept(file: Path) -> None:
    file.parent.mkdir()
    lines = [f"\n# 2026-12-24 12:00:00\n+SELECT {number}\n+;\n" for number in range(150_000)]
    file.write_text("".join(lines))
    opened = history()
    opened.append_string("SELECT 'new';")
    found = remembered()
    assert found[:2] == ["SELECT 'new';", "SELECT 149999\n;"]
    assert found[1:] == [f"SELECT {number}\n;" for number in range(149_999, 150_000 - len(found), -1)]
    assert len(found) > 10_000
    assert file.read_text().startswith("".join(lines))
    assert opened.rest_of("SELECT 14") == "9999"
    assert opened.rest_of("SELECT 'n") == "ew';"
    assert opened.rest_of("SELECT 1 ") == ""


def test_a_damaged_file_loses_no_more_than_what_is_damaged(file: Path) -> None:
    history().append_string("SELECT 1;")
    with file.open("ab") as damaged:
        damaged.write(b"\xff\x00 no line of ours\n+SELECT '\xfe';\n")
    history().append_string("SELECT 2;")
    assert remembered() == ["SELECT 2;", "SELECT '\ufffd';", "SELECT 1;"]


def test_a_script_that_was_pasted_is_not_kept(file: Path) -> None:
    once = history()
    once.append_string("INSERT INTO t VALUES (1);\n" * 10_000)
    once.append_string("SELECT 1;")
    assert remembered() == ["SELECT 1;"]
    assert len(once.get_strings()) == 2, "while the prompt is open it is there"


def test_a_private_key_is_not_kept(file: Path) -> None:
    once = history()
    once.append_string("INSERT INTO keys VALUES ('-----BEGIN PRIVATE KEY-----\nMIIE\n-----END PRIVATE KEY-----');")
    once.append_string("SELECT 1;")
    assert remembered() == ["SELECT 1;"]


@pytest.mark.parametrize("target", ["pipe", "/dev/zero"])
def test_another_thing_in_its_place_holds_nobody_up(target: str, file: Path) -> None:
    file.parent.mkdir()
    if target == "pipe":
        os.mkfifo(file)
    else:
        file.symlink_to(target)
    said: list[str] = []
    open_history(said.append, lambda: True).append_string("SELECT 1;")
    beginning = f"no history is kept, because dqshell cannot write {file}: "
    assert [message.startswith(beginning) for message in said] == [True]
