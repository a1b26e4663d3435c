"""A suggested command does what the user meant, or there is none. Each one is run on real nodes."""

from __future__ import annotations

import os
import re
import shlex
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

from dqshell.commands.framework import other_tools, suggestions
from dqshell.commands.framework.unknown_words import FOREIGN_COMMANDS, unknown_at_prompt
from dqshell.driver import STANDBY, VOTER, Connection
from tests.addresses import NOBODY
from tests.cli.program import Running, dqshell, surroundings, within
from tests.driver.nodes import leader_of
from tests.limits import LIMIT

pytestmark = pytest.mark.slow

BOOKS = "CREATE TABLE books (title, year); INSERT INTO books VALUES ('Emma', 1815);"
ALL_NODES = r"(?:.*\|voter\|.*\n){3}"


def each(line: str) -> list[str]:
    """The lines that a shell would make of `show {nodes,members}`."""
    choices = re.search(r"\{(.*?)\}", line)
    if choices is None:
        return [line]
    return [made for choice in choices[1].split(",") for made in each(line.replace(choices[0], choice, 1))]


class User:
    """Types a guess, and then what the hint says, with real names for the words in capitals."""

    def __init__(self, cluster, database):
        self.variables = {"DQSHELL_SERVERS": ",".join(cluster.addresses), "XDG_STATE_HOME": os.getcwd()}
        self.names = {"DATABASE": database, "NODE": cluster.addresses[0], "QUERY": "'SELECT * FROM books'"}
        self.names["PORT"] = cluster.addresses[0].partition(":")[2]

    def words(self, line):
        return shlex.split(re.sub(r"[A-Z]+", lambda word: self.names.get(word[0], word[0]), line))

    def types(self, line, stdin=""):
        return within(*self.words(line), stdin=stdin, **self.variables)

    def is_told(self, guess):
        done = self.types(guess)
        hint = re.search(r"hint: (?:(?:Type:|To list the \w+, run:\n ) dqshell (.*)|Did you mean (.*?)\?)", done.stderr)
        assert (done.code, bool(hint)) == (2, True), (guess, done)
        return hint[1] or hint[2]

    def obeys(self, guess, more="", stdin="", code=0):
        line = self.is_told(guess)
        done = self.types(f"{line} {more}", stdin)
        assert done.code == code, (guess, line, done)
        return done.stdout


@pytest.fixture(autouse=True)
def _files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    Path("books.sql").write_text("SELECT * FROM books;\n")
    Path("books.csv").write_text("Ulysses,1922\n")
    with closing(sqlite3.connect("old.db")) as file:
        file.executescript(BOOKS)


@pytest.fixture
def user(cluster, database):
    user = User(cluster, database)
    Path("config.toml").write_text(f"[clusters.prod]\nservers = '{cluster.addresses[0]}'\n")
    user.variables["DQSHELL_CONFIG"] = "config.toml"
    user.variables["DQSHELL_CREATE"] = ""  # so that the name of the database is remembered
    assert user.types("DATABASE", f"{BOOKS} CREATE INDEX by_year ON books (year);").code == 0
    return user


# Guesses, and what the suggested line must print.
ANSWERS = {
    "{status,list,ls,members,member,topology,show,cluster,info,cluster-info,nodse}": ALL_NODES,
    "{nodes list,member list,node ls,endpoint status --cluster,get nodes,show members,DATABASE nodes}": ALL_NODES,
    "{endpoint,check,ping,alarm,alarm list,ready,endpoint health,check health}": "^green",
    "{wait,get leader,cluster leader}": r"^127.0.0.1:\d+\n$",
    "endpoint hashkv": "same",
    "{config view,config current-context,show-config,show config}": r"servers\|127",
    "check config -f json": r"^\[\]",
    "config get-contexts": "microk8s",
    "describe node NODE -f json": '"Weight"',
    "{restart,restart 1}": "^Usage: dqshell rolling-restart",
    "undo": "(?s)^Usage: dqshell history.*--undo",
    "{databases,-l,--list,show databases,databases list}": r"test\d+x",
    "{tables,show tables,get tables,tables DATABASE,DATABASE tables,DATABASE show tables}": "books",
    "{schema,indexes} DATABASE": "by_year",
    "{connect,exec,execute,open,query,run,shell,use} DATABASE QUERY": "^Emma",
    "{DATABASE,run DATABASE,run,apply,load,migrate,read,source} books.sql": "^Emma",
    "DATABASE {-f,-i,--file,--from,--input,--script,--source} books.sql": "^Emma",
    "DATABASE {-c,--command,--query,--sql} QUERY": "^Emma",
    "QUERY {-d,-D,--db,--dbname,--database} DATABASE": "^Emma",
    "DATABASE QUERY {-u,-U,--user,--username,--password} root": "^Emma",
    "DATABASE QUERY {-X,--no-psqlrc,--force,-p,--set ON_ERROR_STOP=1}": "^Emma",
    "DATABASE QUERY {-x,--expanded,-E}": r"title\W+Emma\n",
    "DATABASE QUERY {-B,-N,--skip-column-names,-N -B}": "^Emma\t1815\n$",
    "DATABASE QUERY {-A,--no-align,-t,--tuples-only,-At,-tA,--no-header,--no-headers,--noheader}": r"^Emma\|1815\n$",
    "DATABASE QUERY -F ,": "^Emma,1815",
    "DATABASE QUERY -w json": '"title":"Emma"',
    "nodes -o wide": r"^\+--",
    "config --{command-timeout,connect-timeout,dial-timeout,request-timeout} 7s": r"\|timeout\|7\|",
}


