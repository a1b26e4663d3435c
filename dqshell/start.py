"""Start the program. Ctrl-C ends it silently until signals are handled."""

from __future__ import annotations

import _signal as signal  # the module around it only adds enums, which take 3 % of a short run
import gc
import os


def main() -> None:
    """Run the program."""
    gc.disable()  # until everything is imported (see cli/main.py)
    if signal.getsignal(signal.SIGINT) is signal.default_int_handler:  # shells let background jobs ignore SIGINT
        signal.signal(signal.SIGINT, lambda *_: os._exit(130))
    from .cli.main import main

    main()
