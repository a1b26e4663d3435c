"""Read the numbers of csv and tsv, and decide from a whole column how they are written, and which type they need.

A column has one `Style`. It gets a numeric type if no value would lose more than its notation:

    7, -12            INTEGER
    9.99, 120.50      REAL
    1, 1.5            NUMERIC
    1,50 and 1.234,5  REAL, with a decimal comma
    01234, 10115      TEXT, because 01234 is a code, which would lose a digit
    4711, 12e4        TEXT, because 12e4 may be a code, such as the hash of a commit
    1.9, 1.10         ambiguous: 1.10 may be a version, which is not 1.1
    1,234             ambiguous: the comma may separate the fraction or the thousands
"""

import re
from collections.abc import Sequence
from decimal import Decimal
from math import isfinite

from ....render.conversions import real_text
from ....render.value_text import MIN_ROUNDED_INTEGER

_EXACT_DIGITS = 15  # a float keeps any number of so many digits
_EXPONENT = r"(?:[eE][-+]?[0-9]+)?"
# A leading zero (01234), a plus sign (+4930123), blanks, a point at the end, or letters among digits (12E3).
_CODE = re.compile(r"-?0[0-9]|\+[0-9]+$|\s|.*[\s.]$|[0-9]+E[0-9]").match
_SIMPLE_SHAPE = re.compile(r"-?[01]+(?:[.,][01]+)?").fullmatch
_LIKE_A_HASH = re.compile(r"[0-9]+e[0-9]+").fullmatch
_VERSION = re.compile(r"[0-9]+(?:[.,](?:0|[1-9][0-9]*))?").fullmatch
_MAX_VERSIONS = 1000  # a column with more different values has no versions
_EXPORTED_INTEGER = re.compile(r"0|-?[1-9][0-9]{0,18}").fullmatch
_EXPORTED_REAL = re.compile(r"-?[0-9]+(?:\.[0-9]+)?(?:e[-+]?[0-9]+)?").fullmatch
_TO_SHAPE = str.maketrans("023456789Z", "1111111110")


class Style:
    """A way to write numbers, with a `mark` before the fraction, and any of the `groups` between the thousands."""

    def __init__(self, mark: str, groups: str) -> None:
        whole = rf"(?:[0-9]+|[1-9][0-9]{{0,2}}(?:[{groups}][0-9]{{3}})+)"
        fraction = r"\.[0-9]*" if mark == "." else ",[0-9]+"
        number = rf"\s*[-+]?(?:{whole}(?:{fraction})?|\.[0-9]+)" if mark == "." else rf"\s*[-+]?{whole}(?:{fraction})?"
        self._fits = re.compile(rf"{number}{_EXPONENT}\s*", re.ASCII).fullmatch
        self.mark = mark
        self._translation = str.maketrans({**dict.fromkeys(groups), mark: "."})

    def plain(self, text: str) -> str | None:
        """The number as SQLite reads it; None if the text is no number in this style."""
        return text.translate(self._translation) if self._fits(text) else None

    def quantity(self, text: str) -> str | None:
        """As `plain`, but also None for a code, or a number that has too many digits to be stored."""
        plain = self.plain(text)
        return None if plain is None or _CODE(text) or not _is_storable(plain) else plain


PLAIN = Style(".", "'")
POINT = Style(".", ",'")
COMMA = Style(",", ".' \xa0\u202f")


def is_integer(plain: str) -> bool:
    return not ("." in plain or "e" in plain or "E" in plain)


def fits_64_bits(integer: str) -> bool:
    # Forty characters are enough to see that it is too large, and Python refuses very long integers.
    return -(1 << 63) <= int(integer.strip()[:40]) < 1 << 63


def exported_as(text: str) -> int | float | None:
    """The number that `export` writes as this text; None if there is none, as for 007 and 2.50."""
    if _EXPORTED_INTEGER(text) and fits_64_bits(text):
        return int(text)
    if _EXPORTED_REAL(text) and real_text(float(text)) == text:
        return float(text)
    return None


