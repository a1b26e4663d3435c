"""Find the git commit that this copy of dqshell was made from, for --version and for bug reports.

A built package has the commit in a file, and in a clone, git tells it. The build of packages runs this module, too,
so it uses only the standard library.
"""

import pkgutil
import subprocess
from pathlib import Path

COMMIT_FILE = "COMMIT"  # in the package of a build that was made from a clone


def commit() -> str:
    """The commit that the running program was made from; "" if that is not known."""
    try:
        return (pkgutil.get_data("dqshell", COMMIT_FILE) or b"").decode().strip()
    except OSError:
        return commit_of(Path(__file__).parent.parent)


def commit_of(root: Path) -> str:
    """The commit of a clone, with ".modified" if files were changed since; "" if it is no clone, or git fails."""
    if not (root / ".git").exists():  # otherwise, git would answer for a repository around it
        return ""
    # --no-optional-locks keeps git from rewriting its index. Under sudo, the rewritten index would belong to root.
    git = ["git", "--no-optional-locks", "-C", str(root)]
    try:
        head = subprocess.run([*git, "rev-parse", "--short=10", "HEAD"], capture_output=True, check=True)
        changes = subprocess.run([*git, "status", "--porcelain", "-uno"], capture_output=True, check=True)
    except OSError, subprocess.CalledProcessError:
        return ""
    name = head.stdout.decode().strip()
    if changes.stdout:
        return f"{name}.modified"
    return name
