"""An abbreviation of a dot-command keeps the meaning that it had in any release."""

import pytest

from dqshell.commands.framework.dot_command import DotCommandSpec, named
from dqshell.commands.prompt.dot_catalog import COMMANDS
from tests.commands.examples import EXAMPLES

# As the releases themselves resolve them. Any part of what is in brackets may be left out. Only ever add to this.
PROMISED = """
    ad[d] as[sign] bac[kup] bai[l] ch[anges] cl[uster] com[pare] co[nnect] da[tabases] di[ff] dr[ain]
    du[mp]
    ec[ho] ed[it] eq[p] exc[el] ex[it] head[ers] heal[th] hel[p] im[port] in[dexes] la[st] lo[g] m[ode]
    model[s] nu[llvalue] on[ce] ou[tput] pa[rameter] pl[an] pr[int] que[ry-models] q[uit] rea[d] rec[onnect]
    ref[erences] rem[ove] res[tore] ro[lling-restart] ru[n] sa[ve] sc[hema] sep[arator] set she[ll] sho[w] si[ze]
    sy[stem] t[ables] timeo[ut] timer un[drain] us[e] wa[tch] wi[dth]
"""
PROMISED += " ".join(example.promised for example in EXAMPLES)
IRREGULAR = {"h": "headers", "indices": "indexes"}


def meanings() -> dict[str, str]:
    found = dict(IRREGULAR)
    for entry in PROMISED.split():
        shortest, _, rest = entry.rstrip("]").partition("[")
        found.update({shortest + rest[:length]: shortest + rest for length in range(len(rest) + 1)})
    return found


@pytest.mark.parametrize("has_more", [False, True])
def test_abbreviations_keep_their_meaning_when_commands_are_added(has_more: bool) -> None:
    commands = dict(COMMANDS)
    if has_more:
        commands.update({f"{name}-new": DotCommandSpec(f"{name}-new", "Also", print) for name in COMMANDS})
    assert {short: named(commands, short).name for short in meanings()} == meanings()


def test_every_command_has_its_abbreviations_promised() -> None:
    """Those of a new command go into examples.py, or into PROMISED if only the prompt has it."""
    assert set(meanings().values()) == set(COMMANDS)