def long_number(text: str) -> int | float | None:
    """The number for a text of an exported spreadsheet, which has only long integers and infinity as texts."""
    number = exported_as(text)
    return number if number is not None and abs(number) >= MIN_ROUNDED_INTEGER else None


def _is_storable(plain: str) -> bool:
    """Whether SQLite keeps all digits of this number."""
    if is_integer(plain):
        return fits_64_bits(plain)
    number = float(plain)
    if len(plain) <= _EXACT_DIGITS and number:
        return isfinite(number)
    return repr(number) == plain or (isfinite(number) and Decimal(repr(number)) == Decimal(plain))


class _Reading:
    """What the numbers of a column are if they have this `style`. Its texts are examples, or "" if there is none.

    misfit         a number that only the other style can read
    obstacle       a value that is no quantity in this style, and so makes a new column TEXT
    trailing_zero  a fraction whose last zero would be lost, as in 1.10
    rewritten      a number that is written in another way once it is stored, as 1.10 and 1,000 are
    whole          a fraction such as 2.0, which is written as 2 if the column has integers, too
    like_a_hash    a number such as 12e4, which is a code if the other values are integers
    """

    def __init__(self, style: Style) -> None:
        self.style = style
        self.misfit = self.obstacle = self.trailing_zero = self.rewritten = self.whole = self.like_a_hash = ""
        self.has_integers = self.has_fractions = False
        self.lengths: set[int] = set()  # of the fractions

    @property
    def lost_notation(self) -> str:
        return self.rewritten or (self.whole if self.has_integers else "")

    def see(self, text: str) -> None:
        plain = self.style.quantity(text)
        if plain is None:
            self.obstacle = self.obstacle or text
            if self.style.plain(text) is None and _is_number(text):
                self.misfit = self.misfit or text
            return
        if not self.rewritten and (text != plain or exported_as(text) is None):
            self.rewritten = text
        if is_integer(plain):
            self.has_integers = True
        elif _LIKE_A_HASH(text):
            self.like_a_hash = text
        else:
            self.has_fractions = True
            if (fraction := plain.partition(".")[2]).isdecimal():  # it has no exponent
                self.lengths.add(len(fraction))
                if len(fraction) > 1 and fraction.endswith("0"):
                    self.trailing_zero = text
                elif fraction == "0":
                    self.whole = text


def _is_number(text: str) -> bool:
    return POINT.plain(text) is not None or COMMA.plain(text) is not None


