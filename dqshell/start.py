"""Start the program: this is the entry point of the `dqshell` command.

Importing the rest takes a moment, in which Ctrl-C would print a traceback. So this module first makes Ctrl-C end the
program silently, until cli/main.py installs the real handlers. It also answers --version without those imports.
"""

from __future__ import annotations

import gc
import os
import signal
import sys
from contextlib import suppress


def main() -> None:
    """Run the program."""
    # Collect garbage less often. One page of input or results has more objects than the default threshold of 700.
    gc.set_threshold(50_000)
    if signal.getsignal(signal.SIGINT) is signal.default_int_handler:  # shells let background jobs ignore SIGINT
        signal.signal(signal.SIGINT, lambda *_: os._exit(130))
    if sys.argv[1:] == ["--version"]:  # this needs no command and no driver
        from .cli.versions import version_line

        with suppress(OSError):  # if the output fails, the program below reports that
            os.write(1, version_line().encode())
            return
    from .cli.main import main

    main()
