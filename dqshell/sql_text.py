"""The regular expressions for quotes and comments in SQL, as SQLite reads them (src/tokenize.c).

They are parts to build patterns from: none captures, and none depends on a flag. A quote inside quotes is doubled.
"""

CLOSED_STRING = r"'[^']*(?:''[^']*)*'"
CLOSED_NAME = r'(?:"[^"]*(?:""[^"]*)*"|`[^`]*(?:``[^`]*)*`|\[[^\]]*\])'

# These may be open, and then reach to the end of the text.
STRING = rf"{CLOSED_STRING}?"
QUOTED_NAME = r'(?:"[^"]*(?:""[^"]*)*"?|`[^`]*(?:``[^`]*)*`?|\[[^\]]*\]?)'
BLOCK_COMMENT = r"/\*(?s:.*?)(?:\*/|\Z)"
COMMENT = rf"(?:--[^\n]*|{BLOCK_COMMENT})"
NO_CODE = rf"(?:{STRING}|{QUOTED_NAME}|{COMMENT})"
