"""Run one dqlite node in this process, until SIGTERM or SIGINT.

    python node.py ID ADDRESS DIRECTORY LATENCY_MS FAILURE_DOMAIN [CERT KEY]

With CERT and KEY, the node uses TLS in both directions (see gate.py).

This script imports only the standard library (and gate.py, which does the same). So any Python, with any dynamic
loader, can run it on another build of libdqlite. DQSHELL_LIBDQLITE names a library to load instead of LIBRARIES.

It prints "ready" when the node accepts connections, and "stopped" after a clean stop. After an error, it prints "error:
..." and exits with one of the codes below.
"""

import ctypes
import os
import signal
import socket
import sys
from collections.abc import Sequence
from contextlib import suppress
from itertools import pairwise

lazy from dqshell.sandbox.gate import Gate

# The names of libdqlite, the newest first: 1.18.8 has renamed it. ./dev and the tests read this list, too.
LIBRARIES = "libdqlite.so.1", "libdqlite.so.0"
LIBRARY_VARIABLE = "DQSHELL_LIBDQLITE"
SQLITE = "libsqlite3.so.0"
PACKAGE = "libdqlite-dev"  # it depends on the library's own package, whose name changes with the releases

OLDEST_RELEASE = "1.9.0"  # the first with all functions that `load` declares
WITHOUT_VERSION = "before 1.8.0"  # these releases have no function that reports it

# The following releases crash on a snapshot of several databases (see driver/quirks/releases.py), or cannot be started
# again. On them, a node takes a snapshot every 32,768 changes instead of every 1,024. The longer log takes up to 300 MB
# of memory. 11702 stands for 1.17.2. The release 1.18.1 reports itself as 11800.
FATAL_SNAPSHOTS = 11700, 11701, 11702, 11800, 11801
ENTRIES_PER_RARE_SNAPSHOT = 1 << 15

# Exit codes of the failures for which starting.py has advice; 1 is any other failure.
EXIT_NO_LIBRARY = 3
EXIT_PORT_TAKEN = 4
EXIT_OLD_LIBRARY = 6


class NodeError(Exception):
    """The node cannot run. `code` is this process's exit code."""

    def __init__(self, code: int, message: str) -> None:
        super().__init__(message)
        self.code = code


def _chosen_directories() -> list[str]:
    """Where the loader was told to look first: by its option --library-path, or else by LD_LIBRARY_PATH."""
    path = os.environ.get("LD_LIBRARY_PATH", "")
    with suppress(OSError), open("/proc/self/cmdline", "rb") as command:  # sys.argv lacks the loader's words
        for option, value in pairwise(command.read().split(b"\0")):
            if option == b"--library-path":
                path = os.fsdecode(value)
    return list(filter(None, path.split(":")))


def _names_to_try() -> Sequence[str]:
    """The names under which libdqlite may be loaded, the preferred one first.

    If a chosen directory has the library, only that name counts. Under the other one, the loader would find the
    machine's release.
    """
    if named := os.environ.get(LIBRARY_VARIABLE):
        return [named]
    for directory in _chosen_directories():
        for name in LIBRARIES:
            if os.path.exists(os.path.join(directory, name)):
                return [name]
    return LIBRARIES


def _open_library() -> ctypes.CDLL:
    reasons = []
    for name in _names_to_try():
        try:
            return ctypes.CDLL(name)
        except OSError as error:
            reasons.append(str(error))
    raise NodeError(EXIT_NO_LIBRARY, f"libdqlite cannot be loaded: {'; '.join(reasons)}")


def _load_system_sqlite() -> None:
    """Keep libdqlite from getting an SQLite that came with Python.

    Conda's Python makes the loader search its own libraries first, even before LD_LIBRARY_PATH. But libdqlite depends
    on internals of the SQLite that it was built for. The loader does not search for a library that is loaded already.
    """
    bundled = os.path.join(sys.base_prefix, "lib")
    # There is nothing to do if Python brings no SQLite, or brings its own libdqlite, too.
    brings_libdqlite = any(os.path.exists(f"{bundled}/{name}") for name in _names_to_try())
    if brings_libdqlite or not os.path.exists(f"{bundled}/{SQLITE}"):
        return
    directories = [*_chosen_directories(), "/usr/local/lib"]
    # Distributions differ in where they keep their libraries, but the C library is among them.
    with open("/proc/self/maps", "rb") as mappings:
        for line in mappings:
            directory, name = os.path.split(os.fsdecode(line.split(maxsplit=5)[-1]))
            if name.startswith(("libc.so", "libc-")):
                directories.append(directory)
    for directory in directories:
        with suppress(OSError):
            ctypes.CDLL(os.path.join(directory, SQLITE))
            return


