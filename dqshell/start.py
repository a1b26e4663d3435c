"""Start the program: this is the entry point of the `dqshell` command.

Importing the rest takes a moment, in which Ctrl-C would print a traceback. So this module first makes Ctrl-C end the
program silently, until cli/main.py installs the real handlers. It also answers --version without those imports.
"""

import codecs
import gc
import os
import signal
import sys
from contextlib import suppress
lazy import locale

lazy from .cli.main import main as run_program
lazy from .cli.versions import version_line


def main() -> None:
    """Run the program."""
    # Collect garbage less often. One page of input or results has more objects than the default threshold of 700.
    gc.set_threshold(50_000)
    if signal.getsignal(signal.SIGINT) is signal.default_int_handler:  # shells let background jobs ignore SIGINT
        signal.signal(signal.SIGINT, lambda *_: os._exit(130))
    if sys.argv[1:] == ["--version"]:  # this needs no command and no driver
        with suppress(OSError):  # if the output fails, the program below reports that
            os.write(1, version_line().encode())
            return
    if sys.flags.utf8_mode:
        _follow_locale()
    run_program()


def _follow_locale() -> None:
    """If the locale has another encoding than UTF-8, such as Latin-1, start Python again without its UTF-8 mode.

    In that mode, which is the default, Python ignores the locale when it decodes arguments and file
    names. An é would reach the database as a byte that is not UTF-8. The mode cannot be changed while Python runs.
    """
    with suppress(LookupError):  # Python does not know the encoding, and could not start with it
        if codecs.lookup(locale.nl_langinfo(locale.CODESET)).name not in ("utf-8", "ascii"):
            os.execv(sys.executable, [sys.executable, "-X", "utf8=0", *sys.orig_argv[1:]])
