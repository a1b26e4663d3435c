"""Tell what the failure code of a server means.

Codes and their meaning are those of dqlite's src/gateway.c, src/leader.c and src/translate.c, and of SQLite.
"""

from __future__ import annotations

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

# Other texts that `failure_class` looks for.
_ROWS_YIELDED, _NO_STATEMENT, _ALREADY_OPEN = "rows yielded", "no statement", "already open"
_TELLING_TEXTS = ("no more rows available", "not an error", _ROWS_YIELDED, _NO_STATEMENT, _ALREADY_OPEN)

# The whole (extended) code is looked up first, then its low byte. Any other code leaves the outcome unknown.
_WHOLE_CODES: dict[type[DatabaseError], tuple[int, ...]] = {
    ProgrammingError: (0, 1002),
    NotSupportedError: (1001, 1005),
    OperationalError: (267,),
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

    The text matters only where a code has two meanings: codes of Raft, an unknown statement id, a second database on
    one connection, and the generic code 1.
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
    if code in _BY_CODE:
        return _BY_CODE[code]
    return _BY_PRIMARY_CODE.get(code & 0xFF, ServerFailed) if code < 1 << 16 else ServerFailed


def known_codes() -> list[int]:
    """All failure codes with a meaning of their own, in order."""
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
