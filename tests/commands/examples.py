"""The examples that all tests which walk the catalog share. A new command needs one line here.

These tests check the JSON, the settings, read-only mode, the footprint, the aftermath, the question, the abbreviations,
and resumed scripts. A command with an example also gets its screen from it (screens/test_screens.py), and its plain
lines in the guides are run (guides/test_examples.py).

A command that needs files or a prepared cluster has a line of its own in each of these tests instead.
"""

from dataclasses import dataclass

from dqshell.commands.framework.catalog import COMMANDS


@dataclass(frozen=True)
class Example:
    """A use that succeeds on a healthy cluster, and leaves it healthy. The tests hold the program to these facts.

    arguments  may have {node}, which is a voter, and {database}, which has a table t
    promised   its abbreviations at the prompt, as in test_abbreviations.py. Never take one away
    changes    it changes something, and finds nothing to do if it is repeated. These examples run in turn on the same
               node, so each must change something that those before it have not
    asks       it asks for the approval of a plan
    """

    name: str
    arguments: str = ""
    promised: str = ""
    changes: bool = False
    asks: bool = False

    @property
    def slug(self) -> str:
        """The name as one word, for files and the ids of tests."""
        return self.name.replace(" ", "-")

    def line(self, node: str, database: str = "d") -> str:
        return f"{self.name} {self.arguments}".format(node=node, database=database).strip()

    def takes(self, flag: str) -> bool:
        return any(flag in option.opts for option in COMMANDS[self.name].load().options)


EXAMPLES = [
    Example("nodes", promised="no[des]"),
    Example("leader", promised="le[ader]"),
    Example("describe", "{node}", promised="de[scribe]"),
    Example("databases"),
    Example("report"),
    Example("profiles"),
    Example("weight", "{node} 7", promised="we[ight]", changes=True),
    Example("transfer", "{node}", promised="tr[ansfer]", changes=True, asks=True),
]

FOOTPRINTS = {use: actions for entry in COMMANDS.values() for use, actions in entry.footprints.items()}
