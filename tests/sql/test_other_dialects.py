"""Scripts for other databases are recognized before they are run, and those for SQLite are left alone."""

import pytest

from dqshell.sql.other_dialects import DialectDetector
from dqshell.sql.script import Script
from dqshell.sqltext.splitter import UnreadableScript

ROW = rb"INSERT INTO `t` VALUES (1,'a\nb');" + b"\n"


def check(*pieces: bytes) -> None:
    origin, script = DialectDetector(), Script()
    for piece in pieces:
        origin.check(piece, [*script.feed_bytes(piece), script._splitter.unfinished])


@pytest.mark.parametrize(
    "script",
    [
        b"-- MySQL dump 10.13  Distrib 8.0.36, for Linux (x86_64)\nDROP TABLE IF EXISTS `t`;\n",
        b"/*M!999999\\- enable the sandbox mode */ \nINSERT INTO t VALUES (1,'C:\\\\x');\n",
        b'-- phpMyAdmin SQL Dump\n-- version 5.2\n\nSET SQL_MODE = "NO_AUTO_VALUE_ON_ZERO";\n',
        b'/*!40101 SET NAMES utf8 */;\nINSERT INTO "t" VALUES (0x0A0B);\n',
        b"SET NAMES utf8mb4;\nDROP TABLE t;\n",
        b"DROP TABLE t;\nCREATE TABLE t (\n id int,\n KEY k (id)\n) ENGINE=InnoDB DEFAULT CHARSET=utf8;\n",
        ROW,
        b"REPLACE INTO `t` VALUES (1,0x0A0B);\n",
        b"INSERT INTO `t` (`id`, `picture`) VALUES\n(1, 0xffd8ffe0);\n",
        b"insert ignore into `t` values (1,'it\\'s','');\n",
    ],
)
def test_mysql_is_recognized(script: bytes) -> None:
    with pytest.raises(UnreadableScript, match="this script is for MySQL, and was not run") as caught:
        check(script)
    assert "mysqldump --tab" in str(caught.value.advice)


@pytest.mark.parametrize("column", [b"a DEFAULT ') ENGINE=x'", b"a /* was: ) ENGINE=InnoDB */"])
def test_a_value_or_a_comment_is_no_sign_of_mysql(column: bytes) -> None:
    script = b"CREATE TABLE t (%s);\n" % column
    assert [len(items) for _, items in Script().read([script])] == [1, 0]


def test_a_late_row_of_mysql_ends_the_script() -> None:
    with pytest.raises(UnreadableScript, match="is for MySQL") as caught:
        check(b"INSERT INTO `t` VALUES (1,'a');\n", ROW)
    assert caught.value.line == 2


@pytest.mark.parametrize("first", [rb"\restrict aBcD123", b"SET statement_timeout = 0;", b"COPY t (id) FROM stdin;"])
def test_postgresql_is_recognized(first: bytes) -> None:
    with pytest.raises(UnreadableScript, match="this script is for PostgreSQL"):
        check(b"--\n-- PostgreSQL database dump\n--\n\n", first + b"\n")


@pytest.mark.parametrize(
    "script",
    [
        b"BEGIN TRANSACTION;\nCREATE TABLE `t` (`id` INTEGER PRIMARY KEY AUTOINCREMENT);\n" + ROW,
        b"-- MySQL dump 10.13, converted\nPRAGMA synchronous = OFF;\n" + ROW,
        b"-- MySQL dump 10.13, converted\nCREATE TABLE t(a);\nINSERT INTO t VALUES ('a');\n",
        b"-- the schema for MySQL is in mysql.sql\nINSERT INTO t VALUES ('a\\nb', 0x0A);\n",
        b"INSERT INTO t VALUES ('\n" + ROW.replace(b"'", b"''") + b"');\n",
        rb"INSERT INTO `t` VALUES ('C:\temp\new');",
        b"INSERT INTO t VALUES (') ENGINE=InnoDB');\nUPDATE t SET a = 'SET NAMES';\n",
    ],
)
def test_a_script_for_sqlite_is_left_alone(script: bytes) -> None:
    check(script)
    check(*script.splitlines(keepends=True))
