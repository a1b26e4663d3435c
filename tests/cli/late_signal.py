"""Run dqshell, cut its connection behind one request, and send it SIGTERM while it deals with the error.

    python -m tests.cli.late_signal WORD MOMENT ARGUMENT...

The request is the first that contains WORD. The signal comes right before the program looks for one for the MOMENTth
time after the first error. If it ends before that, the last line on stderr is "no signal".
"""

import os
import signal
import socket
import sys
from itertools import count

from dqshell.cli.main import SignalHandling
from dqshell.driver.transport.stream import Stream
from dqshell.errors import Error
from dqshell.start import main

word, moment = sys.argv.pop(1).encode(), int(sys.argv.pop(1))
errors, looks = [], count(1)
send = Stream.send


def send_and_cut(stream, data, timeout):
    sent = send(stream, data, timeout)
    if word in bytes(data):
        Stream.send = send
        with socket.socketpair()[0] as ended:
            os.dup2(ended.fileno(), stream._socket.fileno())
        stream._quickack = False
        sys.setprofile(watch)
    return sent


def watch(frame, event, _):
    if event != "call":
        return
    if frame.f_code is Error.__init__.__code__:
        errors.append(frame.f_locals["self"])
    elif frame.f_code is SignalHandling.give_back.__code__:
        sys.setprofile(None)
        os.write(2, b"no signal\n")
    elif errors and frame.f_code.co_name in ("look", "wait", "forget", "write") and next(looks) == moment:
        sys.setprofile(None)
        os.kill(os.getpid(), signal.SIGTERM)


Stream.send = send_and_cut
main()
