"""What may follow a mode, in `.mode` and in `-f`."""

from __future__ import annotations

import pytest

from dqshell.commands.framework.options import choose
from dqshell.errors import InterfaceError
from dqshell.render.settings import Settings


def chosen(text: str) -> Settings:
    settings = Settings()
    choose(settings, text)
    return settings


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("csv", "csv"),
        ("box --wrap 10 --ww --quote", "box --wrap 10 --wordwrap on --quote"),
        ("--wrap 10 -wordwrap on column", "column --wrap 10 --wordwrap on --noquote"),
        ("qbox --noquote", "box --wrap 60 --wordwrap off --noquote"),
        ("table --exact-widths", "table --wrap 60 --wordwrap off --noquote --exact-widths"),
        ("json --big-ints text --blobs base64", "json --big-ints text --blobs base64"),
        ("jsonl --big-ints number", "jsonl"),
        ("csv --formulas text", "csv --formulas text"),
        ("tsv --formulas formula", "tsv"),
        ("github", "github"),
        ("tabs", "list"),
    ],
)
def test_options_stand_before_the_mode_or_behind_it(text: str, shown: str) -> None:
    assert str(chosen(text)) == shown


def test_a_mode_that_is_chosen_again_has_none_of_the_old_options() -> None:
    settings = chosen("json --big-ints text --blobs hex")
    choose(settings, "json")
    assert str(settings) == "json"
    settings = chosen("box --exact-widths --wrap 5")
    choose(settings, "box")
    assert str(settings) == "box --wrap 60 --wordwrap off --noquote"


def test_options_alone_are_about_the_mode_that_is_set() -> None:
    settings = chosen("json")
    choose(settings, "--blobs hex")
    assert (settings.mode, settings.blobs) == ("json", "hex")


def test_the_table_of_insert_mode_and_what_stands_for_null() -> None:
    assert chosen("insert people").table == "people"
    assert chosen("csv --null NULL").nullvalue == "NULL"


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("csv --nonsense", ".mode has no option --nonsense"),
        ("box --wrap", "--wrap needs a value: N"),
        ("box --wrap wide", "--wrap: expected a number"),
        ("box --wrap -1", "--wrap: expected a number"),
        ("box --wordwrap maybe", "--wordwrap: expected on or off"),
        ("json --big-ints yes", "--big-ints: expected text or number"),
        ("json --blobs utf8", "--blobs: expected hex, base64 or text"),
        ("insert a b", "'b': a mode is one word"),
        ("nonsense --null x", "there is no mode 'nonsense'"),
    ],
)
def test_a_mistake_changes_nothing(text: str, error: str) -> None:
    settings = Settings("quote")
    with pytest.raises(InterfaceError) as caught:
        choose(settings, text)
    assert caught.value.message.startswith(error)
    assert (settings.mode, settings.nullvalue, settings.wrap) == ("quote", "", 0)
