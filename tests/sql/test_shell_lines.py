"""What is assumed about shell commands, and about expressions, when a script is resumed."""

import pytest

from dqshell.sql.resuming.shell_lines import can_be_continued, files_changed, files_printed, replaces_file
from dqshell.sqltext.constants import is_constant


@pytest.mark.parametrize("line", ["zcat a", "gzip -dc a", "/bin/xz -d < a", "cat a | sed 's/x$/y/'"])
def test_a_command_that_only_prints_files_is_known(line):
    assert "a" in files_printed(line)


@pytest.mark.parametrize(
    "line",
    ["sh a", "gzip -d a", "sed -i s/x/y/ a", "cat a; rm a", "cat a > b", "echo $RANDOM", "echo `date`", "cat 'a", ""],
)
def test_any_other_command_may_generate_other_sql(line):
    assert files_printed(line) is None


@pytest.mark.parametrize(
    ("line", "replaces", "continues"),
    [
        ("sort | gzip > a", True, False),
        ("gzip -9 >> a", False, True),
        ("cat>>a", False, True),
        ("sort >> a", False, False),
        ("cat >> b; cat > a", False, False),
        ("mail root", False, False),
    ],
)
def test_what_a_second_run_does_to_the_results_of_the_first(line, replaces, continues):
    assert (replaces_file(line), can_be_continued(line)) == (replaces, continues)


@pytest.mark.parametrize(
    ("line", "files"),
    [
        ("make > a; cat b", ["a"]),
        ("test -e c && rm a b", ["a", "b"]),
        ("cp b a", ["a"]),
        ("wc a", []),
        ("echo rm a", []),
    ],
)
def test_files_that_a_command_evidently_changes(line, files):
    assert files_changed(line) == files


@pytest.mark.parametrize(
    "text", ["1 + :a", "upper('now')", "letter from home", "'random()'", "(SELECT 1)", "strftime('%Y', '2024-01-01')"]
)
def test_constant_expressions(text):
    assert is_constant(text)


@pytest.mark.parametrize(
    "text",
    [
        "SELECT a FROM t",
        "(1 IN t)",
        "1 IN t",
        "RANDOM ()",
        "changes()",
        "current_date",
        "date()",
        "date(:a)",
        "strftime('%s')",
    ],
)
def test_expressions_that_may_have_another_value_later(text):
    assert not is_constant(text)
