"""A machine with a member of LXD or Incus, as an examination sees it: real nodes, their tables, and its files."""

import json
from pathlib import Path

from dqshell.driver import Session
from dqshell.driver.transport import certificate
from tests.certificates import make
from tests.cli.program import within
from tests.config.machines import lxd_member


def fingerprint(pair):
    return certificate.read(pair.cert)[0].sha256


class Machine:
    """`words` and `variables` select its cluster. Until `install`, that is one of an unknown program."""

    def __init__(self, cluster, home):
        self.cluster = cluster
        self.home = home
        self.database = "shop"
        self.words = ["-s", ",".join(cluster.addresses)]
        self.variables = {"XDG_STATE_HOME": str(home / "state"), "DQSHELL_DATABASE": self.database}

    def sql(self, *statements):
        with Session(self.cluster.addresses, self.database, create=True) as session:
            for statement in statements:
                session.run(statement)

    def dqshell(self, *words):
        return within(*self.words, *words, **self.variables)

    def health(self):
        [found] = json.loads(self.dqshell("health", "-f", "json").stdout)
        return found

    def install(self, name):
        """Make it the member m1 of a sound cluster of LXD or Incus. All members have the certificate `pair`."""
        self.pair = make(self.home, "listed")
        self.directory = self.home / name
        lxd_member(self.directory, self.cluster.addresses, self.pair, {"m1": fingerprint(self.pair)})
        self.database = "db.bin"
        self.words = ["-C", name, "--transport", "tcp"]
        del self.variables["DQSHELL_DATABASE"]
        self.variables[f"{name.upper()}_DIR"] = str(self.directory)
        rows = [f"('m{number}', '{address}')" for number, address in enumerate(self.cluster.addresses, 1)]
        self.sql(
            "CREATE TABLE nodes (id INTEGER PRIMARY KEY, name, address, schema DEFAULT 70, api_extensions DEFAULT 300, "
            "state DEFAULT 0, heartbeat DEFAULT '2100-01-01')",
            "CREATE TABLE nodes_roles (node_id, role)",
            f"INSERT INTO nodes (name, address) VALUES {', '.join(rows)}",
            f"CREATE TABLE certificates AS SELECT 2 AS type, name, '{pem(self.pair)}' AS certificate FROM nodes",
        )

    def replace_certificate(self):
        pair = make(self.home, "new")
        (self.directory / "server.crt").write_text(pem(pair))
        (self.directory / "server.key").write_text(Path(pair.key).read_text("ascii"))
        return pair


def pem(pair):
    return Path(pair.cert).read_text("ascii")
