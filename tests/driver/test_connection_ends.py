"""What the end of a connection, or of its process, leaves behind."""

import socket
import struct
import subprocess
import sys
import tracemalloc

import pytest

from dqshell.driver import Connection
from dqshell.driver.transport.stream import Stream
from dqshell.wire import messages
from dqshell.wire.messages import Db, Empty, ExecSql, Leader, Open, QuerySql, Result, Server, Transfer
from tests.limits import LIMIT


class Watched(Stream):
    """Notes at each request whether the death of the process would reset the connection."""

    @property
    def would_reset(self):
        return self._socket.getsockopt(socket.SOL_SOCKET, socket.SO_LINGER, 8) == struct.pack("ii", 1, 0)

    def send(self, data, timeout):
        self.would_reset_when_sent = self.would_reset
        self.node.sendall(b"".join(map(messages.encode, self.answers)))
        return super().send(data, timeout)


@pytest.fixture
def stream():
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname()) as sock:
        stream = Watched(sock)
        with server.accept()[0] as stream.node:
            yield stream


def test_it_is_reset_only_while_a_change_may_be_undelivered(stream):
    connection = Connection(stream, "n.invalid:1", LIMIT)
    assert not stream.would_reset
    for ask, answer, may_change in [
        (connection.leader, Server(0, ""), False),
        (lambda: connection.ask(QuerySql(0, "SELECT 1")), Empty(), False),
        (lambda: connection.remove(2), Empty(), True),
        (lambda: connection.weight(2), Empty(), True),
        (lambda: connection.open("db"), Db(0), True),
        (lambda: connection.exec("DELETE FROM t"), Result(0, 0), True),
        (lambda: connection.ask(QuerySql(0, "DELETE FROM t RETURNING a")), Empty(), True),
    ]:
        stream.answers = [answer]
        ask()
        assert (stream.would_reset_when_sent, stream.would_reset) == (may_change, False)


@pytest.mark.parametrize("change", [Open("db"), ExecSql(0, "COMMIT"), Transfer(2)])
def test_an_earlier_answer_does_not_show_that_a_change_has_arrived(stream, change):
    connection = Connection(stream, "n.invalid:1", LIMIT)
    stream.answers = [Server(0, "")]
    connection.foresee((Leader(), 0), (change, 0))
    connection.leader()
    assert stream.would_reset


def test_a_closed_connection_keeps_no_buffer(stream):
    tracemalloc.start()
    try:
        connection = Connection(stream, "n.invalid:1")
        connection.close()
        ours = tracemalloc.take_snapshot().filter_traces([tracemalloc.Filter(True, "*/exchange.py")])
    finally:
        tracemalloc.stop()
    assert sum(trace.size for trace in ours.traces) < 100_000


@pytest.mark.slow
@pytest.mark.parametrize(("moment", "delay", "output"), [(600, 0.1, "heard\n"), (0.01, 600, "")])
def test_the_end_of_a_program_waits_a_moment_for_open_questions(moment, delay, output):
    program = f"""
import time
from dqshell.system import threads
threads._LAST_ANSWERS_SECONDS = {moment}
threads.start_question(lambda: time.sleep({delay}) or print("heard"), ())
"""
    assert subprocess.check_output([sys.executable, "-c", program], text=True, timeout=LIMIT) == output
