"""Warn about insecure connection settings, and ask for the passphrase of a key."""

import os
import stat
import termios
from io import BufferedReader

from ...config.settings import ChosenSettings
from ...driver.transport import Tls, certificate
from ...errors import ConfigurationError
from ...shell_command import shell_command
from ...system.environment import InputFile


def warnings(tls: Tls, chosen: ChosenSettings) -> list[str]:
    """Notices about the certificates and keys."""
    notices = []
    if tls.key and certificate.is_text(tls.key) and chosen.origin("key").startswith("--"):
        notices.append("other users can read the private key on the command line. Put the key into DQSHELL_KEY instead")
    if tls.pin and os.path.exists(tls.pin):  # otherwise it is a fingerprint, or the certificate as text
        pinned = certificate.read(tls.pin)[0]
        if not pinned.is_current:
            notices.append(f"the pinned certificate has expired or is not valid yet, which --pin ignores: {pinned}")
    key = tls.key or tls.cert  # one file may have both
    if key and os.path.exists(key) and os.stat(key).st_mode & stat.S_IROTH:
        chmod = shell_command("chmod", "o-r", "--", key)
        notices.append(f"all users of this machine can read the private key in {key} (use `{chmod}`)")
    return notices


def ask_passphrase(key: str) -> str:
    """Ask for the passphrase of this key file on the terminal. Raises ConfigurationError if there is no terminal."""
    try:
        terminal = open("/dev/tty", "r+b", buffering=0)  # noqa: SIM115
    except OSError:
        decrypt = shell_command("openssl", "pkey", "-in", "KEY", "-out", "PLAIN")
        raise ConfigurationError(
            f"the key in {key} is encrypted, and there is no terminal to ask for its passphrase",
            advice=f"Use a key without a passphrase. `{decrypt}` makes one.",
        ) from None
    with terminal:
        before = termios.tcgetattr(terminal)
        silent = list(before)
        silent[3] &= ~termios.ECHO  # in the local modes
        try:
            termios.tcsetattr(terminal, termios.TCSAFLUSH, silent)
            terminal.write(f"Passphrase of {key}: ".encode())
            line = BufferedReader(InputFile(terminal.fileno(), closefd=False)).readline()
        finally:
            termios.tcsetattr(terminal, termios.TCSAFLUSH, before)
            terminal.write(b"\n")
    return line.decode("utf-8", "surrogateescape").rstrip("\n")
