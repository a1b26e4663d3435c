"""Ask the user before something is changed, destroyed or created.

This is the part of the `Console` (console.py) that makes --yes work alike in all commands. `confirm` gets its answer
from --yes or from a person at a terminal, and refuses if there is neither. The driver calls `creates` and
`creates_at_risk` before it makes a new database, as its `Listener` documents.
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager

from ..errors import Refused
from ..shell_command import UserChoices
from ..system import clock
from ..system.environment import Environment
from .notices import MessageConsole, Verbosity
lazy from ..driver import Session
lazy from ..driver.routing.database_names import which_databases
lazy from ..system.keyboard import END_OF_INPUT

YES = ("y", "yes")
NO = ("n", "no")


class Declined(Refused):
    """The user was asked, and has not agreed."""


class AskingConsole(MessageConsole):
    """Messages and questions. With `assume_yes`, all questions are answered with yes."""

    # The answers that mean no if they are typed in advance. An empty line does, because no is the default.
    _ways_to_decline: tuple[str, ...] = (*NO, "")

    def __init__(self, environment: Environment, assume_yes: bool, verbosity: Verbosity) -> None:
        super().__init__(environment, verbosity)
        self.may_create = False  # the settings agree to the creation of a database, as --yes does
        self.usual_database = ""  # the database of the settings, if the user has named another one
        self._assume_yes = assume_yes
        self._time_in_questions = 0.0  # seconds spent waiting for answers to questions
        self._known_databases: Callable[[], list[str]] = list

    @property
    def can_confirm(self) -> bool:
        """Whether `confirm` can get a yes: from --yes, or from somebody at a terminal."""
        return self._assume_yes or self.environment.interactive

    @property
    def will_ask(self) -> bool:
        """Whether `confirm` gets its answer from a person."""
        return self.environment.interactive and not self._assume_yes

    @contextmanager
    def agreeing(self, is_agreed: bool) -> Iterator[None]:
        """Answer yes within the block if `is_agreed`. This is for a dot-command that has its own --yes."""
        before = self._assume_yes
        self._assume_yes = before or is_agreed
        try:
            yield
        finally:
            self._assume_yes = before

    def confirm_change(self, question: str, session: Session) -> None:
        """Ask before data are replaced or deleted. Name the cluster, which an environment variable may have chosen."""
        self.confirm(f"{_cluster_in_words(session, self.environment.choices)}: {question}")

    def confirm(self, question: str, plan: Sequence[str] = ()) -> None:
        """Ask on a terminal. Raises Refused unless the answer is yes.

        `plan`: the lines that say what will be done. They replace the question, and are shown with --yes, too.
        """
        if self.can_confirm:
            for line in plan:
                self.narrate(line, is_needed=self.will_ask)
        if self._assume_yes:
            return
        if not self.environment.interactive:
            if "yes" in self.lacks:
                advice = "Run it on a terminal."
            else:
                advice = "To agree in advance, add --yes to the command line."
            raise Refused(f'not done without confirmation. The question is: "{question}. Go on?"', advice=advice)
        beginning = "" if plan else f"{question}. "
        if len(f"{beginning}Go on? [y/N] yes") >= self.environment.width:
            beginning = f"{beginning.rstrip()}\n".lstrip()
        if self.ask(f"{beginning}Go on? [y/N] ", YES + self._ways_to_decline) not in YES:
            raise Declined("cancelled")

    def ask(self, question: str, answers: Collection[str]) -> str | None:
        """Ask on the terminal. Returns one of the `answers`; "" for any other, and None for Ctrl-D. Raises Cancelled.

        Input that was typed ahead counts only if it is one of the `answers`, and is otherwise kept for the prompt. A
        wrong answer also goes to the prompt if it has other characters than letters, because it may be SQL.
        """
        keyboard = self.environment.keyboard
        self.say("", end="")  # a pager has the terminal until the user leaves it
        asked = clock.monotonic()
        line = None
        try:
            if (answer := keyboard.take_answer(answers)) is not None:
                self.say(question + answer.removesuffix(END_OF_INPUT), end="")
                return None if answer == END_OF_INPUT else answer
            begun = keyboard.take_beginning(answers)
            self.say(question + begun, end="")
            line = keyboard.read_answer()
        finally:
            self._time_in_questions += clock.monotonic() - asked
            if line is None:  # only Enter moves the cursor below the question
                self.say("")
        if line is None:
            return None
        answer = (begun + line).strip().rstrip(";").lower()
        if answer in answers:
            return answer
        if line.strip() and not line.strip().isalpha():  # give it to the prompt, which reports it as not run
            keyboard.add(f"{line}\n".encode("utf-8", "surrogateescape"))
        return ""

    @contextmanager
    def checking(self) -> Iterator[None]:
        """Mark the queries within the block as checks, which decide whether to ask before a statement is sent."""
        self.is_checking = True
        try:
            yield
        finally:
            self.is_checking = False

    def clock(self) -> float:
        """The time in seconds, without time spent waiting for the user's answers."""
        return clock.monotonic() - self._time_in_questions

    # Databases that do not exist.

    def creates(self, database: str, allowed: bool) -> None:
        """On a terminal, ask before a database is created. Otherwise only report it. Raises Refused."""
        if not allowed:
            raise Refused(f"there is no database {database!r}", advice=self.other_databases(database))
        if self._assume_yes or not self.environment.interactive:
            self.notice(f"the database {database!r} is new")
            return
        question = f"This creates the database {database!r}, which does not exist"
        if self.usual_database:
            question += f". The usual database is {self.usual_database!r}"
        self.confirm(question)

    def creates_at_risk(self, database: str, risk: str) -> None:
        """Ask before a database is created that may crash a node. Raises Refused."""
        lacks_yes = "yes" in self.lacks or self.environment.is_yes_implied
        if not self.may_create and (self.environment.is_yes_implied or not self.can_confirm):
            how = "set DQSHELL_CREATE=true" if lacks_yes else "add --yes"
            advice = f"{self.other_databases(database)} To create {database!r} all the same, {how}.\n{risk}."
            raise Refused(f"there is no database {database!r}, and creating it could crash the nodes", advice=advice)
        self.danger(risk)
        self.creates(database, allowed=True)

    def no_such_database(self, database: str) -> str:
        """A message that a database does not exist, with the name that may have been meant."""
        return f"Nothing was ever created in the database {database!r}. {self.other_databases(database)}"

    def other_databases(self, missing: str) -> str:
        """The hint for an error that has already said that a database does not exist."""
        hint = which_databases(self._known_databases(), missing)
        return f"{hint} This cluster's usual database is {self.usual_database!r}." if self.usual_database else hint


def _cluster_in_words(session: Session, choices: UserChoices) -> str:
    address = (session.cluster.servers or session.addresses)[0]
    chosen = choices.settings
    # -s and .connect keep the other settings of a named cluster, but may lead to another one.
    has_other_servers = choices.options.get("servers") or choices.connected
    if chosen and chosen.name and not has_other_servers:
        return f"Cluster {chosen.name} at {address}"
    return f"Cluster at {address}"
