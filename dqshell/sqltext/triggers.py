"""Read the CREATE statement of a trigger.

No PRAGMA tells when a trigger fires or what it does. Whoever follows a write through triggers, such as side_effects.py,
needs both:

    CREATE TRIGGER noted AFTER UPDATE OF price ON item WHEN new.price > 0 BEGIN INSERT INTO log VALUES (new.id); END

This trigger has the event "UPDATE", the column "price", the condition `new.price > 0`, and the INSERT as its only step.
"""

from .quoting import folded_name
from .statement import Statement, statements
from .tokens import read_tokens

_EVENTS = frozenset(("INSERT", "UPDATE", "DELETE"))
VERBS_OF_STEPS = _EVENTS | {"REPLACE", "SELECT", "VALUES", "WITH"}


class Trigger:
    """The parts of a trigger that SQLite has accepted.

    event      "INSERT", "UPDATE" or "DELETE"
    columns    the folded names after UPDATE OF; none if any column fires it
    is_after   it runs after the change, and not before it or in its place
    condition  the expression after WHEN, or ""
    steps      the statements of its body
    """

    def __init__(self, sql: str) -> None:
        words = [word for word in read_tokens(sql) if word.depth == 0]
        keywords = [word.upper() for word in words]
        event_at = next(place for place, word in enumerate(keywords) if word in _EVENTS)
        self.event = keywords[event_at]
        listed = words[event_at + 2 : keywords.index("ON", event_at)] if keywords[event_at + 1] == "OF" else []
        self.columns = frozenset(folded_name(word) for word in listed if word != ",")
        # AFTER is no reserved word, so it may be the trigger's name, as in CREATE TRIGGER after INSERT ON t.
        is_named_after = keywords[event_at - 2] in ("TRIGGER", "EXISTS", ".")
        self.is_after = keywords[event_at - 1] == "AFTER" and not is_named_after
        # A table or column may be named BEGIN. So the body starts where BEGIN is followed by the first word of a step.
        body_at = event_at + 2
        while keywords[body_at - 1] != "BEGIN" or keywords[body_at] not in VERBS_OF_STEPS:
            body_at += 1
        self.condition = ""
        if "WHEN" in keywords[:body_at]:
            self.condition = sql[words[keywords.index("WHEN")].end : words[body_at - 1].begin]
        self.steps: list[Statement] = list(statements(sql[words[body_at].begin : words[-1].begin]))

    def is_fired_by(self, event: str, column: str = "") -> bool:
        """Whether this event may fire it. `column`: the folded name of the only one that an UPDATE sets, if known."""
        return event == self.event and (not column or not self.columns or column in self.columns)
