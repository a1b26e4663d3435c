"""Convert a REAL or a blob to text. All formats share these conversions."""

from binascii import b2a_base64
from typing import Final

_DECIMALS: Final = ["." + (f"{number:03}".rstrip("0") or "0") for number in range(1000)]  # of so many thousandths


def real_text(x: float) -> str:
    """A REAL as text, with as many digits as it takes to read the same number back: `0.1`, `3.0`, `1.0e+300`.

    This is also valid in JSON, where 1e999 is infinity. SQLite may need more digits: see literals.py.
    """
    # Prices and measurements have few decimals, which are found in a third of the time that `repr` takes. They are the
    # same, because a double keeps any 15 digits.
    if 0.0 < x < 1e12:
        thousandths = round(x * 1000.0)
        if float(thousandths) / 1000.0 == x:
            return str(thousandths // 1000) + _DECIMALS[thousandths % 1000]
    text = repr(x)
    if "n" in text:  # "nan", "inf" or "-inf"
        return "null" if text == "nan" else text.replace("inf", "1e999")
    if "e" in text and "." not in text:
        return text.replace("e", ".0e")
    return text


def blob_literal(blob: bytes) -> str:
    return f"X'{blob.hex()}'"


def blob_text(blob: bytes, form: str = "") -> str:
    r"""A blob as text in one of the forms of `.mode --blobs`: hex, base64 or text; "exact" is \x and hex digits.

    By default, its bytes are shown as text. If they are not UTF-8, contain a NUL, or begin like the exact form, the
    exact form is used. So two different blobs never get the same text.
    """
    if form == "text":
        return blob.decode("utf-8", "surrogateescape")
    if form == "hex":
        return blob.hex()
    if form == "base64":
        return b2a_base64(blob, newline=False).decode()
    if not form and 0 not in blob and not blob.startswith(b"\\x"):
        try:
            return blob.decode()
        except UnicodeDecodeError:
            pass
    return "\\x" + blob.hex()  # as in PostgreSQL
