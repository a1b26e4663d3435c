"""Hosts that boot Debian in namespaces, and the rack that connects them. There is no route out of a rack.

A rack is one process with namespaces for the switch, the disks and the processes of its hosts. It ends when the test
does, in whatever way, and the kernel then removes all of those. A disk is in memory, and holds what differs from the
image. So a power cut loses nothing that was written, unlike on a real machine.
"""

import os
import signal
import subprocess
import threading
import time
import uuid
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from shlex import quote

from tests.deb.fresh_root import VARIABLES
from tests.hosts.image import FIRST_UID, HERE, IMAGE, UIDS
from tests.hosts.kernel import control_group
from tests.screen import Screen

NETWORK = "10.0.0"  # as in the guides
DISK_SIZE = "400m"
DISKS = "/dev/shm"  # in the rack, another file system covers it
FIRMWARE_SECONDS = 3  # between a shutdown and the next boot
NAMESPACES = ("--user", "--net", "--mount", "--uts", "--ipc", "--cgroup", "--pid")
# Wait until the user ids are mapped and the cable is plugged in, become the host's root, and boot.
_START = (
    "echo waiting; read go; "
    'exec setpriv --reuid 0 --regid 0 --clear-groups --inh-caps=-all --ambient-caps=-all sh -c "$0" boot.sh "$1"'
)


def wait_for[T](condition: Callable[[], T], what: str, seconds: float = 120) -> T:
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        assert time.monotonic() < deadline, f"waited {seconds} s in vain for {what}"
        time.sleep(0.5)
    return result


def _first_child(pid: int) -> int:
    return int(subprocess.check_output(["pgrep", "--oldest", "--parent", str(pid)]))


@dataclass
class Done:
    code: int
    out: str
    err: str

    @property
    def text(self) -> str:
        return self.out + self.err


def _run(words: list[str], stdin: str, seconds: float) -> Done:
    try:
        done = subprocess.run(
            words, input=stdin, env=VARIABLES, capture_output=True, text=True, timeout=seconds, check=False
        )
    except subprocess.TimeoutExpired as late:
        said = (late.stdout or b"") + (late.stderr or b"")
        raise AssertionError(f"after {seconds} s, this still runs: {words[-1]}\n{said.decode()}") from None
    return Done(done.returncode, done.stdout, done.stderr)


class Rack:
    """`layers`: folders with files that each host has on top of the image."""

    def __init__(self, *layers: Path) -> None:
        self.layers = [*layers, IMAGE.resolve()]
        self.hosts: list[Host] = []
        words = ["unshare", "--net", "--mount", "--pid", "--fork", "sh", "-c", "echo; exec cat"]
        self._process = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True)
        assert self._process.stdout.readline(), "the namespaces of the rack could not be made"
        self.pid = _first_child(self._process.pid)
        self.run(f"mount -t tmpfs -o mode=755 none {DISKS}; ip link add switch up type bridge")

    def __enter__(self) -> Rack:
        return self

    def __exit__(self, *_: object) -> None:
        try:
            for host in self.hosts:
                host.cut_power()
        finally:
            self._process.communicate()

    def run(self, script: str) -> None:
        done = _run(["nsenter", f"--target={self.pid}", "--net", "--mount", "sh", "-ec", script], "", 120)
        assert done.code == 0, f"{script}\n{done.text}"

    def add(self, count: int = 1) -> list[Host]:
        """Boot more hosts. The first is n1, at 10.0.0.1."""
        new = [Host(self, len(self.hosts) + 1 + index) for index in range(count)]
        self.hosts += new
        power_on(*new)
        return new


