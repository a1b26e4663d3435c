"""The screens of `inspect` and `recover`."""

from tests.screens.desk import A

NODES = "~/.local/state/dqshell/sandbox"
# The length of the log, and its files, depend on the release of libdqlite and on elections.
LOG = [
    (r"\b(last entry|, entry|up to entry|entries 1 to)(\s+)\d+", r"\1\g<2>7"),
    (r"term(\s+)\d+", r"term\g<1>1"),
    (r"[\d.]+ KB in \d+ files?", "13.0 KB in 2 files"),
    (r"(?s), and\s+so\s+at\s+least\s+since.*?last\s+entry", ""),  # only if the log was written for over a second
    (r"\.(before|undone)-[\w-]+", r".\1-20260131-021000"),
]


def test_the_loss_of_a_majority(desk):
    desk.prepare("for node in 1 2 3; do dqshell sandbox stop $node; done")
    desk.prepare(f"mkdir shop; cp -a {NODES}/node1 shop/data; cp -a shop/data shop/copy")
    desk.check("inspect", "dqshell inspect ~/shop/data", varying=LOG)
    desk.prepare("printf %032d 7 > shop/copy/metadata1")
    desk.check("inspect-damage", "dqshell inspect ~/shop/copy ~/shop/data", varying=LOG)
    desk.check("recover-dry-run", f"dqshell recover ~/shop/data --keep {A} --dry-run", varying=LOG)
    desk.check("recover", f"dqshell recover ~/shop/data --keep {A}", "y", varying=LOG, most_words=150)
    desk.check("recover-undo", "dqshell recover --undo ~/shop/data", "y", varying=LOG)
