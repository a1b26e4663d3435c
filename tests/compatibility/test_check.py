"""The replay of the last release's manual never passes without having checked it."""

import pytest

from tests.compatibility import check
from tests.compatibility.release import Change


def test_without_the_history_nothing_is_checked(tmp_path, monkeypatch):
    monkeypatch.setattr(check, "ROOT", tmp_path)
    with pytest.raises(SystemExit, match="git fetch --unshallow"):
        check.unpack(tmp_path)


def test_without_a_network_namespace_no_example_runs(monkeypatch):
    monkeypatch.setattr("socket.if_nameindex", lambda: [(1, "lo"), (2, "eth0")])
    monkeypatch.setattr(check, "unpack", pytest.fail)
    with pytest.raises(SystemExit, match="network namespace"):
        check.main([])


def test_a_change_must_fit_exactly_one_place_of_its_page(tmp_path, monkeypatch):
    page = tmp_path / "page.md"
    page.write_text("dqshell drain NODE\ndqshell undrain NODE\n")
    monkeypatch.setattr(check, "CHANGES", [Change("page.md", "undrain NODE", "undrain --yes NODE", "It asks first.")])
    check.change_examples(tmp_path)
    assert page.read_text() == "dqshell drain NODE\ndqshell undrain --yes NODE\n"
    for before, count in ("remove NODE", 0), ("NODE", 2):
        monkeypatch.setattr(check, "CHANGES", [Change("page.md", before, "", "It is gone.")])
        with pytest.raises(SystemExit, match=f"{count} times"):
            check.change_examples(tmp_path)
