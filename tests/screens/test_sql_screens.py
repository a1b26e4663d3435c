"""The screens of SQL, and of a database's size and history."""

import pytest

from dqshell.driver import Session
from dqshell.driver.sessions.exactly_once.journal import Doubt, Journal
from dqshell.driver.sessions.exactly_once.token import CREATE, CommitToken, begin_session

NODE = "~/.local/state/dqshell/sandbox/node1"
SHOP = """dqshell shop "
    CREATE TABLE products(id INTEGER PRIMARY KEY, name TEXT, price REAL, stock INTEGER);
    CREATE TABLE order_items(id INTEGER PRIMARY KEY, product REFERENCES products ON DELETE CASCADE);
    CREATE TABLE complaints(item REFERENCES order_items ON DELETE SET NULL);
    WITH n(i) AS (SELECT 1 UNION SELECT i + 1 FROM n LIMIT 6000)
        INSERT INTO products SELECT i, 'Green tea no. ' || i, 12.5, 40 FROM n;
    INSERT INTO order_items VALUES (1, 1); INSERT INTO complaints VALUES (1)" """
# Releases differ in the entries that they write by themselves.
ENTRIES = [
    (r"(?m)^\d+  [~<]?\d[\d: .-]{7,39}?  ", "12  ~02:10:00  "),
    (r"([Ee]ntry|from|to|--undo)(\s+)\d\d?\b", r"\1\g<2>12"),
    (r"(?s), and\s+so\s+at\s+least\s+since.*?last\s+entry", ""),  # only if the log was written for over a second
    (r"\d+(\s+)seconds?", r"5\1seconds"),
]


@pytest.mark.servers(since="1.18.3")
def test_vacuum(one_node):
    desk = one_node
    desk.prepare('dqshell shop "CREATE TABLE old (a); DROP TABLE old"')
    desk.check("vacuum", "dqshell shop VACUUM", most_words=60)
    desk.check("size-after-vacuum", "dqshell size")


def test_sql(one_node):
    desk = one_node
    desk.prepare(SHOP)
    desk.check("sql", 'dqshell sql shop "SELECT id, name, stock FROM products LIMIT 2"')
    desk.check("size", "dqshell size")
    (desk.home / "spring-prices.sql").write_text("UPDATE books SET title = 'Eden';\nUPDATE products SET prize = 11;\n")
    desk.check("sql-failed-script", "dqshell shop --read ~/spring-prices.sql")
    desk.type("dqshell shop")
    desk.check("sql-question", "DROP TABLE products;", "n")
    desk.type(".quit")
    desk.check("settle-nothing", "dqshell settle")

    # As a program leaves them that was killed after its COMMIT.
    token = CommitToken("5f0c2d9be1a74c38a6d07e41b92f8c53", 17)
    with Session(desk.addresses[:1], "shop") as session:
        session.run(CREATE)
        session.run(*begin_session(token.session, "margaret.hughes@billing-01, pid 48213"))
        session.run(token.advance)
    sql = "UPDATE products SET stock = stock - 1 WHERE id = 4711"
    doubt = Doubt(token, sql, "shop", desk.addresses[:1], [(member.id, member.address) for member in session.members])
    Journal(f"{desk.home}/.local/state/dqshell/doubts").add(doubt)
    desk.check("sessions", "dqshell sessions")
    desk.check("settle", "dqshell settle")
    desk.check("sessions-remove", "dqshell sessions --remove 5f0c", "y")


def test_history_and_archive(one_node):
    desk = one_node
    desk.prepare(SHOP)
    desk.prepare('dqshell shop "UPDATE products SET price = 0; UPDATE products SET stock = 39 WHERE id = 7"')
    history = f"dqshell history shop --directory {NODE}"
    desk.check("history", f"{history} --last 2", varying=ENTRIES)
    assert desk.type(f"{history} -q --last 2 | wc -l").split()[-1] == "6001"

    desk.prepare('dqshell shop "UPDATE products SET price = 1 WHERE id < 4"')
    desk.type(f"entry=$({history} -q --last 1 | cut -d' ' -f1 | uniq)")
    desk.prepare(
        'dqshell shop "UPDATE products SET stock = 3 WHERE id = 1; UPDATE products SET price = 9 WHERE id = 2"'
    )
    desk.check("history-undo", f"{history} --undo $entry | dqshell shop", varying=ENTRIES)
    desk.check("history-undo-partial", f"{history} --undo $entry --partial | dqshell shop")

    varying = [*ENTRIES, (r"[\d.]+(\s+)KB", r"80.0\1KB"), (r"\d+(\s+)new", r"12\1new")]
    desk.check("archive", f"dqshell archive {NODE} ~/shop-archive", varying=varying)
    desk.check("archive-verify", "dqshell archive --verify ~/shop-archive", varying=varying)
