"""What a message has to tell, whatever its words are."""

import re

from dqshell.driver.routing.advice.finding import Finding

_AS_IT_IS = r"(?<!\w)(?<!not )(?<!\bno )(?<!never )%s(?!\w)"


class Facts:
    """Equal to each text that has all of these: the outcome, names, numbers, an option that is advised.

    They may stand in any order, but each as it is: 2 is not in "12 rows", and "applied" is not in "not applied".

        assert (done.code, done.first) == (7, Facts("not done", node, "--force"))
    """

    def __init__(self, *facts: object) -> None:
        self.facts = [str(fact) for fact in facts]

    def __eq__(self, text: object) -> bool:
        if isinstance(text, Finding):
            text = str(text)
        return isinstance(text, str) and all(re.search(_AS_IT_IS % re.escape(fact), text) for fact in self.facts)

    __hash__ = None  # type: ignore[assignment]

    def __repr__(self) -> str:
        return f"Facts({', '.join(map(repr, self.facts))})"
