"""Let programs and pickles find the public classes and functions in the modules in which earlier releases had them."""

from __future__ import annotations

import sys
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType

_PACKAGE = "dqshell.driver"

_ADVICE = ("absent", "conflicts", "finding", "last_resort", "next_steps", "outage")
_COST = ("catalog", "estimate", "loops", "nests", "outline", "plan", "samples", "table_sizes")

# Maps each former module to the modules that have its contents today. If several of those define the same name, the
# last definition is used.
MOVED = {
    "connection": (".node.connection",),
    "cost": (),
    **{f"cost.{name}": (f"..sql.cost.{name}",) for name in _COST},
    "dbapi": (".pep249", ".pep249.connection"),
    "leader": (".routing.cluster_identity", ".routing.no_leader", ".routing.leader"),
    "link": (".routing.link",),
    "network": (".routing.network",),
    "reply": (".routing.reply",),
    "result": (".routing.reply",),
    **{f"routing.{name}": (f".routing.advice.{name}",) for name in _ADVICE},
    "rows": ("..wire.rows",),
    "session": (".sessions.session",),
    "signals": (".node.signals",),  # the pickle of an interrupted statement's error names it
    "transactions": (".pep249.transactions",),
    "transport.credentials": (".transport.dial",),
}


class _Importer:
    """An import hook that makes each former module, and fills it with the public names of its present modules.

    The hook is the last one in `sys.meta_path`, so Python asks it only for modules that do not exist.
    """

    def find_spec(self, name: str, _path: object = None, _target: object = None) -> ModuleSpec | None:
        if name.startswith(f"{_PACKAGE}.") and _short(name) in MOVED:
            is_package = any(former.startswith(f"{_short(name)}.") for former in MOVED)
            # This class is no importlib.abc.Loader, because that is slow to import.
            return ModuleSpec(name, self, is_package=is_package)  # type: ignore[arg-type]
        return None

    def create_module(self, _spec: ModuleSpec) -> None:
        """An ordinary module will do."""

    def exec_module(self, module: ModuleType) -> None:
        for path in MOVED[_short(module.__name__)]:
            contents = vars(import_module(path, _PACKAGE))
            vars(module).update({name: value for name, value in contents.items() if not name.startswith("_")})


def _short(name: str) -> str:
    return name.removeprefix(f"{_PACKAGE}.")


sys.meta_path.append(_Importer())
