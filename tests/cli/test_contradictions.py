"""A command whose words do not fit together is refused before it reads or writes anything."""

import pytest

from tests.cli.program import within
from tests.facts import Facts


@pytest.mark.parametrize(
    ("line", "fact"),
    [
        ("backup --verify a b", "one file"),
        ("backup db file --at 5", "--at needs --directory"),
        ("backup db file --directory data --node n1.invalid:1", "exclude each other"),
        ("backup db . --keep 0", "--keep: expected"),
        ("backup db file.db --keep 7", "needs a folder"),
        ("backup db - --keep 7", "needs a folder"),
        ("backup db file.db --compress gz", "needs a folder"),
        ("backup db . --compress rar", "zst"),
        ("backup db . --keep 7 --directory data --at 5", "exclude each other"),
        ("backup --verify file.db --keep 7", "exclude each other"),
        ("export db t --private", "needs an output file"),
        ("export db t -f xlsx", "can only be written to a file"),
        ("export db t -o .", "is a directory"),
        ("archive --verify a b", "one folder"),
        ("archive a b --keep 3x", "expected a duration"),
        ("kube get -o json -f csv", "exclude each other"),
        ("completion bash", 'eval "$(_DQSHELL_COMPLETE=bash_source dqshell)"'),
        ("completion fish", "_DQSHELL_COMPLETE=fish_source dqshell | source"),
    ],
)
def test_the_error_names_the_mistake(line: str, fact: str, tmp_path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    done = within(*line.split(), DQSHELL_CONFIG="")
    assert (done.code, done.stderr, list(tmp_path.iterdir())) == (2, Facts(fact), [])
