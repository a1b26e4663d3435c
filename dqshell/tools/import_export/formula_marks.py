"""Take off the apostrophe that an export has put before a text, so that no spreadsheet runs it as a formula.

Only regular csv and tsv files have these marks. Pipes are for programs, and have none.
"""

from ...render.formulas import marked


def unmarked(text: str) -> str:
    """The text from which `marked` makes this one. Any other text stays as it is."""
    if text.startswith("'") and marked(text[1:]) == text:
        return text[1:]
    return text