class ColumnNumbers:
    """Collects how the numbers of one column are written. Its texts are examples, or "" if there is none."""

    def __init__(self) -> None:
        self.readings = {style: _Reading(style) for style in (POINT, COMMA)}
        self.with_comma = self.with_point = ""
        self.has_numbers = self.has_empty_text = self.begins_with_number = self.has_both_marks = False
        self._distinct: set[str] = set()  # the values, as long as there are few
        self._known: set[str] = set()  # the shapes of short, simple numbers that were examined

    def see(self, texts: Sequence[str]) -> None:
        """Take in more values. Only one of each shape is examined: 12.5 stands for 47.1, but not for 07.1 or 47.0."""
        lines = "\n".join(["", *texts, ""])
        if len(self._distinct) <= _MAX_VERSIONS and ("." in lines or "," in lines):
            self._distinct.update(texts)
        ends_marked = lines.replace("Z", "z").replace("\n0", "\nZ").replace("\n-0", "\n-Z").replace("0\n", "Z\n")
        shapes = ends_marked.translate(_TO_SHAPE).split("\n")[1:-1]
        examples = texts
        if len(shapes) == len(texts):  # no text has a line end
            by_shape = dict(zip(shapes, texts, strict=True))
            examples = [text for shape, text in by_shape.items() if shape not in self._known]
            self._known.update(shape for shape in by_shape if len(shape) <= _EXACT_DIGITS and _SIMPLE_SHAPE(shape))
        if max(map(len, examples), default=0) > _EXACT_DIGITS and all(map(_is_number, filter(None, examples))):
            # Whether such a number can be stored depends on its very digits.
            examples = [*examples, *(text for text in texts if len(text) > _EXACT_DIGITS and _may_be_rounded(text))]
        for text in examples:
            self._examine(text)

    def _examine(self, text: str) -> None:
        if not text:
            self.has_empty_text = True
            return
        if _is_number(text):
            self.begins_with_number |= not self.is_text
            self.has_both_marks |= "," in text and "." in text
            self.has_numbers = True
            self.with_comma = self.with_comma or (text if "," in text else "")
            self.with_point = self.with_point or (text if "." in text else "")
        for reading in self.readings.values():
            reading.see(text)

    @property
    def is_text(self) -> bool:
        """Whether a new column must be TEXT, whatever follows."""
        return all(reading.obstacle for reading in self.readings.values())

    def possible_version(self) -> str:
        """A value that may be a later version than another, as 1.10 is beside 1.9 or 0.9; "" if there is none."""
        values = self._distinct - {""}
        if len(values) > _MAX_VERSIONS or not all(map(_VERSION, values)):  # 45.06 is no version
            return ""
        parts = {value: value.replace(",", ".").partition(".")[::2] for value in sorted(values)}
        lengths = {(major, len(minor)) for major, minor in parts.values()}
        has_early = any(length == 1 for _, length in lengths)
        for value, (major, minor) in parts.items():
            is_next = (major, len(minor) - 1) in lengths or (has_early and minor == "10" and len(major) <= 2)
            if len(minor) > 1 and minor.endswith("0") and is_next:
                return value
        return ""

    @property
    def has_decimal_commas(self) -> bool:
        return bool(self.with_comma and self.readings[POINT].misfit and not self.readings[COMMA].misfit)

    @property
    def has_decimal_points(self) -> bool:
        return bool(self.readings[COMMA].misfit and not self.readings[POINT].misfit)

    def styles(self, file: FileNumbers) -> list[Style]:
        """The styles in which all its numbers can be read. Two are ambiguous, and none means that it mixes them.

        Without any comma, a point begins a fraction, unless another column of the file has decimal commas. If no column
        shows the notation, 1.234 is ambiguous beside two of three signs of thousands: semicolons between the fields, a
        whole number, and a last zero as in 12.500. In a file without semicolons, 1.234 beside 1,5 is ambiguous, too.
        """
        point = self.readings[POINT]
        signs = file.has_semicolons, point.has_integers, bool(point.trailing_zero)
        may_group = sum(signs) >= 2 and not (file.has_decimal_points or self.readings[COMMA].misfit)
        is_doubtful = file.has_decimal_commas or may_group
        if not (self.with_comma or (is_doubtful and self.with_point) or (file.has_decimal_commas and point.misfit)):
            return [PLAIN]
        if point.misfit and point.has_fractions and not (file.has_semicolons or self.has_both_marks):
            return []
        return [style for style, reading in self.readings.items() if not reading.misfit]

    def reading(self, style: Style) -> _Reading:
        return self.readings[COMMA if style is COMMA else POINT]


class FileNumbers:
    """What the numeric columns of a file, and its separator, show about the notation of its numbers."""

    def __init__(self, columns: Sequence[ColumnNumbers], delimiter: str | None) -> None:
        self.has_decimal_commas = any(column.has_decimal_commas for column in columns)
        self.has_decimal_points = any(column.has_decimal_points for column in columns)
        # Semicolons hint at decimal commas, unless some column shows that the file has decimal points.
        self.has_semicolons = delimiter == ";" and not self.has_decimal_points


def _may_be_rounded(text: str) -> bool:
    """A quick test that rules out most long numbers, because programs write the digits that a float needs."""
    try:
        return repr(float(text)) != text if "." in text else not fits_64_bits(text)
    except ValueError:
        return True
