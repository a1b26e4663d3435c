"""The question of a dot-command, at the real prompt on a terminal."""

import os

from dqshell.driver import VOTER
from tests.facts import Facts
from tests.on_path import with_dqshell
from tests.screen import Screen


def test_a_spare_that_has_got_a_vote_stays_and_the_next_question_shows_it_as_a_voter(real, tmp_path):
    variables = with_dqshell(tmp_path, XDG_STATE_HOME=os.environ["XDG_STATE_HOME"])
    spare = real.addresses["D"]
    with Screen(["dqshell", "-s", real.addresses["A"], "db"], variables, tmp_path, columns=200) as screen:

        def ask_to_remove():
            screen.wait_for(lambda: screen.before_cursor.endswith("> "), "the prompt")
            screen.type(f".remove {spare}\r")
            screen.wait_for(lambda: screen.before_cursor.endswith("[y/N] "), "the question")
            return " ".join(screen.lines).rpartition("> .remove")[2]

        assert ask_to_remove() == Facts(f"{spare} is a spare")
        real.assign("D", VOTER)
        screen.type("y\r")
        assert ask_to_remove() == Facts(f"{spare} is a voter")
        assert " ".join(screen.lines) == Facts(f"{spare} was changed from a spare to a voter")
    assert real.state().roles["D"] == VOTER
