"""Put requests and answers into words for a trace, with or without their values.

traced_stream.py writes these texts for each frame (message of the protocol) that passes. Unless values are asked for,
the user's data is masked: `DELETE FROM books WHERE id = 7` is shown as `DELETE FROM books WHERE id = <number>`, and
parameters and rows are only counted.
"""

from __future__ import annotations

import re

from ...errors.classes import LocalProtocolError, RemoteProtocolError
from ...errors.code_names import name_of
from ...sqltext.masking import TEXT, masked_failure, masked_sql
from ...wire import framing, messages
from ...wire.framing import Frame
from ...wire.rows import DONE, RowDecoder
from ...wording import counted

# The fields that say nothing: their values are always the same.
_CONSTANT = ("unused", "format", "flags", "vfs", "db")


def name_of_request(frame: Frame) -> str:
    name = _name(messages.REQUESTS.get(frame.type), frame)
    return f"{name} (schema {frame.schema})" if frame.schema else name


def name_of_answer(frame: Frame) -> str:
    return _name(messages.RESPONSES.get(frame.type), frame)


def _name(kind: type | None, frame: Frame) -> str:
    """The name that a message has in dqlite's protocol.h: EXEC_SQL for ExecSql."""
    if kind is None:
        return f"UNKNOWN (type {frame.type})"
    return re.sub(r"\B(?=[A-Z])", "_", kind.__name__).upper()


def describe_request(frame: Frame, with_values: bool) -> str:
    """What a request asks for. Only SQL and parameters can have values."""
    try:
        fields = dict(vars(messages.decode_request(frame)))
    except RemoteProtocolError:
        return "it cannot be decoded"
    sql, params = fields.pop("sql", ""), fields.pop("params", ())
    parts = [_fields(fields), sql if with_values else masked_sql(sql)]
    if params and with_values:
        parts.append(f"with {list(params)!r}")
    elif params:
        parts.append(f"with {counted(len(params), 'parameter')}")
    return " ".join(filter(None, parts))


def describe_answer(frame: Frame, with_values: bool) -> str:
    """What an answer says. The files of a dump are never shown."""
    if frame.type == framing.FILES:
        return ""
    try:
        if frame.type == framing.ROWS:
            return _rows(frame.body, with_values)
        return _response(messages.decode_response(frame), with_values)
    except (LocalProtocolError, RemoteProtocolError):
        return "it cannot be decoded"


def _response(response: messages.Response, with_values: bool) -> str:
    match response:
        case messages.Failure():
            return _failure(response, with_values)
        case messages.Result() if with_values:
            return f"changed={response.rows_affected} last_insert_id={response.last_insert_id}"
        case messages.Result():  # the id of a row is one of its values
            return f"changed={response.rows_affected}"
        case messages.Servers():
            return ", ".join(f"{one.address} {messages.role_name(one.role)}" for one in response.servers)
        case messages.Server():
            return f"the leader is {response.address or 'unknown'}"
        case messages.Stmt():
            return f"stmt={response.id}"
    return _fields(vars(response))


def _failure(failure: messages.Failure, with_values: bool) -> str:
    if with_values:
        text = failure.message
    elif failure.tail:  # it is garbled, so its code does not tell what kind of text it has
        text = TEXT
    else:
        text = masked_failure(failure.code, failure.message)
    return f"code={failure.code} ({name_of(failure.code) or 'unknown'}) {text}"


def _rows(body: bytes, with_values: bool) -> str:
    """The number of rows in an answer. The names of the columns are shown only `with_values`, like the rows.

    Even a name can be a value, as in SELECT 'secret'.
    """
    decoder = RowDecoder()
    rows, _ = decoder.decode(body)
    text = counted(len(rows), "row")
    if with_values:
        text += f" of {decoder.columns!r}: {rows!r}"
    return text if body.endswith(DONE) else f"{text}, more follow"


def _fields(fields: dict[str, object]) -> str:
    """The fields of a message as NAME=VALUE. Ids of nodes are hexadecimal, and roles have names, as everywhere else."""
    shown = {name: value for name, value in fields.items() if name not in _CONSTANT}
    if isinstance(id := shown.get("id"), int):
        shown["id"] = f"{id:x}"
    if isinstance(role := shown.get("role"), int):
        shown["role"] = messages.role_name(role)
    return " ".join(f"{name}={value}" for name, value in shown.items())
