"""The screens of import and export."""

FILES = {
    "people.csv": "name,born\nAda,1815\nAlan,1912\n",
    "orders-2026-01.csv": "customer,postcode,price\nAda,01067,12.50\nAlan,80331,3.00\n",
    "more-people.csv": "Year of birth,Name\n1906,Grace\n",
    "prices.csv": "id,price\n3,4.5\n1,12.5\n2,3\n",
    "names.csv": "name,price\nPencil,1.5\n",
}
PRODUCTS = "CREATE TABLE products(id INTEGER PRIMARY KEY, name, price); INSERT INTO products(id) VALUES (1), (2)"


def test_import_and_export(one_node):
    for name, text in FILES.items():
        (one_node.home / name).write_text(text)
    one_node.prepare(f"dqshell shop '{PRODUCTS}'")
    one_node.check("import", "dqshell import people.csv")
    one_node.check("export", "dqshell export people people.json")
    one_node.check("import-types", "dqshell import orders-2026-01.csv -H")
    one_node.check("import-header", "dqshell import more-people.csv people")
    one_node.check("import-two-files", "dqshell import *people.csv --table people -H")
    one_node.check("import-duplicate", "dqshell import prices.csv products -H")
    one_node.check("import-update", "dqshell import prices.csv products -H --on-conflict update")
    one_node.check("import-no-key", "dqshell import names.csv products -H --on-conflict update")
    one_node.check("export-no-table", "dqshell export shop products.csv")
