"""Programs that use the library, with more or less care: python -m tests.aftermath.programs NAME [OPTION SECONDS]"""

import gc
import os
import sys
from collections.abc import Iterable

from dqshell.driver import DatabaseConnection, Limits, Network, Session, connect, run_transaction
from dqshell.driver.transport import Tls, dialer

READ = "SELECT id, b, b FROM t"  # 16 MB
WRITE = "UPDATE t SET v = v + 1"  # 2,000 pages


def _connect() -> DatabaseConnection:
    return connect(os.environ["DQSHELL_SERVERS"], os.environ["DQSHELL_DATABASE"])


def _addresses() -> list[str]:
    return os.environ["DQSHELL_SERVERS"].split("/")[2].split(",")


def _session() -> Session:
    cert, key = os.environ.get("DQSHELL_CERT"), os.environ.get("DQSHELL_KEY")
    network = Network(dial_=dialer("tls", Tls(cert, key)) if cert else None)
    limits = Limits(statement=float(sys.argv[3])) if sys.argv[2:] else Limits()
    return Session(_addresses(), os.environ["DQSHELL_DATABASE"], limits=limits, network=network)


def _show(rows: Iterable[object]) -> None:
    for row in rows:
        print(row)


def _go_on() -> None:
    """Be busy with something else, which takes as long as the reader of the output does."""
    print("." * 1_000_000, flush=True)


def cursor_read() -> None:
    connection = _connect()
    _show(connection.execute(READ))
    connection.close()


def cursor_closed() -> None:
    connection = _connect()
    cursor = connection.execute(READ)
    _show(cursor.fetchmany(5))
    cursor.close()
    connection.rollback()
    _go_on()


def cursor_dropped() -> None:
    connection = connect(os.environ["DQSHELL_SERVERS"], os.environ["DQSHELL_DATABASE"], autocommit=True)
    _show(connection.execute(READ).fetchmany(5))
    gc.collect()
    _go_on()


def connection_closed() -> None:
    connection = _connect()
    cursor = connection.execute(READ)
    _show(cursor.fetchmany(5))
    connection.close()
    _go_on()


def connection_dropped() -> None:
    _show(_connect().execute(READ).fetchmany(5))
    gc.collect()
    _go_on()


def connection_idle() -> None:
    connection = _connect()
    _show(connection.execute("SELECT count(*) FROM t").fetchall())
    _go_on()
    connection.close()


def program_exits() -> None:
    cursor = _connect().execute(READ)
    _show(cursor.fetchmany(5))
    sys.exit()


def program_raises() -> None:
    connection = _connect()
    connection.execute(WRITE)
    cursor = connection.execute(READ)
    _show(cursor.fetchmany(5))
    raise RuntimeError("the program has a fault")


def large_commit() -> None:
    connection = _connect()
    with connection:
        connection.execute(WRITE)
        connection.execute(READ).fetchall()
    connection.close()


def large_executemany() -> None:
    def change(connection: DatabaseConnection) -> None:
        connection.executemany("REPLACE INTO t VALUES (?, 3, ?)", ((n, f"{n:x<3980}") for n in range(1, 1501)))

    connection = _connect()
    run_transaction(connection, change)
    connection.close()


def session_read() -> None:
    with _session() as session:
        for page in session.run(READ).pages:
            _show(page)


def session_left() -> None:
    with _session() as session:
        _show(next(iter(session.run(READ).pages)))
    _go_on()


def session_write() -> None:
    with _session() as session:
        session.run(READ).fetchall()
        session.run(WRITE)


def _with_sqlalchemy(*, is_whole: bool) -> None:
    import sqlalchemy  # takes long

    first, *others = _addresses()
    settings = [*(f"host={address}" for address in others), os.environ["DQSHELL_SERVERS"].partition("?")[2]]
    engine = sqlalchemy.create_engine(f"dqlite://{first}/{os.environ['DQSHELL_DATABASE']}?{'&'.join(settings)}")
    with engine.connect() as connection:
        result = connection.execute(sqlalchemy.text(READ))
        _show(result if is_whole else result.fetchmany(5))
    _go_on()  # the connection waits in the pool


def sqlalchemy_read() -> None:
    _with_sqlalchemy(is_whole=True)


def sqlalchemy_left() -> None:
    _with_sqlalchemy(is_whole=False)


if __name__ == "__main__":
    globals()[sys.argv[1]]()
