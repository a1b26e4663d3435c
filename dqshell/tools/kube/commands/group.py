"""The command `kube` itself, which only leads to its subcommands."""

import click

from ....commands.framework.call import Call
from ....commands.framework.options import connection_options
from ....commands.framework.parsing import Command, ValueKind
from ....errors import InterfaceError
from . import kube_options


@click.command(cls=Command)
@click.argument("words", type=ValueKind("WORD"), nargs=-1, metavar="COMMAND")
@kube_options.namespace_option
@kube_options.source_options
@connection_options
def kube(call: Call, *words: str) -> None:
    """Work with the objects of Kubernetes directly in the datastore of MicroK8s or Canonical Kubernetes. No API server
    is needed.

    Resources, their short names, and the options -n and -A work as in kubectl. The commands that only read also accept
    --directory, so you can use them while the cluster is down.

    Examples:
      sudo dqshell -C microk8s kube top
      dqshell kube get pods -A --directory backup.db
    """
    advice = "Its commands are top, get, history, export, delete, undelete and restore."
    if words:
        raise InterfaceError(f"kube has no command {words[0]!r}", advice=advice)
    raise InterfaceError("kube needs a command", advice=advice)