def load() -> ctypes.CDLL:
    """Load libdqlite for a node, and declare its functions. Otherwise, ctypes would truncate the 64-bit handle.

    Raises NodeError if the library is missing, or lacks one of them.
    """
    _load_system_sqlite()
    library = _open_library()
    node, text = ctypes.c_void_p, ctypes.c_char_p
    arguments: dict[str, list[type]] = {
        "dqlite_version_number": [],
        "dqlite_node_create": [ctypes.c_ulonglong, text, text, ctypes.POINTER(node)],
        "dqlite_node_set_bind_address": [node, text],
        "dqlite_node_set_connect_func": [node, ctypes.c_void_p, ctypes.c_void_p],
        "dqlite_node_set_network_latency_ms": [node, ctypes.c_uint],
        "dqlite_node_set_failure_domain": [node, ctypes.c_ulonglong],
        "dqlite_node_set_snapshot_params": [node, ctypes.c_uint, ctypes.c_uint],
        "dqlite_node_start": [node],
        "dqlite_node_stop": [node],
        "dqlite_node_destroy": [node],
        "dqlite_node_errmsg": [node],
    }
    for name, types in arguments.items():
        if not hasattr(library, name):
            raise NodeError(EXIT_OLD_LIBRARY, f"libdqlite has no {name}: a node needs {OLDEST_RELEASE} or later")
        getattr(library, name).argtypes = types
    library.dqlite_node_destroy.restype = None
    library.dqlite_node_errmsg.restype = text
    return library


def library_version() -> str:
    """The version that libdqlite reports, such as "1.18.1" (Debian 12's 1.11.1 reports 1.10.0), or WITHOUT_VERSION.

    Raises NodeError if there is no libdqlite.
    """
    library = _open_library()
    if not hasattr(library, "dqlite_version_number"):
        return WITHOUT_VERSION
    number = library.dqlite_version_number()
    return f"{number // 10000}.{number // 100 % 100}.{number % 100}"


def installed_version() -> str:
    """The version that libdqlite on this machine reports; "" if there is none, or if it reports none."""
    try:
        version = library_version()
    except NodeError:
        return ""
    return "" if version == WITHOUT_VERSION else version


def take_port(address: str) -> socket.socket:
    """Reserve the address among sandboxes while the returned socket is open. Raises NodeError if it is taken.

    This is checked here, because libdqlite would fail with the code 1 and no message. And if another program starts to
    listen between libdqlite's bind and its listen, libdqlite waits forever.
    """
    host, port = address.rsplit(":", 1)
    # An abstract socket is as unique as the port, is freed when the process ends, and disturbs nothing else.
    reservation = socket.socket(socket.AF_UNIX)
    try:
        reservation.bind(f"\0dqshell-sandbox-{port}")
        with socket.socket() as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            probe.bind((host, int(port)))
    except OSError as error:
        raise NodeError(EXIT_PORT_TAKEN, f"{address} cannot be used: {error.strerror}") from error
    return reservation


def enter(directory: str) -> None:
    """Change to the node's data directory, so that no other directory stays in use."""
    try:
        os.chdir(directory)
    except OSError as error:
        raise NodeError(1, f"{directory} cannot be used: {error.strerror}") from error
    if not os.access(".", os.W_OK | os.X_OK):
        raise NodeError(1, f"{directory} is not writable")


def undo_truncation() -> None:
    """Repair the log if libraft was killed while it truncated it. Otherwise, the node would not start.

    To truncate a segment, libraft writes a shorter copy beside it, and then deletes the whole segment. It appends
    nothing until that is done (uv_truncate.c). So if both files exist, the whole segment still has the old log, and the
    shorter one can be deleted. The log is truncated again when the node has a leader.
    """
    # The name of a closed segment is FIRST-LAST, with 16 digits each.
    segments = sorted(name for name in os.listdir() if len(name) == 33 and name.replace("-", "").isdigit())
    for shorter, whole in pairwise(segments):
        if shorter[:16] == whole[:16]:
            os.unlink(shorter)