@pytest.mark.parametrize(("guesses", "answer"), ANSWERS.items())
def test_a_question_gets_its_answer(guesses, answer, user):
    for guess in each(guesses):
        assert re.search(answer, user.obeys(guess)), guess


def test_the_version_is_shown(user):
    for guess in "version", "-V":
        assert re.match(r"dqshell \d", dqshell(user.is_told(guess)).stdout)


def test_the_database_is_opened(user):
    for guess in "shell", "connect", "open", "query", "exec":
        assert user.obeys(guess, stdin="SELECT title FROM books;") == "Emma\n"


def test_the_named_cluster_is_reached(user):
    user.variables["DQSHELL_SERVERS"] = NOBODY
    for guess in (
        *each("nodes --{addr,address,endpoint,endpoints,host,hosts,server,url} NODE"),
        *each("nodes {-h,-H,--hostname} 127.0.0.1 {-p,-P,--port} PORT"),
        *each("nodes --{context,profile,scope} prod"),
        "nodes NODE",
    ):
        assert re.search(ALL_NODES, user.obeys(guess)), guess


def test_the_certificates_are_used(tls_cluster, database):
    user = User(tls_cluster, database)
    user.names |= {"CERT": tls_cluster.cert, "KEY": tls_cluster.key}
    for guess in (
        *each("nodes --{client-certificate,ssl-cert} CERT --{client-key,ssl-key} KEY"),
        *each("nodes -c CERT -k KEY --{cacert,ca-cert,certificate-authority,ssl-ca} CERT"),
    ):
        assert re.search(ALL_NODES, user.obeys(guess)), guess
    assert user.is_told("backup shop new.db --cacert ca.pem") == "backup shop new.db --ca ca.pem"


def test_the_nodes_are_watched(user):
    for guess in "nodes -w", "list -W", "leader --watch":
        with Running(*user.words(user.is_told(guess)), **user.variables) as running:
            assert running.process.stdout.readline().startswith(b"{")


def test_the_sandbox_is_listed(user, cluster):
    assert user.obeys("sandbox list", f"--dir {cluster.directory}").count("running") == 3


def test_the_data_is_protected(user):
    user.obeys("DATABASE --read-only 'DELETE FROM books'", code=7)
    user.obeys("DATABASE --single-transaction 'DELETE FROM books; SELECT nope'", code=1)
    assert user.types("DATABASE QUERY").stdout == "Emma|1815\n"


def test_a_backup_is_made(user):
    whole = each("{snapshot save,DATABASE backup,bakup DATABASE,backup DATABASE -o,backup DATABASE --output} new.db")
    for guess in *whole, "snapshot", "save":
        user.obeys(guess, "" if guess in whole else "DATABASE new.db")
        with closing(sqlite3.connect("new.db")) as file:
            assert file.execute("SELECT title FROM books").fetchall() == [("Emma",)]
        os.remove("new.db")
        os.remove("new.db.json")


def test_a_directory_is_read(user):
    for guess in each("main QUERY --{dir,data-dir,datadir} old.db"):
        assert user.obeys(guess) == "Emma|1815\n"


def test_a_backup_is_verified(user):
    for file in "whole.db", "cut.db":
        assert user.types(f"backup DATABASE {file}").code == 0
    os.truncate("cut.db", 4096)
    for words in "verify", "check", "validate", "verify backup", "snapshot status":
        user.obeys(f"{words} whole.db")
        user.obeys(f"{words} cut.db", code=1)


@pytest.mark.parametrize("guess", ["snapshot restore old.db", "DATABASE restore old.db", "restor old.db DATABASE"])
def test_a_backup_is_restored(guess, cluster, database):
    user = User(cluster, database)
    if guess.startswith("DATABASE"):  # only a known one is recognized there
        user.variables["DQSHELL_DATABASE"] = database
    user.obeys(guess, "--yes")
    assert user.types("DATABASE QUERY").stdout == "Emma|1815\n"


def test_a_table_is_exported(user):
    for guess in each("export DATABASE books {--file,--out,--outfile,--to,--result-file} new.csv"):
        user.obeys(guess)
        assert Path("new.csv").read_text().endswith("Emma,1815\n")
        os.remove("new.csv")


