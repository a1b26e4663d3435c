"""Play scenes with dqshell, and by hand if that harms the cluster: dqshell must never do worse.

Patterns choose the scenes by their names, as in 'upgrade/*/tour', 'lxd/4/*' or 'mistakes/*'; --list shows the names.
Those of lxd need root, and run the lxd and lxc on PATH; those of incus also need incus and incusd. The exit code
is 1 if dqshell did worse than the twin, if a command ended otherwise than expected, or if no scene could be played.
"""

import argparse
import sys
import traceback
from fnmatch import fnmatchcase
from functools import partial
from pathlib import Path

import pytest

from tests.aftermath.client import Failure
from tests.campaigns import table
from tests.conftest import ROOT
from tests.peers.conftest import lxd_release
from tests.soak import runner

from . import clients, looking, lxd, mistakes, upgrades
from .scene import MISBEHAVED, WORSE, Scene, judge

_NOT_PLAYED = "not played"


def all_scenes(
    seeds: range = range(300), releases: tuple[str, str] | None = None, named: dict[str, str] | None = None
) -> dict[str, Scene]:
    """The scenes by their names. Debian's releases give way to an old and a new one, and in mistakes to `named`."""
    named = named or {"trixie": "trixie", "forky": "forky"}
    steps = {"old-new": releases} if releases else upgrades.UPGRADES
    scenes = [scene for title, (old, new) in steps.items() for scene in upgrades.scenes(title, old, new)]
    scenes += [clients.scene(seed, releases[1] if releases else "forky") for seed in seeds]
    scenes += looking.scenes(releases[1] if releases else "forky")
    scenes += [mistakes.scene(title, release, seed) for seed in seeds for title, release in named.items()]
    scenes += lxd.scenes()
    return {scene.name: scene for scene in scenes}


def _play(options: argparse.Namespace, scene: Scene) -> runner.Report:
    family = scene.name.partition("/")[0]
    try:
        report = judge(scene, options.source.resolve(), both=options.both)
    except pytest.skip.Exception as reason:
        return runner.Report(f"{scene.name} ({reason})", family, _NOT_PLAYED, False)
    except Failure, OSError:  # the other scenes of a long campaign are still worth playing
        return runner.Report(scene.name, family, "BROKE OFF", True, traceback.format_exc())
    name = f"{scene.name}, {report.harm}" if report.harm else scene.name
    return runner.Report(name, family, report.verdict, report.verdict in (WORSE, MISBEHAVED), str(report))


def _named_release(text: str) -> tuple[str, str]:
    name, _, release = text.partition("=")
    if " " in name or "/" in name:
        raise argparse.ArgumentTypeError("a launcher needs a name, as in '1.18.2=env LD_LIBRARY_PATH=...'")
    return name, release or name


def _parser() -> argparse.ArgumentParser:
    parser = table.parser("twin", __doc__)
    parser.set_defaults(runs=table.CAMPAIGNS["twin"].amount)
    parser.add_argument("patterns", nargs="*", default=["*"], metavar="PATTERN", help="the scenes (default: all)")
    parser.add_argument("--list", action="store_true", help="only print their names")
    parser.add_argument("--source", type=Path, default=ROOT, metavar="TREE", help="of another dqshell")
    parser.add_argument("--releases", nargs=2, metavar=("OLD", "NEW"), help="each system, trixie, forky or a launcher")
    parser.add_argument(
        "--on",
        action="append",
        default=[],
        type=_named_release,
        metavar="[NAME=]RELEASE",
        help="a release for the mistakes; repeatable (default: trixie and forky)",
    )
    parser.add_argument("--seed", type=int, default=0, help="the first seed of clients and mistakes (default: 0)")
    parser.add_argument("--runs", type=int, help="the number of these seeds (default: %(default)s)")
    parser.add_argument("--both", action="store_true", help="play each scene by hand, too")
    runner.add_ways_to_run(parser, workers=3)
    return parser


def main(arguments: list[str]) -> int:
    parser = _parser()
    options = parser.parse_intermixed_args(arguments)
    known = all_scenes(range(options.seed, options.seed + options.runs), options.releases, dict(options.on))
    names = []
    for pattern in options.patterns:
        names += [name for name in known if fnmatchcase(name, pattern)] or parser.error(f"no scene is named {pattern}")
    if options.list:
        print("\n".join(names))
        return 0

    reports = runner.run([known[name] for name in names], partial(_play, options), options)
    played = [report for report in reports if report.verdict != _NOT_PLAYED]
    if any(report.row == "lxd" for report in played):
        print(f"The release of LXD was {lxd_release()}.")
    print(f"{len(played)} of {len(names)} scenes were played")
    return runner.summarize(played)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
