"""Choose the error class for the code in a server's FAILURE response, and so decide whether a retry is safe.

The codes are SQLite's, with some of dqlite's own. An extended code has the primary code in its low byte:

    2067   SQLITE_CONSTRAINT_UNIQUE (low byte 19)   IntegrityError   not applied
    10250  SQLITE_IOERR_NOT_LEADER                  NotLeader        not applied
    10506  SQLITE_IOERR_LEADERSHIP_LOST             LeadershipLost   the outcome is unknown
    any code that is not known here                 ServerFailed     the outcome is unknown

Some codes have two meanings, which only the server's text tells apart. The driver calls `from_failure`, and
`dqshell errors` shows `meanings_of` a code. See dqlite's src/gateway.c, src/leader.c and src/translate.c.
"""

from .classes import (
    AdministrationFailed,
    Busy,
    BusySnapshot,
    DatabaseClosed,
    DatabaseError,
    DataError,
    IntegrityError,
    LeadershipLost,
    LeadershipMoving,
    MembershipChanging,
    NotLeader,
    NotSupportedError,
    OperationalError,
    ProgrammingError,
    RowsExpected,
    RowsYielded,
    ServerFailed,
    StoppedByServer,
)

# SQLite's texts for codes that are not errors. If a server sends one of them with an error code, the code is really one
# of Raft's, which have other meanings (leader.c, leaderApplyFrames).
_TEXTS_OF_SUCCESS = {"not an error", "no more rows available", "another row available"}

# Other texts that `failure_class` looks for. _TELLING_TEXTS has an example of each kind of text that changes what a
# code means, and `meanings_of` tries them all.
_ROWS_YIELDED, _NO_STATEMENT, _ALREADY_OPEN = "rows yielded", "no statement", "already open"
_PAGE_SIZE = "changing page size"
_TELLING_TEXTS = ("no more rows available", "not an error", _ROWS_YIELDED, _NO_STATEMENT, _ALREADY_OPEN, _PAGE_SIZE)

CORRUPT_VTAB = 267
"""SQLITE_CORRUPT_VTAB, the only code for damaged data after which the connection and its transaction stay usable."""

# The whole (extended) code is looked up first, then its low byte. Any other code leaves the outcome unknown.
_WHOLE_CODES: dict[type[DatabaseError], tuple[int, ...]] = {
    ProgrammingError: (0, 1002),
    NotSupportedError: (1001, 1005),
    OperationalError: (CORRUPT_VTAB,),
    BusySnapshot: (517,),
    NotLeader: (8202, 10250),
    LeadershipLost: (8458, 10506),
    StoppedByServer: (9,),
    RowsYielded: (100,),
}
_PRIMARY_CODES: dict[type[DatabaseError], tuple[int, ...]] = {
    ProgrammingError: (1, 21),
    Busy: (5, 6),
    OperationalError: (8, 13),
    DatabaseClosed: (12,),
    DataError: (18, 20, 25),
    IntegrityError: (19,),
    NotSupportedError: (23,),
}
_BY_CODE = {code: kind for kind, codes in _WHOLE_CODES.items() for code in codes}
_BY_PRIMARY_CODE = {code: kind for kind, codes in _PRIMARY_CODES.items() for code in codes}


def failure_class(code: int, message: str, request: str) -> type[DatabaseError]:
    """The error class for a FAILURE response to `request` ("exec", "query", "prepare", "membership", ...).

    The request and the text matter only where a code has two meanings:

        code      request or text             meaning
        5         a change of the membership  another such change is under way
        1         a query, "not an error"     the statement returns no rows, but was sent as a query
        1         "rows yielded"              the statement returns rows, but was not sent as a query
        1 to 99   one of _TEXTS_OF_SUCCESS    the code is one of Raft's, whose 7 means that a handover is under way
        12        "no statement"              the id of the prepared statement is unknown
        5         "already open"              a second database was opened on one connection
        10        "changing page size"        dqlite 1.18.2 rejects PRAGMA page_size; nothing is wrong with its disk
    """
    if request == "membership":
        return MembershipChanging if code == 5 else _BY_CODE.get(code, AdministrationFailed)
    if code == 1 and message == "not an error" and request == "query":
        return RowsExpected
    if code == 1 and message.startswith(_ROWS_YIELDED):
        return RowsYielded
    if 0 < code < 100 and message in _TEXTS_OF_SUCCESS:
        return LeadershipMoving if code == 7 else ServerFailed
    if (code == 12 and _NO_STATEMENT in message) or (code == 5 and _ALREADY_OPEN in message):
        return ProgrammingError
    if code == 10 and message.startswith(_PAGE_SIZE):
        return NotSupportedError
    if code in _BY_CODE:
        return _BY_CODE[code]
    return _BY_PRIMARY_CODE.get(code & 0xFF, ServerFailed) if code < 1 << 16 else ServerFailed


def known_codes() -> list[int]:
    """All failure codes with a meaning of their own, in order: those in the tables, and Raft's 7 for a handover."""
    return sorted(_BY_CODE.keys() | _BY_PRIMARY_CODE.keys() | {7})


def meanings_of(code: int) -> dict[type[DatabaseError], str]:
    """The classes that a failure with this code can have, most likely first, and the condition for each."""
    cases = [("", "exec", "")]
    cases += [(f'with a text like "{text}"', "query", text) for text in _TELLING_TEXTS]
    cases.append(("in answer to a change of the membership", "membership", ""))
    found: dict[type[DatabaseError], str] = {}
    for condition, request, text in cases:
        found.setdefault(failure_class(code, text, request), condition)
    return found


def from_failure(code: int, message: str, *, request: str, node: str, statement: str | None = None) -> DatabaseError:
    """The exception for a FAILURE response of `node`; see `failure_class`."""
    kind = failure_class(code, message, request)
    return kind(kind.meaning or message, code=code, node=node, statement=statement)
