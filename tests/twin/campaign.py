"""Play scenes with dqshell, and by hand if that harms the cluster: dqshell must never do worse.

Patterns choose the scenes by their names, as in 'upgrade/*/tour', 'lxd/4/*' or 'mistakes/*'; --list shows the names.
Those of lxd need root, and run the lxd and lxc on PATH; those of incus also need incus and incusd. The exit code
is 1 if dqshell did worse than the twin, if a command ended otherwise than expected, or if no scene could be played.
"""

from __future__ import annotations

import argparse
import compileall
import subprocess
import sys
import time
import traceback
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from fnmatch import fnmatchcase
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from tabulate import tabulate

from tests.aftermath.client import Failure
from tests.conftest import ROOT
from tests.peers.conftest import lxd_release

from . import clients, looking, lxd, mistakes, upgrades
from .harm import Harm
from .scene import BOTH_FAIL, MISBEHAVED, SOUND, WORSE, Report, Scene, judge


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


def _check_out(commit: str, directory: Path) -> Path:
    archive = subprocess.run(["git", "archive", commit, "dqshell"], cwd=ROOT, stdout=subprocess.PIPE, check=True)
    subprocess.run(["tar", "-x"], cwd=directory, input=archive.stdout, check=True)
    compileall.compile_dir(directory, quiet=1)
    return directory


def _play(source: Path, options: argparse.Namespace, scene: Scene) -> Report | None:
    try:
        report = judge(scene, source, both=options.both)
    except pytest.skip.Exception as reason:
        print(f"{scene.name}: not played: {reason}", flush=True)
        return None
    except (Failure, OSError) as error:  # the other scenes of a long campaign are still worth playing
        report = Report(scene.name, Harm(), [f"the scene broke off: {error}"], traceback.format_exc().splitlines())
    if options.verbose or report.verdict in (WORSE, MISBEHAVED):
        print(report, flush=True)
    elif report.harm or any(report.by_hand):
        print(replace(report, transcript=[]) if scene.expects_harm else report, flush=True)
    else:
        print(f"{scene.name}: {SOUND}", flush=True)
    return report


def _print_losses(releases: dict[str, list[Report]]) -> None:
    """Of several tries by hand, the last one counts, since it has decided the verdict."""

    def spread(harms: list[Harm]) -> str:
        losses = Counter(harm.lost_voters for harm in harms)
        return " / ".join(str(losses[count]) for count in range(4))

    rows = [
        [
            release,
            len(reports),
            spread([report.harm for report in reports]),
            spread([report.by_hand[-1] for report in reports if report.by_hand]),
            sum(report.verdict == WORSE for report in reports),
        ]
        for release, reports in releases.items()
    ]
    print("\nRuns that lost 0 / 1 / 2 / 3 voters:")
    print(tabulate(rows, ["release", "runs", "with dqshell", "by hand, if played", "worse"], disable_numparse=True))


def _named_release(text: str) -> tuple[str, str]:
    name, _, release = text.partition("=")
    if " " in name or "/" in name:
        raise argparse.ArgumentTypeError("a launcher needs a name, as in '1.18.2=env LD_LIBRARY_PATH=...'")
    return name, release or name


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser("./dev soak --twin", description=__doc__)
    parser.add_argument("patterns", nargs="*", default=["*"], metavar="PATTERN", help="the scenes (default: all)")
    parser.add_argument("--list", action="store_true", help="only print their names")
    parser.add_argument("--commit", help="run the dqshell of this commit, instead of the working tree's")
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
    parser.add_argument("--runs", type=int, default=300, help="the number of these seeds (default: 300)")
    parser.add_argument("--both", action="store_true", help="play each scene by hand, too")
    parser.add_argument("--workers", type=int, default=3, help="scenes at a time (default: 3, for two cores)")
    parser.add_argument("--verbose", action="store_true", help="print what dqshell said in sound scenes, too")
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

    begun = time.monotonic()
    with TemporaryDirectory() as directory, ThreadPoolExecutor(options.workers) as pool:
        source = _check_out(options.commit, Path(directory)) if options.commit else ROOT
        played = pool.map(partial(_play, source, options), [known[name] for name in names])
        reports: list[Report] = []
        try:
            reports.extend(report for report in played if report)
        except KeyboardInterrupt:
            print("The scenes that have begun are being finished.", flush=True)
    verdicts = Counter(report.verdict for report in reports)
    print(f"\n{len(reports)} of {len(names)} scenes were played, in {time.monotonic() - begun:.0f} s")
    if any(report.name.startswith("lxd/") for report in reports):
        print(f"The release of LXD was {lxd_release()}.")
    for verdict in SOUND, BOTH_FAIL, WORSE, MISBEHAVED:
        print(f"{verdicts[verdict]:5} {verdict}")
    if options.both:
        print(f"By hand, {sum(bool(report.by_hand[0]) for report in reports)} failed at the first try.")
    releases: dict[str, list[Report]] = {}
    for report in reports:
        if release := known[report.name].release:
            releases.setdefault(release, []).append(report)
    if releases:
        _print_losses(releases)
    return 1 if verdicts[WORSE] or verdicts[MISBEHAVED] or not reports else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
