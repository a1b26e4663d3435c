"""The regular expressions for quotes and comments in SQL, as SQLite reads them (src/tokenize.c).

They are parts to build patterns from: none captures, and none depends on a flag.

A run reaches from one quote to the next, so the string 'it''s' consists of two runs. NO_CODE matches every string,
quoted name and comment. A pattern such as `{NO_CODE}|(word)` therefore captures the word only where it is code.
"""

BLOCK_COMMENT = r"/\*(?s:.*?)(?:\*/|\Z)"
COMMENT = rf"--[^\n]*|{BLOCK_COMMENT}"

STRING_RUN = "'[^']*'"
_NAME_RUNS = ('"[^"]*"', "`[^`]*`", r"\[[^\]]*\]")
QUOTED_RUN = "|".join((STRING_RUN, *_NAME_RUNS))

# The same if the closing quote may be missing: then the run reaches to the end of the text.
OPEN_RUN = "|".join(f"{run}?" for run in (STRING_RUN, *_NAME_RUNS))
NO_CODE = f"{OPEN_RUN}|{COMMENT}"

# Whole tokens, with their doubled quotes. Only the first is certain to be closed.
CLOSED_STRING = f"(?:{STRING_RUN})+"
STRING = f"(?:{STRING_RUN}?)+"
QUOTED_NAME = "(?:{}?)+|(?:{}?)+|{}?".format(*_NAME_RUNS)
