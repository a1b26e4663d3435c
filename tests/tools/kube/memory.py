"""Kubernetes' table in SQLite's memory, for the code that plans and writes changes."""

import json
import sqlite3
from types import SimpleNamespace

from dqshell.applications import PLAIN
from dqshell.cluster.status.cluster_view import View
from dqshell.tools.kube.kine import SessionKine
from dqshell.tools.kube.kine_findings import health_findings
from dqshell.tools.kube.sources import KineSource
from dqshell.tools.kube.writing import plans
from dqshell.tools.kube.writing.declared import ObjectState
from dqshell.tools.kube.writing.draft import Draft
from dqshell.tools.kube.writing.statements import WriteResult, write
from dqshell.tools.kube.writing.undeletion import undeletion
from tests.tools.kube.table import ENCRYPTED, OLD_PAIR, Table, encode, key_of


class Memory(Table):
    """The methods of `Table` write as Kubernetes does. `kine` is our own way to the table."""

    def __init__(self):
        self.connection = sqlite3.connect(":memory:", isolation_level=None, check_same_thread=False)  # for __del__
        super().__init__(lambda sql, params: self.connection.execute(sql, params).fetchall(), OLD_PAIR)
        self.statements = []  # for each of ours that has written something, its keys
        self.before_statement = lambda: None
        network = SimpleNamespace(application=PLAIN)
        self.kine = SessionKine(SimpleNamespace(run=self._answer, is_missing=lambda: False, network=network))

    def __del__(self):
        self.connection.close()

    def _answer(self, sql, params=()):
        assert len(params) <= 255  # the limit of old servers
        is_write = sql.split()[0] == "INSERT"
        if is_write:
            self.before_statement()
        last = self.revision()
        cursor = self.connection.execute(sql, params)
        rows = cursor.fetchall()
        if is_write and cursor.rowcount:
            self.statements.append([name for (name,) in self.run("SELECT name FROM kine WHERE id > ?", (last,))])
        return SimpleNamespace(fetchall=lambda: rows, rows_affected=cursor.rowcount, last_insert_id=cursor.lastrowid)

    def health(self):
        """What `health` finds in the table."""
        return health_findings(SimpleNamespace(query=self._answer), View([]))

    def draft(self, *, create=(), change=(), delete=(), cancel=()):
        """A draft with these steps. An object that is created replaces the one that has its key."""
        draft = Draft(self.kine)
        for obj in create:
            draft.create(state(obj), draft.present(key_of(obj)))
        for obj in change:
            draft.change(draft.present(key_of(obj)), state(obj), lambda _, obj=obj: encode(obj))
        for obj in delete:
            draft.delete(draft.present(key_of(obj)))
        for obj in cancel:
            draft.cancel(draft.present(key_of(obj)))
        return draft

    def plan(self, *, may_erase=False, **steps):
        return plans.plan(self.draft(**steps), may_erase)

    def carry_out(self, plan, written=None):
        written = written or WriteResult()
        write(self.kine, plan.groups, written, lambda _: None)
        return written


def undeleting(table, obj, source=None, **facts):
    """The draft of `kube undelete`. `facts` are those of its KineSource."""
    origin = KineSource((source or table).kine, is_running=source is None, **facts)
    return undeletion(table.kine, origin, key_of(obj))


def state(obj):
    return ObjectState(key_of(obj), encode(obj))


def as_json(obj):
    """The value of an object in JSON, as the API server writes it."""
    return json.dumps(obj, ensure_ascii=False, separators=(",", ":")).encode()


def keys(*objects):
    return [key_of(obj) for obj in objects]


def chosen(draft):
    return sorted(f"{step.action.value} {step.key.name}" for step in draft.steps.values())


class Gone:
    """In a history: the tombstones of these objects."""

    def __init__(self, *objects):
        self.objects = objects


COMPACTION = object()


def table_with(*history):
    """A table after these events: objects that are written, Gone, and COMPACTION."""
    table = Memory()
    for event in history:
        if event is COMPACTION:
            table.compact()
        elif isinstance(event, Gone):
            table.delete(*event.objects)
        else:
            table.put(event)
    return table


def with_json(table, *objects):
    for obj in objects:
        table.write(key_of(obj), as_json(obj))
    return table


def with_encrypted(table, *objects):
    for obj in objects:
        table.write(key_of(obj), ENCRYPTED)
    return table