@pytest.mark.parametrize("words", ["books.csv -t books", "--table books --input books.csv"])
def test_a_table_is_imported(words, user):
    user.obeys(f"import DATABASE {words}")
    assert user.types("DATABASE QUERY").stdout == "Emma|1815\nUlysses|1922\n"


def leader(cluster):
    return cluster.addresses[leader_of(cluster) - 1]


def test_the_leadership_moves(user, cluster):
    for guess in (
        *each("{switchover,failover,move-leader,handover} NODE"),
        *each("transfer --{candidate,id,member,node,to,address} NODE"),
        *each("switchover NODE --{leader,master,primary} LEADER"),
        *each("{stepdown,stepdown LEADER,failover --force}"),
    ):
        old = leader(cluster)
        other = next(address for address in cluster.addresses if address != old)
        user.names |= {"LEADER": old, "NODE": other}
        user.obeys(guess, "--yes")
        assert leader(cluster) == other if "NODE" in guess else leader(cluster) != old, guess


def roles(cluster):
    with Connection.connect(cluster.addresses[leader_of(cluster, [1, 2]) - 1]) as connection:
        return {member.address: member.role for member in connection.cluster()}


def test_spares_are_promoted_and_removed(fresh_cluster, database):
    cluster = fresh_cluster(3, spares=3)
    user = User(cluster, database)
    guesses = ("promote NODE", "delete node"), ("member promote NODE", "member remove"), ("promote", "cluster remove")
    for spare, (promote, remove) in zip(cluster.addresses[3:], guesses, strict=True):
        user.names["NODE"] = spare
        user.obeys(promote, "--yes")
        assert roles(cluster)[spare] == VOTER
        user.obeys("demote NODE", "--yes")
        assert roles(cluster)[spare] == STANDBY
        user.obeys(f"{remove} NODE", "--yes")
        assert spare not in roles(cluster)


def test_a_node_goes_out_of_service_and_comes_back(fresh_cluster, database):
    cluster = fresh_cluster(3, spares=1)
    user = User(cluster, database)
    node = user.names["NODE"] = cluster.addresses[2]
    for out, back in ("cordon", "uncordon"), ("cluster evacuate", "cluster restore"), ("maintenance", "undrian"):
        user.obeys(f"{out} NODE --ignore-daemonsets", "--yes")
        assert roles(cluster)[node] != VOTER
        user.obeys(f"{back} NODE", "--yes")
        assert roles(cluster)[node] == VOTER


@pytest.mark.parametrize("guess", ["completion", "completion bash"])
def test_tab_is_set_up(guess, user, monkeypatch):
    monkeypatch.setenv("SHELL", "/bin/bash")
    line = user.types(guess).stderr.rpartition(":\n")[2]
    script = f'dqshell() {{ "$0" -m dqshell; }}\n{line}complete -p dqshell'
    subprocess.run(["bash", "-c", script, sys.executable], env=surroundings(), check=True, timeout=LIMIT)


@pytest.mark.parametrize(
    "guess",
    [
        *each("{pause,resume,reinit} NODE"),
        *each("{member update,role remove,move} NODE"),
        *each("{top,alarm disarm,snapshot list,user add bob,stop sandbox,show backup new.db,check books.sql}"),
        *each("DATABASE {old.db,books.csv,.dump --file books.sql}"),
        *each("{rolling-restart --exec true,transfer,drain} --{server,serv} NODE"),
        *each("{test restore old.db,test import books.csv,lint books.sql,lint missing.sql}{, --json}"),
        *each("remote {2,NODE}"),
        "nodes -o yaml",
        "export DATABASE books -o new.csv --no-header",
        "backup DATABASE --input old.db",
    ],
)
def test_nothing_is_suggested_that_would_do_something_else(guess, cluster, database):
    done = User(cluster, database).types(guess)
    assert (done.code, re.search("Type:|Did you mean", done.stderr)) == (2, None), done


@pytest.mark.parametrize(
    ("word", "command"),
    [("promote", ".assign NODE voter"), ("/nodes", ".nodes"), ("cordon", ".drain"), ("reinit", ""), ("move", ".mode")],
)
def test_the_prompt_suggests_the_same(word, command, shell):
    advice = unknown_at_prompt(word, shell.interpreter.commands).advice
    assert "".join(re.findall(r"Did you mean (.*)\?", advice)) == command


def test_this_file_names_every_word_of_the_tables():
    source = Path(__file__).read_text("utf-8")
    aliases = [alias for aliases in suggestions._ALIASES.values() for alias in aliases]
    for word in *FOREIGN_COMMANDS, *other_tools._PHRASES, *other_tools.FLAGS, *aliases:
        assert re.search(rf"(?<!\w){re.escape(word)}(?![\w-])", source), word
