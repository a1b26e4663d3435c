"""A terminal shows commands so that they can be copied."""

import pytest

from dqshell.output.wrapping import between_words


@pytest.mark.parametrize("command", ["dqshell undrain n1.invalid:1", "sudo dqshell -C lxd health", ".nodes"])
def test_the_command_at_the_end_of_a_hint_has_a_line_of_its_own(command):
    assert between_words(f"error: no\nhint: To go on, run: {command}", 80).endswith(f"run:\n  {command}")


def test_a_sentence_about_dqshell_is_no_command():
    assert between_words("hint: Wait: dqshell cannot tell.", 80) == "hint: Wait: dqshell cannot tell."
