"""Quote names and texts for SQL, and compare names as SQLite does."""


def quoted(name: str) -> str:
    """Quote any name for SQL."""
    return '"' + name.replace('"', '""') + '"'


def unquoted(token: str) -> str:
    """Remove the quotes of a name."""
    quote = token[:1]
    if quote == "[":
        return token[1:-1]
    if quote in ("'", '"', "`"):
        return token[1:-1].replace(quote * 2, quote)
    return token


def fold(name: str) -> str:
    """Fold a name as SQLite does: only ASCII letters are case-insensitive."""
    return name.encode("utf-8", "surrogatepass").lower().decode("utf-8", "surrogatepass")


def folded_name(token: str) -> str:
    """The name that a token stands for, in a form that can be compared."""
    return fold(unquoted(token))


def texts_as_hex(value: str) -> str:
    """SQL that gives a text as hex digits, and any other value as it is. The protocol would end a text at a NUL."""
    return f"CASE typeof({value}) WHEN 'text' THEN hex({value}) ELSE {value} END"


def text_literal(text: str) -> str:
    """Quote a text for SQL."""
    return "'" + text.replace("'", "''") + "'"
