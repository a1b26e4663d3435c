"""Recognize the few shell commands for which the effect of a second run is known. Nothing is assumed of others.

A script can run shell commands, as in `.read '|zcat dump.sql.gz'` or `.output '|gzip >> out.gz'`. If the script is
resumed with `--resume-from`, such a command may run a second time. These functions tell from its words what that does:

    files_printed("zcat dump.sql.gz")     ["dump.sql.gz"]: it prints the same again, unless that file has changed
    replaces_file("sort > out.txt")       True: the second run overwrites what the first one wrote
    can_be_continued("gzip >> out.gz")    True: the second run appends the rest
    files_changed("cp a.sql b.sql")       ["b.sql"]
"""

import os
import re
import shlex
from glob import glob

# Programs that print what they make of their arguments, files or input, and change nothing.
_FILTERS = frozenset(
    "base64 bzcat cat cut echo grep head iconv lz4cat printf sed seq tail tr xzcat zcat zstdcat".split()
)
# These do so only with the option -c, or without a file.
_PACKERS = frozenset("bunzip2 bzip2 gunzip gzip lz4 pigz unxz unzstd xz zstd".split())
_TO_STDOUT = re.compile(r"-[a-z0-9]*c[a-z0-9]*|--stdout|--to-stdout")
_IN_PLACE = re.compile(r"-[a-zA-Z]*i.*|--in-place.*")
_CHANGE_FILES = frozenset(("cp", "mv", "rm", "tee"))
_OPERATORS = "();<>|&"


def files_printed(line: str) -> list[str] | None:
    """The words that may name the command's input files; None if its output may depend on anything else.

    The command must be a pipeline of programs that only print, without variables or substitutions. All its words but
    the first are returned, with wildcards expanded, because any of them may name a file.
    """
    if "`" in line or "$" in re.sub(r"'[^']*'", "", line):
        return None
    words = _words(line)
    inputs = [place + 1 for place, word in enumerate(words) if word == "<"]
    stages = _stages([word for place, word in enumerate(words) if word != "<" and place not in inputs])
    if stages is None or not all(map(_only_prints, stages)):
        return None
    names = [os.path.expanduser(word) for word in words[1:]]
    return [path for name in names for path in sorted(glob(name)) or [name]]


def replaces_file(line: str) -> bool:
    """Whether the command is a pipeline that ends in `> FILE`, so that a second run leaves no trace of the first."""
    words = _words(line)
    return words[-2:-1] == [">"] and _stages(words[:-2]) is not None


def can_be_continued(line: str) -> bool:
    """Whether two runs, each with a part of the input, add to a file what one run would.

    That is known of three commands: a plain `cat`, `cat >> FILE`, and a compression program that appends to a file and
    has only options as its arguments, such as `gzip -9 >> FILE`.
    """
    words = _words(line)
    if words[-2:-1] == [">>"]:
        words = words[:-2]
    elif words != ["cat"]:
        return False
    if _stages(words) != [words] or not all(word.startswith("-") for word in words[1:]):
        return False
    return words == ["cat"] or words[0] in _PACKERS


def files_changed(line: str) -> list[str]:
    """The files that the command evidently writes or removes. It may change others, too.

    These are the word after each `>` or `>>`, and the arguments of the programs in _CHANGE_FILES.
    """
    words = _words(line)
    changed = []
    program = before = ""
    for word in words:
        if before in (">", ">>") or (program in _CHANGE_FILES and not _is_operator(word)):
            changed.append(word)
        elif _is_operator(word):
            program = ""
        else:
            program = program or word
        if program == "cp" and len(changed) > 1 and changed[-2] == before:  # cp writes only its last argument
            del changed[-2]
        before = word
    return changed


def _words(line: str) -> list[str]:
    lexer = shlex.shlex(line, posix=True, punctuation_chars=_OPERATORS)
    lexer.whitespace_split = True
    try:
        return list(lexer)
    except ValueError:  # a quote is not closed
        return []


def _is_operator(word: str) -> bool:
    return bool(word) and not word.strip(_OPERATORS)


def _stages(words: list[str]) -> list[list[str]] | None:
    """The commands of a plain pipeline; None if the words have any other operator."""
    stages: list[list[str]] = [[]]
    for word in words:
        if word == "|":
            stages.append([])
        elif _is_operator(word):
            return None
        else:
            stages[-1].append(word)
    return stages if all(stages) else None


def _only_prints(stage: list[str]) -> bool:
    program, arguments = os.path.basename(stage[0]), stage[1:]
    if program in _PACKERS:
        return any(map(_TO_STDOUT.fullmatch, arguments)) or all(word.startswith("-") for word in arguments)
    if program == "sed" and any(map(_IN_PLACE.fullmatch, arguments)):
        return False
    return program in _FILTERS
