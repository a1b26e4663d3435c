"""What users of other tools type names a line of ours, and the parser accepts that line. No node is asked."""

from __future__ import annotations

import shlex

import pytest

from dqshell.commands.framework.catalog import COMMANDS, split
from tests.addresses import NOBODY
from tests.cli.program import dqshell, within

GUESSES = {
    # psql
    "-h db.invalid -p 9001 shop": "-s db.invalid:9001 shop",
    "-h localhost shop": "-s localhost:PORT shop",
    "--host db.invalid --port 9001 shop": "-s db.invalid:9001 shop",
    "--host=db.invalid --port=9001 --dbname=shop": "shop -s db.invalid:9001",
    f"--port {NOBODY.partition(':')[2]} nodes": f"-s {NOBODY} nodes",
    "-d shop -c 'SELECT 1'": "shop -e 'SELECT 1'",
    "-d shop -f mig.sql": "shop --read mig.sql",
    "shop -At -c 'SELECT 1'": "shop -f list -e 'SELECT 1'",
    "shop -x 'SELECT 1'": "shop -f vertical 'SELECT 1'",
    "-v ON_ERROR_STOP=1 -d shop -f mig.sql": "shop --read mig.sql",
    "shop -F , -c 'SELECT 1'": "shop -f csv -e 'SELECT 1'",
    "shop -F, -c 'SELECT 1'": "shop -f csv -e 'SELECT 1'",
    "shop -tAc 'SELECT 1'": "shop -f list -e 'SELECT 1'",
    "shop -c '\\dt'": "shop -e '\\dt'",
    "shop -f -": "shop --read -",
    "-v id=7 -d shop -f mig.sql": "shop --param id=7 --read mig.sql",
    "-U admin shop": "shop",
    "shop --single-transaction --read mig.sql": "shop --transaction --read mig.sql",
    "-l": "DATABASE .databases",
    "-V": "--version",
    "-?": "--help",
    "-s db.invalid:9001 --version": "--version",
    # mysql
    "-h db.invalid -P 9001 -D shop -e 'SELECT 1'": "shop -s db.invalid:9001 -e 'SELECT 1'",
    "-u root -p shop": "shop",
    "shop --password=secret": "shop",
    "shop -N -B -e 'SELECT 1'": "shop -f tabs -e 'SELECT 1'",
    "shop --skip-column-names -f csv": "shop -f csv",
    "use shop": "shop",
    "show tables": "DATABASE .tables",
    "shop show tables": "shop 'show tables'",
    "shop SELECT 1": "shop 'SELECT 1'",
    # sqlite3 and sqlite-utils
    "shop --read-only": "shop --readonly",
    "tables shop": "shop .tables",
    "shop schema books": "shop '.schema books'",
    "query shop 'SELECT 1'": "shop 'SELECT 1'",
    "run shop mig.sql": "shop --read mig.sql",
    # etcdctl
    "snapshot save x.db": "backup DATABASE x.db",
    "snapshot restore x.db": "restore x.db DATABASE",
    "snapshot status x.db": "backup --verify x.db",
    "member list -w table": "nodes -f table",
    "member list --write-out=json": "nodes -f json",
    "member remove 2": "remove 2",
    "member promote 2": "assign 2 voter",
    "member add n4 --peer-urls=http://db.invalid:9001": "add --help",
    "endpoint status --cluster": "nodes",
    "endpoint health --cluster": "health",
    "endpoint hashkv": "compare DATABASE",
    "move-leader 2": "transfer 2",
    "alarm list": "health",
    "--cacert ca.pem nodes": "--ca ca.pem nodes",
    "--command-timeout 5s nodes": "--timeout 5s nodes",
    # patronictl
    "switchover --leader a.invalid:1 --candidate b.invalid:1": "transfer --expect-leader a.invalid:1 b.invalid:1",
    "failover --force": "transfer",
    "list -W": "nodes --watch",
    "leader --host db.invalid:9001": "leader -s db.invalid:9001",
    # kubectl
    "--context prod nodes": "-C prod nodes",
    "nodes --context=prod": "nodes -C prod",
    "nodes --no-headers": "nodes -f list",
    "get nodes -o wide": "nodes -f table",
    "get pods -A": "kube get pods -A",
    "describe node 1": "describe 1",
    "drain 1 --ignore-daemonsets": "drain 1",
    "config view": "config",
    "config get-contexts": "profiles",
    # rqlite and LXD
    "-H db.invalid -p 4001 shop": "-s db.invalid:4001 shop",
    "connect shop": "shop",
    "cluster list": "nodes",
    "cluster remove 2": "remove 2",
    "nodes list": "nodes",
    "sandbox list": "sandbox status",
}


@pytest.mark.sampled(16)
@pytest.mark.parametrize(("guess", "line"), GUESSES.items(), ids=range(len(GUESSES)))
def test_a_guess_names_a_line_that_is_understood(guess: str, line: str) -> None:
    done = within(*shlex.split(guess))
    assert (done.code, done.stdout, done.stderr.splitlines()[-1]) == (2, "", f"hint: Type: dqshell {line}")
    words = shlex.split(line)
    if words[-1] in ("--help", "--version"):
        assert dqshell(*words).code == 0
    else:
        name, rest = split(words)
        COMMANDS[name].load().make_context(name, rest)


@pytest.mark.parametrize("guess", ["backup --no-verify x.db", "drain 1 --proof"])
def test_the_opposite_of_an_option_is_not_suggested(guess: str) -> None:
    done = within(*guess.split())
    assert (done.code, "Did you mean" in done.stderr) == (2, False)


def test_a_command_that_reads_files_says_why_it_takes_no_servers() -> None:
    assert "reads a node's files" in within("history", "-s", "db.invalid:9001").stderr
