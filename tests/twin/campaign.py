"""Play scenes with dqshell, and by hand if that harms the cluster: dqshell must never do worse.

Patterns choose the scenes by their names, as in 'upgrade/*/tour', 'lxd/4/*' or 'clients/*'; --list shows the names.
Those of lxd need root and what ./dev peers installs; those of incus also need incus and incusd on PATH. The exit code
is 1 if dqshell did worse than the twin, if a command ended otherwise than expected, or if no scene could be played.
"""

from __future__ import annotations

import argparse
import compileall
import subprocess
import sys
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from fnmatch import fnmatchcase
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from tests.conftest import ROOT

from . import clients, looking, lxd, upgrades
from .scene import BOTH_FAIL, MISBEHAVED, SOUND, WORSE, Report, Scene, judge


def all_scenes(seeds: range = range(300), releases: tuple[str, str] | None = None) -> dict[str, Scene]:
    """The scenes by their names. `releases`: an old and a new one, instead of Debian's."""
    steps = {"old-new": releases} if releases else upgrades.UPGRADES
    scenes = [scene for title, (old, new) in steps.items() for scene in upgrades.scenes(title, old, new)]
    scenes += [clients.scene(seed, releases[1] if releases else "forky") for seed in seeds]
    scenes += looking.scenes(releases[1] if releases else "forky")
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
    is_plain = report.verdict == SOUND and not any(report.by_hand) and not options.verbose
    print(f"{scene.name}: {SOUND}" if is_plain else report, flush=True)
    return report


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser("./dev soak --twin", description=__doc__)
    parser.add_argument("patterns", nargs="*", default=["*"], metavar="PATTERN", help="the scenes (default: all)")
    parser.add_argument("--list", action="store_true", help="only print their names")
    parser.add_argument("--commit", help="run the dqshell of this commit, instead of the working tree's")
    parser.add_argument("--releases", nargs=2, metavar=("OLD", "NEW"), help="each system, trixie, forky or a launcher")
    parser.add_argument("--seed", type=int, default=0, help="the first seed of the clients' scenes (default: 0)")
    parser.add_argument("--runs", type=int, default=300, help="the number of these seeds (default: 300)")
    parser.add_argument("--both", action="store_true", help="play each scene by hand, too")
    parser.add_argument("--workers", type=int, default=3, help="scenes at a time (default: 3, for two cores)")
    parser.add_argument("--verbose", action="store_true", help="print what dqshell said in sound scenes, too")
    return parser


def main(arguments: list[str]) -> int:
    parser = _parser()
    options = parser.parse_intermixed_args(arguments)
    known = all_scenes(range(options.seed, options.seed + options.runs), options.releases)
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
    for verdict in SOUND, BOTH_FAIL, WORSE, MISBEHAVED:
        print(f"{verdicts[verdict]:5} {verdict}")
    if options.both:
        print(f"By hand, {sum(bool(report.by_hand[0]) for report in reports)} failed at the first try.")
    return 1 if verdicts[WORSE] or verdicts[MISBEHAVED] or not reports else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
