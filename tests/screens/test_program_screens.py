"""The screens about the program itself, its sandbox, and mistakes on the command line."""

from tests.config.machines import cluster_yaml, write
from tests.screens.desk import A

CONFIG = """\
[clusters.production]
servers = ["db1.frankfurt.example.invalid:9001", "db2.frankfurt.example.invalid:9001", "db3.paris.example.invalid:9001"]
database = "library"
read_only = true
"""
MODELS = """\
CREATE TABLE model (uuid, name, qualifier);
INSERT INTO model VALUES
    ('5d3c1f0e-8a47-4b6e-9c21-7f0b3a9d4e58', 'controller', 'admin'),
    ('b82e6a91-04cd-4f73-8d15-c6e97a20f3b4', 'observability-production', 'margaret.hughes@external');
"""


def test_the_help(without_nodes):
    desk = without_nodes
    desk.check("help", "dqshell --help")
    desk.check("help-sql", "dqshell sql --help")
    desk.check("errors", "dqshell errors")
    desk.check("errors-code", "dqshell errors 10506")


def test_the_settings(without_nodes):
    desk = without_nodes
    desk.export(DQSHELL_CONFIG=f"{desk.home}/.config/dqshell/config.toml")
    write(desk.home, "/.config/dqshell/config.toml", CONFIG)
    desk.check("config", "dqshell -C production config")
    write(desk.home, "/.config/dqshell/config.toml", f"{CONFIG}busy_timout = 30\n")
    desk.check("config-check", "dqshell config check")


def test_the_applications(one_node):
    desk = one_node
    desk.export(DQSHELL_ROOT=str(desk.home), DQSHELL_CONFIG=f"{desk.home}/.config/dqshell/config.toml")
    write(desk.home, "/.config/dqshell/config.toml", "")
    write(desk.home, "/var/lib/juju/dqlite/cluster.yaml", cluster_yaml(desk.addresses[:1]))
    (desk.home / "var/snap/lxd/common/lxd/database/global").mkdir(parents=True)
    desk.prepare(f'dqshell controller "{MODELS}"')
    desk.check("profiles", "dqshell profiles")
    desk.check("models", "DQSHELL_DATABASE=controller dqshell models")
    of_this_machine = [
        (r"(?m)^(python +\w+ +).*(\n .*)*", r"\g<1>3.15.1, OpenSSL 3.6.5, SQLite 3.54.1, /usr/bin/python3"),
        (r"(?m)^(long results +ok +).*(\n .*)*", r"\1compiled"),
        (r"(version\s+)[\d.]+", r"\g<1>1.18.0"),
    ]
    desk.check("doctor", "LC_ALL=C.UTF-8 dqshell doctor", varying=of_this_machine)


def test_the_sandbox(with_ports):
    desk = with_ports
    desk.check("sandbox", "dqshell sandbox --nodes 1 --port $PORT", ".quit", varying=[(r"(?s)Cluster.*?(?=Type)", "")])
    desk.check("sandbox-up", "dqshell sandbox up --port $PORT --latency 300", "dqshell sandbox up")
    desk.check("sandbox-status", "dqshell sandbox status", varying=[(r"(?<=:1900\d)([ |]+)\d+", r"\g<1>12345")])
    desk.check("sandbox-pause", "dqshell sandbox pause 3", "dqshell sandbox start 3", "dqshell sandbox resume 3")
    desk.check("sandbox-stop", "dqshell sandbox stop 3", "dqshell sandbox kill 3", "dqshell sandbox start 3")
    desk.check("sandbox-kill", "dqshell sandbox kill 3", "dqshell sandbox wipe 3")
    desk.check("sandbox-down", "dqshell sandbox down", "dqshell sandbox status")


def test_the_dead_ends(one_node):
    desk = one_node
    desk.export(DQSHELL_CREATE="")
    desk.prepare("dqshell shop .tables")
    desk.check("mistyped-sql", "dqshell 'SELCT * FROM orders'")
    desk.check("misplaced-option", f"dqshell --expect-leader {A} transfer")
    desk.type("unset DQSHELL_DATABASE", "dqshell shop")
    desk.check("database-use", ".use shpo", ".databases", varying=[(r"@\S+>", ">")])
    desk.type(".quit")
    desk.check("database-missing", "dqshell -e .tables", "dqshell backup nightly.db")
    desk.prepare("rm .local/state/dqshell/databases")
    consent = r"\s+On\s+this\s+release[^.]*\."  # only where a second database may crash the nodes
    desk.check("database-unknown", "dqshell store .tables", "dqshell tables", varying=[(consent, "")])
