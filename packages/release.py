"""Check the current commit as a release needs it, and leave its packages in dist/ with their checksums.

All checks together take several hours, and need root and a quiet machine. One that fails does not stop the others,
but then no packages are left. The next run for the same commit keeps the checks that have passed, and goes on with the
others. build/release/COMMIT/ has the output of each attempt, and lists them all in checks.txt.
"""

# This runs outside .venv, which some checks make anew. So it uses only the standard library.

import argparse
import hashlib
import os
import re
import runpy
import shlex
import shutil
import subprocess
import sys
import time
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
WORK = Path("build/release")
DIST = Path("dist")

# Those that CI never runs go stale unnoticed, so they come first.
CHECKS = {
    "hosts": "./dev hosts",
    "applications": 'PATH={folder}:"$PATH" ./dev peers -n 3',
    "deb": "./dev deb --test",
    "production": "./dev campaign production",
    "aftermath": 'DQSHELL_TEST_LAUNCHER="env LD_LIBRARY_PATH={folder}" ./dev campaign aftermath',
    "combinations": ".ci/run --rest",
    "ci": ".ci/run",
    "benchmarks": "./dev bench --check {part}",
}

# These need programs that ./dev cannot install. Each runs once for every folder that the option of its name gives.
NEEDS = {
    "applications": "the programs of a current LXD or k8s-dqlite",
    "aftermath": "a build of libdqlite 1.17.1 or 1.18.2",
}
# Without one of these files in the folder, the check would pass on this machine's own programs.
_WANTED_FILES = {
    "applications": ("lxd", "k8s-dqlite"),
    "aftermath": runpy.run_path(str(ROOT / "dqshell/sandbox/node.py"))["LIBRARIES"],
}

_REMARK = re.compile(r"^(?:skipped \(|NOT RUN|FLAKY).*", re.MULTILINE)  # as tests/summary.py writes them


@dataclass
class Step:
    name: str
    command: str
    why_skipped: str = ""


class Record:
    """The attempts at the checks of one commit. A step is known by its command, which has its folder."""

    def __init__(self, commit: str, version: str) -> None:
        self.folder = WORK / commit
        self.file = self.folder / "checks.txt"
        self._passed = self.folder / "passed"
        if not self.folder.exists():
            self.folder.mkdir(parents=True)
            self._passed.touch()
            self.report(f"dqshell {version}, commit {commit}")

    def report(self, line: str) -> None:
        print(line, flush=True)
        with self.file.open("a", encoding="utf-8") as file:
            print(line, file=file)

    def next_attempt(self, step: Step) -> int:
        return len(list(self.folder.glob(f"{step.name}.*.log"))) + 1

    def has_passed(self, step: Step) -> bool:
        return step.command in self._passed.read_text("utf-8").splitlines()

    def keep(self, step: Step) -> None:
        with self._passed.open("a", encoding="utf-8") as file:
            print(step.command, file=file)


