"""Alembic does on a cluster what it does on SQLite, with the env.py that it writes itself."""

import io
import logging.config

import pytest
import sqlalchemy as sa
from alembic import command
from alembic.config import Config
from alembic.migration import MigrationContext
from alembic.operations import Operations

pytestmark = pytest.mark.slow


def models(step):
    metadata = sa.MetaData()
    more = [sa.Column("admin", sa.Boolean, nullable=False, server_default="0")] if step > 1 else []
    sa.Table(
        "users",
        metadata,
        sa.Column("id", sa.Integer, primary_key=True),
        sa.Column("boss", sa.ForeignKey("users.id", ondelete="SET NULL")),
        sa.Column("name", sa.Text, nullable=step == 1),
        sa.Column("born", sa.Date),
        *more,
    )
    for name, action in ("orders", "CASCADE"), ("bills", None), *[("audit", "CASCADE")] * (step > 1):
        sa.Table(name, metadata, sa.Column("user", sa.ForeignKey("users.id", ondelete=action)))
    return metadata


class Project:
    def __init__(self, home, url):
        home.mkdir()
        command.init(Config(home / "alembic.ini", stdout=io.StringIO()), str(home / "migrations"))
        self.config = Config(home / "alembic.ini", stdout=io.StringIO())
        self.config.set_main_option("sqlalchemy.url", url)
        env = home / "migrations" / "env.py"
        text = env.read_text().replace("target_metadata = None", "target_metadata = config.attributes.get('models')")
        env.write_text(text.replace("connection=connection,", "connection=connection, render_as_batch=True,"))
        self.engine = sa.create_engine(url, poolclass=sa.NullPool)

    def generate(self, step):
        self.config.attributes["models"] = models(step)
        return command.revision(self.config, autogenerate=True)

    def write_revision(self, steps):
        with open(command.revision(self.config).path, "a") as script:
            script.write(f"\ndef upgrade():{steps}")

    def migrate(self, steps):
        self.write_revision(steps)
        command.upgrade(self.config, "head")

    def begin(self):
        self.generate(1)
        command.upgrade(self.config, "head")
        with self.engine.begin() as connection:
            connection.exec_driver_sql("INSERT INTO users VALUES (1, NULL, 'a', '2000-01-02'), (2, 1, 'b', NULL)")
            connection.exec_driver_sql("INSERT INTO orders VALUES (1), (2)")
            connection.exec_driver_sql("INSERT INTO bills VALUES (2)")

    def rows(self):
        tables = sorted({*sa.inspect(self.engine).get_table_names()} - {"alembic_version"})
        with self.engine.connect() as connection:
            return {table: connection.exec_driver_sql(f"SELECT * FROM {table}").all() for table in tables}


@pytest.fixture
def projects(cluster, database, tmp_path, monkeypatch):
    monkeypatch.setattr(logging.config, "fileConfig", lambda _: None)
    ours = Project(tmp_path / "ours", f"dqlite://{cluster.addresses[0]}/{database}?create=true&exactly_once=true")
    both = ours, Project(tmp_path / "theirs", f"sqlite:///{tmp_path}/file")
    for project in both:
        project.begin()
    return both


def test_generated_migrations_keep_all_rows_up_and_down(projects):
    seen = []
    for project in projects:
        project.generate(2)
        command.upgrade(project.config, "head")
        command.check(project.config)  # raises if autogenerate would change anything
        upgraded = project.rows()
        command.downgrade(project.config, "-1")
        seen.append((upgraded, project.rows()))
    assert seen[0] == seen[1]
    assert seen[0][1]["orders"] == [(1,), (2,)]


def test_a_migration_may_write_first_and_set_the_pragma_itself(projects, caplog):
    steps = """
    op.get_bind().exec_driver_sql("UPDATE users SET name = upper(name)")
    op.execute("PRAGMA foreign_keys=OFF")
    with op.batch_alter_table("users") as batch:
        batch.alter_column("name", nullable=False)
    op.execute("PRAGMA foreign_keys=ON")
    """
    for project in projects:
        project.migrate(steps)
    assert projects[0].rows() == projects[1].rows()
    assert "no effect" in caplog.text


def test_a_migration_may_have_an_autocommit_block(projects):
    steps = """
    with op.get_context().autocommit_block():
        op.execute("UPDATE users SET name = upper(name)")
    with op.batch_alter_table("users") as batch:
        batch.alter_column("name", nullable=False)
    """
    for project in projects:
        project.migrate(steps)
    assert projects[0].rows() == projects[1].rows()


@pytest.mark.parametrize("block", ["if True:", "with op.get_context().autocommit_block():"])
def test_a_migration_that_leaves_rows_without_a_parent_names_their_table(block, projects, caplog):
    project = projects[0]
    for steps in 'op.execute("DELETE FROM bills")', 'op.execute("DELETE FROM users WHERE id = 2")':
        assert "parent" not in caplog.text
        project.migrate(f"\n    {block}\n        {steps}")
    [warning] = [message for message in caplog.messages if "parent" in message]
    assert "orders has 1 row without a parent in users" in warning


def test_a_revision_that_fails_leaves_nothing_and_the_one_before_it_stays(projects):
    project = projects[0]
    for steps in 'op.drop_table("bills")', 'op.drop_table("orders"); op.execute("nonsense")':
        project.write_revision(steps)
    with pytest.raises(sa.exc.DBAPIError):
        command.upgrade(project.config, "head")
    assert list(project.rows()) == ["orders", "users"]


def alter(connection):
    with Operations(MigrationContext.configure(connection)).batch_alter_table("users") as batch:
        batch.alter_column("name", nullable=False)


@pytest.mark.parametrize("pool", [sa.QueuePool, sa.StaticPool, sa.SingletonThreadPool])
def test_the_application_never_gets_a_connection_without_foreign_keys(pool, projects):
    engine = sa.create_engine(projects[0].engine.url, poolclass=pool)
    with engine.begin() as connection:
        alter(connection)
    with engine.connect() as connection:
        assert connection.exec_driver_sql("PRAGMA foreign_keys").scalar() == 1
    engine.dispose()
    assert projects[0].rows() == projects[1].rows()


def test_a_batch_in_a_transaction_that_has_written_changes_nothing(projects):
    with projects[0].engine.connect() as connection:
        connection.exec_driver_sql("DELETE FROM bills")
        with pytest.raises(sa.exc.DBAPIError, match="orders"):
            alter(connection)
    assert projects[0].rows() == projects[1].rows()
