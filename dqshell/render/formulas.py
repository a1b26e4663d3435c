"""Keep a spreadsheet from running a text of a csv or tsv file as a formula, by an apostrophe before the text.

    =1+1      '=1+1
    '=1+1     ''=1+1     or a reader could not tell it from the line above
    -1.5      -1.5       numbers and telephone numbers need no mark
    'Ada'     'Ada'

tools/import_export/formula_marks.py takes the mark off again.
"""

import re

# A spreadsheet may drop blanks and double quotes before the sign, and also knows the wide forms of the signs.
_BEGINS_FORMULA = re.compile(r"""'*["\s]*[=+\-@\uff1d\uff0b\uff0d\uff20]""")
_NUMBER = r"[+-][0-9., ]+(?:[eE][+-]?[0-9]+|%)?"
_TELEPHONE_NUMBER = r"\+[0-9 ()./-]*[0-9](?: ?(?:x|ext\.?) ?[0-9]+)?"
_HARMLESS = re.compile(rf"'* *(?:{_NUMBER}|{_TELEPHONE_NUMBER}|-+|\+)")


def marked(text: str) -> str:
    """The text with an apostrophe before it, if it would be a formula after any apostrophes that it begins with."""
    if _BEGINS_FORMULA.match(text) and not _HARMLESS.fullmatch(text):
        return f"'{text}"
    return text
