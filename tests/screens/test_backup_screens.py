"""The screens of backups."""

FILE = "~/backups/shop-2026-01-31.db"


def test_a_backup_and_its_restore(one_node):
    desk = one_node
    desk.prepare("""mkdir backups; dqshell shop "CREATE TABLE people (id INTEGER PRIMARY KEY);
        CREATE TABLE loans (person REFERENCES people ON DELETE CASCADE); INSERT INTO people VALUES (1)" """)
    desk.check("backup", f"dqshell backup {FILE}")
    desk.prepare("mkdir nightly; dqshell backup nightly; touch nightly/shop-20260101T021000Z.db")
    names = [(r"\d{8}T\d{6}Z(_\d)?", "20260131T021000Z")]
    desk.check("backup-keep", "dqshell backup nightly --keep 1", varying=names)
    desk.check("dump", "dqshell dump --leader -o ~/backups", varying=[(r"(?m) \d+$", " 4096")])
    desk.prepare("""dqshell backup - > piped.db; dqshell shop .dump > shop.sql
        dqshell shop "INSERT INTO people VALUES (2); INSERT INTO loans VALUES (2)" """)
    desk.check("backup-verify", f"dqshell backup --verify {FILE}", "dqshell backup --verify piped.db")
    desk.check("diff", f"dqshell diff {FILE} shop", f"dqshell diff {FILE} shop --table people")
    desk.check(
        "sql-dry-run",
        'dqshell shop --dry-run "ALTER TABLE people ADD born DATE; DELETE FROM people WHERE id = 2"',
        'dqshell shop --dry-run "PRAGMA foreign_keys=OFF; DELETE FROM people"',
        varying=[(r"(?s)\sThe\sserver's\sSQLite.*?newer\sSQL\.", "")],
    )
    desk.check("restore-sql", "dqshell restore shop.sql shop")
    desk.check("restore-table-refused", f"dqshell restore --force {FILE} shop --table people")
    desk.check("restore-table", f"dqshell restore --force {FILE} shop --table people --table loans", "y")
    desk.check("restore-dry-run", f"dqshell restore --force --dry-run {FILE} shop")
    desk.check("restore", f"dqshell restore --force {FILE} shop", "y")
