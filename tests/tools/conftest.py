"""The tools' commands run on the same clusters as the shell's."""

from tests.cli.conftest import on_sim, servers, sim

__all__ = ["on_sim", "servers", "sim"]
