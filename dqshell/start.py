"""Start the program. Ctrl-C ends it silently until signals are handled."""

from __future__ import annotations

import gc
import os
import signal


def main() -> None:
    """Run the program."""
    gc.set_threshold(50_000)  # input and results arrive in pages, which have more objects than the default of 700
    if signal.getsignal(signal.SIGINT) is signal.default_int_handler:  # shells let background jobs ignore SIGINT
        signal.signal(signal.SIGINT, lambda *_: os._exit(130))
    from .cli.main import main

    main()
