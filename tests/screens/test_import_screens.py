"""The screens of import and export."""

from __future__ import annotations


def test_import_and_export(one_node):
    (one_node.home / "people.csv").write_text("name,born\nAda,1815\nAlan,1912\n")
    one_node.check("import", "dqshell import people.csv")
    one_node.check("export", "dqshell export people people.json")