def read_arguments() -> argparse.Namespace:
    listing = "\n".join(f"  {name:14}{line.format(folder='FOLDER', part='...')}" for name, line in CHECKS.items())
    parser = argparse.ArgumentParser(
        "./dev release",
        description=__doc__,
        epilog=f"checks:\n{listing}",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    for option, effect in ("--only", "run these now, and the others later"), ("--skip", "release without these"):
        parser.add_argument(
            option, nargs="+", action="extend", default=[], choices=CHECKS, metavar="CHECK", help=effect
        )
    for name, need in NEEDS.items():
        parser.add_argument(
            f"--{name}", nargs="+", action="extend", default=[], type=Path, metavar="FOLDER", help=f"each has {need}"
        )
    arguments = parser.parse_args()
    for name, files in _WANTED_FILES.items():
        if name in arguments.only and not getattr(arguments, name):
            parser.error(f"the check {name} needs --{name}")
        for folder in getattr(arguments, name):
            if not any((folder / file).exists() for file in files):
                parser.error(f"{folder} has no {' or '.join(files)}")
    return arguments


def plan(arguments: argparse.Namespace) -> Iterator[Step]:
    for name, command in CHECKS.items():
        if arguments.only and name not in arguments.only:
            continue
        if name in arguments.skip:
            yield Step(name, command, "--skip names it")
        elif name == "benchmarks":  # they take more than an hour, so they are run and kept one by one
            for part in runpy.run_path(str(ROOT / "tests/bench/check.py"))["GOALS"]:
                yield Step(f"{name}-{part}", command.format(part=part))
        elif name not in NEEDS:
            yield Step(name, command)
        elif folders := getattr(arguments, name):
            for number, folder in enumerate(folders, 1):
                yield Step(f"{name}-{number}", command.format(folder=shlex.quote(str(folder.resolve()))))
        else:
            yield Step(name, command, f"it needs {NEEDS[name]}; see --{name}")


def clean_commit() -> str:
    """The current commit. Exits if the files differ from it, because untracked ones would be packed, too."""
    if not Path(".git").exists():
        sys.exit("No release was made, because this is not a clone. A release is known by its commit.")
    if changes := subprocess.check_output(["git", "status", "--short"], text=True):
        sys.exit(f"No release was made, because these files are not committed:\n{changes.rstrip()}")
    return subprocess.check_output(["git", "rev-parse", "--short=10", "HEAD"], text=True).strip()


def announced_version() -> str:
    """The program's version. Exits unless the changelog begins with it."""
    version: str = runpy.run_path("dqshell/__init__.py")["__version__"]
    headings = re.findall(r"^## .*", Path("CHANGELOG.md").read_text("utf-8"), re.MULTILINE)
    if not re.fullmatch(rf"## \[{re.escape(version)}\] - \d{{4}}-\d\d-\d\d", headings[0]):
        sys.exit(
            f"No release was made, because dqshell/__init__.py has the version {version}, and CHANGELOG.md begins "
            f'with "{headings[0]}". Give both the new version, and the changelog its date.'
        )
    return version


def run(step: Step, record: Record) -> bool:
    """Report how the step ends, and which tests it leaves out. Returns whether it has passed."""
    attempt = record.next_attempt(step)
    log = record.folder / f"{step.name}.{attempt}.log"
    summary = log.with_suffix(".summary")
    summary.touch()
    variables = {**os.environ, "DQSHELL_TEST_SUMMARY": str(summary.resolve())}
    variables.pop("DQSHELL_TEST_LAUNCHER", None)  # each check chooses its own libdqlite
    record.report(f"running {step.name}, attempt {attempt}: {step.command}")  # so that an interrupted one is seen, too
    begun = time.monotonic()
    with log.open("wb") as output:
        done = subprocess.run(
            step.command, shell=True, stdin=subprocess.DEVNULL, stdout=output, stderr=output, env=variables, check=False
        )
    seconds = time.monotonic() - begun
    # .ci/run keeps a summary of its own, and prints it.
    remarks = _REMARK.findall(summary.read_text("utf-8") + log.read_text("utf-8", errors="replace"))
    has_passed = done.returncode == 0 and not any(remark.startswith("NOT RUN") for remark in remarks)
    if has_passed:
        record.report(f"passed  {step.name}, in {seconds:.0f} s")
    else:
        record.report(f"FAILED  {step.name}, after {seconds:.0f} s; see {log}")
    for remark in dict.fromkeys(remarks):
        record.report(f"        {remark}")
    return has_passed


def run_checks(steps: Iterable[Step], record: Record, commit: str) -> None:
    """Run those that have not passed yet. Exits if one has failed, and at once if the files have changed."""
    failed = []
    for step in steps:
        if record.has_passed(step):
            print(f"{step.name} has passed before", flush=True)
        elif step.why_skipped:
            record.report(f"SKIPPED {step.name}, because {step.why_skipped}")
        else:
            has_passed = run(step, record)
            if clean_commit() != commit:
                sys.exit("No release was made, because the commit has changed during the checks.")
            if has_passed:
                record.keep(step)
            else:
                failed.append(step.name)
    if failed:
        sys.exit(f"No release was made, because these checks have failed: {', '.join(failed)}")


def write_checksums(folder: Path) -> None:
    """In the format that `sha256sum --check` reads."""
    lines = [f"{hashlib.sha256(file.read_bytes()).hexdigest()}  {file.name}\n" for file in sorted(folder.iterdir())]
    (folder / "SHA256SUMS").write_text("".join(lines), "utf-8")


def main() -> None:
    arguments = read_arguments()
    steps = list(plan(arguments))
    os.chdir(ROOT)
    commit, version = clean_commit(), announced_version()
    target = DIST / version
    if target.exists():
        sys.exit(f"No release was made, because {target} exists. To make it again, move that folder aside.")
    record = Record(commit, version)
    if arguments.only:
        run_checks(steps, record, commit)
        print("No release was made yet. To go on with the other checks, leave out --only.")
        return

    # The packages come first, so that a broken build does not cost hours.
    packages = record.folder / "packages"
    shutil.rmtree(packages, ignore_errors=True)
    if not run(Step("packages", f"./dev packages {packages}"), record):
        sys.exit("No release was made, because the packages could not be built.")
    run_checks(steps, record, commit)

    shutil.copy(record.file, packages)
    write_checksums(packages)
    DIST.mkdir(exist_ok=True)
    shutil.move(packages, target)
    print(f"{target} has these files:", *sorted(file.name for file in target.iterdir()), sep="\n  ")
    if skipped := [step.name for step in steps if not record.has_passed(step)]:
        print(f"These checks were skipped: {', '.join(skipped)}")


if __name__ == "__main__":
    try:
        main()
    except KeyboardInterrupt:
        sys.exit("No release was made, because it was interrupted.")