class Host:
    """`boots` counts how often it has begun to boot."""

    def __init__(self, rack: Rack, number: int) -> None:
        self.name = f"n{number}"
        self.ip = f"{NETWORK}.{number}"
        self.boots = 0
        self.is_plugged_in = False
        self.is_plugged_in_at_boot = True
        self._rack = rack
        self._number = number
        self._disk = f"{DISKS}/{self.name}"
        self._init = 0  # the process id of its systemd, while that runs
        self._power: threading.Thread | None = None
        self._is_switched_off = threading.Event()
        self._install()

    def __repr__(self) -> str:
        return self.name

    # Commands

    def run(self, script: str, *, code: int | None = 0, stdin: str = "", seconds: float = 300) -> Done:
        """Log in by ssh as "op", who may use sudo, and run this. It must exit with `code`, unless that is None."""
        print(f"[{time.strftime('%T')}] op@{self.name}$ {script}")
        done = _run(self._login("-T", script), stdin, seconds)
        print(done.text, end=f"[exit code {done.code}]\n" if done.code else "")
        assert code in (None, done.code), f"{self.name}: {script}\nexits with {done.code}:\n{done.text}"
        return done

    def terminal(self, columns: int = 80) -> Screen:
        """The shell of "op" on a terminal."""
        screen = Screen(self._login("-tt", "PS1='$ ' exec bash --norc --noediting"), VARIABLES, HERE, columns)
        screen.wait_for(lambda: screen.before_cursor == "$ ", "the shell")
        return screen

    def as_root(self, script: str, *, code: int | None = 0, stdin: str = "", seconds: float = 300) -> Done:
        """Like `run`, but silent and without a login: for setting a scene up, and for the referee."""
        done = _run(self._inside("bash", "-ec", script), stdin, seconds)
        assert code in (None, done.code), f"{self.name}: {script}\nexits with {done.code}:\n{done.text}"
        return done

    def write(self, path: str, text: str) -> None:
        self.as_root(f"mkdir -p {quote(str(Path(path).parent))}; cat >{quote(path)}", stdin=text)

    def file(self, path: str) -> Path:
        """A file on its disk, also while it is off."""
        return Path(f"/proc/{self._rack.pid}/root{self._disk}/root{path}")

    def _inside(self, *words: str) -> list[str]:
        if not (init := self._init):
            return ["sh", "-c", f"echo {self.name} is off >&2; exit 255"]
        return ["nsenter", f"--target={init}", *NAMESPACES, *words]

    def _login(self, terminal: str, script: str) -> list[str]:
        """By its own loopback, so that this also works while its cable is pulled."""
        return self._inside("ssh", "-q", terminal, "-i", "/home/op/.ssh/id_ed25519", "op@localhost", script)

    # The disk

    def reinstall(self, clone_of: Host | None = None) -> None:
        """Cut the power, and put in a new disk, or a copy of that of another host. The name and address stay."""
        self.cut_power()
        self._rack.run(f"umount --lazy {self._disk}")
        self._install(clone_of)

    def save_disk(self, layer: Path) -> None:
        self._rack.run(f"cp -a {self._disk}/changes/. {quote(str(layer))}")

    def _install(self, clone_of: Host | None = None) -> None:
        layers = quote(":".join(map(str, self._rack.layers)))
        self._rack.run(f"""
            mkdir -p {self._disk}; mount -t tmpfs -o mode=755,size={DISK_SIZE} none {self._disk}; cd {self._disk}
            install -d -o {FIRST_UID} -g {FIRST_UID} changes work root
            {f"cp -a {clone_of._disk}/changes ." if clone_of else ""}
            mount -t overlay -o lowerdir={layers},upperdir=changes,workdir=work,index=off,metacopy=off none root""")
        names = "".join(f"{NETWORK}.{number} n{number}\n" for number in range(1, 10))
        self._configure("/etc/hosts", f"127.0.0.1 localhost\n{names}")
        self._configure("/etc/hostname", f"{self.name}\n")
        self._configure("/etc/machine-id", f"{uuid.uuid4().hex}\n")
        self.set_ip(self.ip)

    def _configure(self, path: str, text: str) -> None:
        self.file(path).write_text(text, "utf-8")
        self.file(path).chmod(0o644)
        os.chown(self.file(path), FIRST_UID, FIRST_UID)

    # The network

    def set_ip(self, ip: str) -> None:
        """From the next boot on. /etc/hosts keeps the old one."""
        self.ip = ip
        interfaces = f"auto lo eth0\niface lo inet loopback\niface eth0 inet static\n address {ip}/24\n"
        self._configure("/etc/network/interfaces", interfaces)

    def pull_cable(self) -> None:
        """Until `plug_in`, or the next boot."""
        self._rack.run(f"ip link set {self.name} nomaster")
        self.is_plugged_in = False

    def plug_in(self) -> None:
        self._rack.run(f"ip link set {self.name} master switch up")
        self.is_plugged_in = True

    def limit_sending(self, size: int) -> None:
        """It may send so many more bytes. Then all its packets are lost, until the next boot."""
        self._nft(f"""
            add table ip cable
            add chain ip cable sending {{ type filter hook output priority 0; }}
            add rule ip cable sending oifname eth0 quota over {size} bytes counter drop""")

    @property
    def has_reached_its_limit(self) -> bool:
        return "counter packets 0 " not in self._nft("list table ip cable")

    def _nft(self, commands: str) -> str:
        done = _run(["nsenter", f"--target={self._init}", "--net", "nft", "--file", "-"], f"{commands}\n", 120)
        assert done.code == 0, f"{commands}\n{done.text}"
        return done.out

    # Power

    @property
    def is_on(self) -> bool:
        return self._power is not None and self._power.is_alive()

    def switch_on(self) -> None:
        assert not self.is_on, f"{self.name} is on"
        self._is_switched_off.clear()
        self._power = threading.Thread(target=self._boot_until_off, daemon=True)
        self._power.start()

    def wait_until_up(self, boots: int = 1) -> None:
        """Until it has booted so many times, and users can log in. Its applications may still be starting."""
        ready = "systemctl is-active ssh; systemctl is-active systemd-logind; ! test -e /run/nologin"
        wait_for(lambda: self.boots >= boots and self.as_root(ready, code=None).code == 0, f"{self.name} to boot")

    def shut_down(self) -> None:
        self.as_root("systemctl poweroff", code=None)
        wait_for(lambda: not self._power.is_alive(), f"{self.name} to shut down", 300)

    def cut_power(self) -> None:
        """The others get no sign of it, not even the end of a connection."""
        self._is_switched_off.set()
        self._rack.run(f"ip link set {self.name} nomaster || true")
        while self._power and self._power.is_alive():
            if init := self._init:
                with suppress(ProcessLookupError):
                    os.kill(init, signal.SIGKILL)
            self._power.join(0.2)

    def _boot_until_off(self) -> None:
        # In a namespace, reboot(2) ends the first process with SIGHUP.
        while self._boot() == -signal.SIGHUP:
            if self._is_switched_off.wait(FIRMWARE_SECONDS):
                return

    def _boot(self) -> int:
        """Returns how its systemd has ended."""
        with control_group() as group:
            words = ["sh", "-c", 'echo $$ >"$0/cgroup.procs" && exec "$@"', str(group)]
            words += ["env", "--default-signal", "nsenter", f"--target={self._rack.pid}", "--net", "--mount", "--pid"]
            words += ["unshare", *NAMESPACES, "--keep-caps", "--fork"]
            words += ["sh", "-ec", _START, (HERE / "boot.sh").read_text("utf-8"), f"{self._disk}/root"]
            pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
            with subprocess.Popen(words, env=VARIABLES, text=True, start_new_session=True, **pipes) as process:
                assert process.stdout.readline() == "waiting\n"
                init = _first_child(_first_child(process.pid))
                self._connect(init)
                print("go", file=process.stdin, flush=True)
                said = process.stdout.readline()
                assert said == "booting\n", f"{self.name} cannot boot: {said}"
                self._init = init
                self.boots += 1
                process.wait()
                self._init = 0
        self._rack.run(f"ip link delete {self.name} || true")  # the kernel does that, too, but takes its time
        return process.returncode

    def _connect(self, init: int) -> None:
        for name in ("uid_map", "gid_map"):
            Path(f"/proc/{init}/{name}").write_text(f"0 {FIRST_UID} {UIDS}", "ascii")
        card = f"name eth0 address 02:00:00:00:00:{self._number:02x} netns {init}"
        self._rack.run(f"ip link add {self.name} up type veth peer {card}")
        if self.is_plugged_in_at_boot:
            self.plug_in()


def power_on(*hosts: Host) -> None:
    for host in hosts:
        host.switch_on()
    for host in hosts:
        host.wait_until_up()


def reboot(*hosts: Host) -> None:
    """All of them at once, in an orderly way."""
    boots = {host: host.boots for host in hosts}
    for host in hosts:
        host.as_root("systemctl reboot", code=None)
    for host in hosts:
        host.wait_until_up(boots[host] + 1)
