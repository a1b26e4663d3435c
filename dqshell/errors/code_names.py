"""Name the error codes of SQLite and dqlite. server_codes.py says what they mean for a statement.

The low byte of a code is SQLite's primary code, and the next byte numbers its details from 1. So 2067 (0x813) is the
eighth detail of code 19: SQLITE_CONSTRAINT_UNIQUE.
"""

_PRIMARY = (
    "OK ERROR INTERNAL PERM ABORT BUSY LOCKED NOMEM READONLY INTERRUPT IOERR CORRUPT NOTFOUND FULL CANTOPEN PROTOCOL "
    "EMPTY SCHEMA TOOBIG CONSTRAINT MISMATCH MISUSE NOLFS AUTH FORMAT RANGE NOTADB NOTICE WARNING"
).split()
_DETAILS = {
    "ERROR": "MISSING_COLLSEQ RETRY SNAPSHOT",
    "BUSY": "RECOVERY SNAPSHOT TIMEOUT",
    "IOERR": "READ SHORT_READ WRITE",
    "CONSTRAINT": "CHECK COMMITHOOK FOREIGNKEY FUNCTION NOTNULL PRIMARYKEY TRIGGER UNIQUE VTAB ROWID PINNED DATATYPE",
}
_OTHER_CODES = {
    0: "an empty statement",
    100: "SQLITE_ROW",
    101: "SQLITE_DONE",
    1001: "DQLITE_PROTO",
    1002: "DQLITE_NOTFOUND",
    1005: "DQLITE_PARSE",
    8202: "not leader, from servers before 1.0",
    8458: "leadership lost, from servers before 1.0",
    10250: "SQLITE_IOERR_NOT_LEADER",
    10506: "SQLITE_IOERR_LEADERSHIP_LOST",
}


def sqlite_name(code: int) -> str | None:
    """SQLite's name of an error code. If its detail is not known, as with dqlite's codes, that of the primary code."""
    if not 0 < code & 0xFF < len(_PRIMARY):
        return None
    primary = _PRIMARY[code & 0xFF]
    detail = _DETAILS.get(primary, "").split()[(code >> 8) - 1 : code >> 8]
    return "_".join(["SQLITE", primary, *detail])


def name_of(code: int) -> str:
    """The name of any code that a server may send; "" if it has none."""
    if code in _OTHER_CODES:
        return _OTHER_CODES[code]
    name = sqlite_name(code)
    if name is None or code >= 1 << 16:
        return ""
    has_unknown_detail = code > 0xFF and name == sqlite_name(code & 0xFF)
    return f"{name}, extended" if has_unknown_detail else name