def add_tls_gate(library: ctypes.CDLL, node: ctypes.c_void_p, address: str, pair: Sequence[str]) -> object:
    """Put TLS in front of a node before it starts. The returned object must exist as long as the node.

    The gate listens at `address`, and passes connections on to the node, which listens at an abstract socket. The
    node's own connections go out through the gate, too. `pair` has the paths of the certificate and the key.
    """
    # Make the package dqshell importable. Its folder comes last, so that it hides no module of the standard library.
    sys.path.append(os.path.dirname(os.path.dirname(os.path.dirname(__file__))))
    host, port = address.rsplit(":", 1)
    inside = f"dqshell-node-{port}"
    gate = Gate(inside, *pair)

    def connect(_: object, other: bytes, descriptor: ctypes._Pointer[ctypes.c_int]) -> int:
        try:
            descriptor[0] = gate.connect(other.decode())
        except OSError:
            return 1
        return 0

    callback_type = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_void_p, ctypes.c_char_p, ctypes.POINTER(ctypes.c_int))
    callback = callback_type(connect)
    library.dqlite_node_set_connect_func(node, callback, None)
    library.dqlite_node_set_bind_address(node, f"@{inside}".encode())
    gate.open(host, int(port))
    return callback


def run(
    node_id: int, address: str, directory: str, latency_ms: int, failure_domain: int, pair: Sequence[str] = ()
) -> None:
    """Run the node until SIGTERM or SIGINT.

    `latency_ms`: the expected network latency; 0 keeps libdqlite's default. `pair`: paths of certificate and key, for
    TLS. Raises NodeError if the node does not start or stop.
    """
    # Before the node starts its threads, so that they inherit the mask and leave the signals to this thread.
    signals = {signal.SIGTERM, signal.SIGINT}
    signal.pthread_sigmask(signal.SIG_SETMASK, signals)

    library = load()
    enter(directory)
    node = ctypes.c_void_p()

    def check(step: str, code: int) -> None:
        if code != 0:
            # If even `create` has failed, there may be no node to ask for the reason.
            detail = library.dqlite_node_errmsg(node) if node.value else b""
            reason = detail.decode(errors="replace") if detail else "no reason given"
            raise NodeError(1, f"libdqlite: {step} failed with code {code} ({reason})")

    bind_address, home = address.encode(), os.fsencode(directory)
    with take_port(address):
        undo_truncation()
        check("create", library.dqlite_node_create(node_id, bind_address, home, ctypes.byref(node)))
        if pair:
            _callback = add_tls_gate(library, node, address, pair)  # libdqlite calls it, so it must not be freed
        else:
            check("set_bind_address", library.dqlite_node_set_bind_address(node, bind_address))
        if latency_ms:
            check("set_latency", library.dqlite_node_set_network_latency_ms(node, latency_ms))
        check("set_failure_domain", library.dqlite_node_set_failure_domain(node, failure_domain))
        if hasattr(library, "dqlite_node_set_busy_timeout"):  # 1.18.2 leaves it uninitialised; later ones have 0
            check("set_busy_timeout", library.dqlite_node_set_busy_timeout(node, 0))
        if library.dqlite_version_number() in FATAL_SNAPSHOTS:
            # The second number (changes kept after a snapshot) must not be less than the first.
            code = library.dqlite_node_set_snapshot_params(node, ENTRIES_PER_RARE_SNAPSHOT, ENTRIES_PER_RARE_SNAPSHOT)
            check("set_snapshot_params", code)
        check("start", library.dqlite_node_start(node))
        print("ready", flush=True)
        signal.sigwait(signals)
        check("stop", library.dqlite_node_stop(node))
        library.dqlite_node_destroy(node)
        print("stopped", flush=True)


def main(arguments: list[str]) -> int:
    # Close files, locks and pipes that belong to the shell that started us.
    os.closerange(3, 1024)
    node_id, address, directory, latency_ms, failure_domain, *pair = arguments
    try:
        run(int(node_id), address, directory, int(latency_ms), int(failure_domain), pair)
    except NodeError as error:
        print(error, flush=True)
        return error.code
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
