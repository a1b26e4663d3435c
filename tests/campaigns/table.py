"""All campaigns: what each checks, how it is started, and which changes call for it."""

from argparse import ArgumentParser, RawDescriptionHelpFormatter
from dataclasses import dataclass
from enum import Enum


class Need(Enum):
    """./dev provides these, and knows them by their names. Only root it leaves to the user."""

    ROOT = "root"
    NEWEST = "the newest libdqlite"
    RELEASES = "several releases of libdqlite"
    PEERS = "the programs of ./dev peers"
    LOOPBACK = "a network with no route out"


@dataclass(frozen=True)
class Campaign:
    """A long run of tests with random inputs or failures.

    start  a module with its first arguments, which reads its options with `parser`; or a chore that runs seeded tests,
           which read the size from DQSHELL_TEST_SEEDS
    size   its default size: a number and its unit, if the user can choose another
    paths  the files and folders after whose change it should run
    """

    checks: str
    start: str
    size: str
    paths: str
    needs: tuple[Need, ...] = ()

    @property
    def amount(self) -> int:
        return int(self.size.split()[0])

    @property
    def unit(self) -> str:
        return self.size.split()[1]


_MAINTENANCE = "dqshell/cluster/leadership dqshell/cluster/readiness dqshell/cluster/maintenance"
_ON_THE_OLDEST = "; also run it on the oldest libdqlite"

CAMPAIGNS = {
    # Clusters in trouble
    "soak": Campaign(
        "what writers, readers and administrators are told is true while nodes fail",
        "tests.soak.soak soak",
        "10 minutes",
        "dqshell/driver dqshell/cluster",
        (Need.NEWEST,),
    ),
    "partitions": Campaign(
        "the same while the network loses packets",
        "tests.soak.soak partitions",
        "10 minutes",
        "dqshell/driver dqshell/cluster",
        (Need.ROOT, Need.NEWEST),
    ),
    "aftermath": Campaign(
        "commands and the library harm no node, however they are ended",
        "tests.aftermath.campaign",
        "10 minutes",
        "dqshell/driver dqshell/cluster dqshell/system/interrupts.py",
        (Need.NEWEST,),
    ),
    "administration": Campaign(
        "changes of members and roles are reported truly while nodes die and freeze",
        "tests.cli.campaign",
        "100 commands",
        "dqshell/cluster",
    ),
    "approval": Campaign(
        "no plan is carried out if the cluster has changed during the question; it takes half an hour",
        "./dev test tests/cluster/approval",
        "70 dozen cases",
        "dqshell/cluster dqshell/commands/framework/interactive_admin.py",
    ),
    "maintenance": Campaign(
        "maintenance beside large writes keeps the nodes' data equal, even if it is killed; also run it on 1.18.2",
        "tests.soak.maintenance",
        "10 minutes",
        _MAINTENANCE,
        (Need.NEWEST,),
    ),
    "production": Campaign(
        "no command fails needlessly in failovers and restarts with go-dqlite's default timing and our time limits",
        "tests.soak.production.campaign",
        "30 failovers",
        f"dqshell/driver/routing dqshell/config/setting_keys.py {_MAINTENANCE}",
        (Need.ROOT, Need.NEWEST, Need.PEERS),
    ),
    "twin": Campaign(
        "what dqshell does to a cluster without being asked does no more harm than the same work by hand",
        "tests.twin.campaign",
        "300 seeds",
        f"dqshell/driver/quirks dqshell/driver/routing {_MAINTENANCE}",
        (Need.RELEASES, Need.LOOPBACK),
    ),
    "pairs": Campaign(
        "the advice mends two failures at once on separate hosts; read its output yourself",
        "./dev hosts tests/hosts/test_random_pairs.py -s",
        "3 seeds",
        "dqshell/driver/routing/advice dqshell/monitoring",
        (Need.ROOT,),
    ),
    # Statements and scripts
    "transactions": Campaign(
        "each transaction is all or nothing, as reported",
        "./dev test tests/soak/test_all_or_nothing.py",
        "30 seeds",
        "dqshell/driver/sessions dqshell/driver/pep249",
    ),
    "writers": Campaign(
        "each numbered write has the reported outcome, with and without exactly-once",
        "tests.driver.workload",
        "30 seconds",
        "dqshell/driver/sessions",
    ),
    "model": Campaign(
        "no state of the protocol for exactly-once contradicts what its client concludes",
        "tests.driver.model_exactly_once",
        "3 terms",
        "dqshell/driver/sessions/exactly_once docs/internals/exactly-once-proof.md",
    ),
    "outcomes": Campaign(
        "statements such as INSERT OR FAIL have the outcome and the count of rows that they have in SQLite",
        "./dev test tests/driver/test_like_sqlite.py",
        "1000 seeds",
        "dqshell/driver/quirks/partial_effects.py dqshell/driver/sessions dqshell/sqltext/side_effects.py",
    ),
    "lxd-outcomes": Campaign(
        "the same on the schema of a real LXD",
        "./dev test tests/peers/test_lxd_statements.py",
        "10 seeds",
        "dqshell/driver/quirks/partial_effects.py dqshell/driver/sessions dqshell/sqltext/side_effects.py",
        (Need.ROOT, Need.PEERS, Need.LOOPBACK),
    ),
    "rewrites": Campaign(
        f"SQL that dqshell rewrites means the same{_ON_THE_OLDEST}",
        "./dev test tests/sql/test_rewrites.py",
        "30 seeds",
        "dqshell/driver/quirks dqshell/driver/bulk dqshell/sql/batches.py dqshell/sqltext",
        (Need.NEWEST,),
    ),
    "bound": Campaign(
        "the bound of a statement's work is never below SQLite's own count; also run it for a new release of SQLite",
        "./dev test tests/driver/test_bound.py",
        "500 seeds",
        "dqshell/driver/bound",
    ),
    "answers": Campaign(
        "each damaged answer of a node gives one clear error",
        "./dev test tests/driver/test_damage.py",
        "5000 seeds",
        "dqshell/wire dqshell/driver/node",
    ),
    "pools": Campaign(
        "a pool of busy connections leaves the leader alive, and loses no update",
        "./dev test tests/driver/test_pools.py",
        "20 increments",
        "dqshell/driver/pep249 dqshell/sqlalchemy.py",
    ),
    "scripts": Campaign(
        "a script that is stopped, and resumed as the message says, ends as an undisturbed one does",
        "tests.soak.resumed_scripts",
        "300 runs",
        "dqshell/sql/resuming dqshell/commands/sql dqshell/commands/prompt",
        (Need.NEWEST,),
    ),
    "prompt": Campaign(
        "a script leaves the same tables whether it is typed, pasted or read",
        "./dev test tests/repl/test_ways_in.py",
        "100 seeds",
        "dqshell/repl",
    ),
    # The tools
    "import": Campaign(
        "imports of random files follow the rules of the manual",
        "./dev test tests/tools/import_export/commands -k test_import_rules",
        "20 seeds",
        "dqshell/tools/import_export",
    ),
    "backups": Campaign(
        f"awkward databases and single tables come back whole from a backup{_ON_THE_OLDEST}",
        "./dev test tests/tools/backups/test_there_and_back.py tests/tools/backups/test_by_table_random.py",
        "300 seeds",
        "dqshell/tools/backups dqshell/node_data/copying dqshell/node_data/sqlite_files",
        (Need.NEWEST,),
    ),
    "restores": Campaign(
        f"a restore of 5 to 200 MB leaves the old content or the new, however it is ended{_ON_THE_OLDEST}",
        "tests.aftermath.restores",
        "100 runs",
        "dqshell/tools/backups dqshell/node_data/sqlite_files",
        (Need.NEWEST,),
    ),
    "failing-disk": Campaign(
        f"each command works on a damaged backup, snapshot or segment, or calls it damaged{_ON_THE_OLDEST}",
        "./dev test tests/files/test_failing_disk.py",
        "100 seeds",
        "dqshell/data_directory dqshell/node_data dqshell/tools/backups dqshell/tools/recovery",
        (Need.NEWEST,),
    ),
    "recovery": Campaign(
        f"inspect, backup and recover judge a damaged data directory as a real node does{_ON_THE_OLDEST}",
        "tests.tools.recovery.campaign",
        "500 trials",
        "dqshell/data_directory dqshell/node_data/inspection dqshell/tools/recovery",
        (Need.NEWEST,),
    ),
    "undo": Campaign(
        "an undo gives exactly the referee's result, or changes nothing",
        "tests.tools.history.test_undo_random",
        "250 seeds",
        "dqshell/tools/history dqshell/node_data/replay",
    ),
    "following": Campaign(
        "the history of one table or row is that part of the whole history",
        "tests.tools.history.test_following",
        "100 seeds",
        "dqshell/tools/history/following.py",
    ),
    "sieve": Campaign(
        "a search of the history finds all that a search of every cell finds",
        "tests.tools.history.test_sieve",
        "100 seeds",
        "dqshell/tools/history/sieve.py",
    ),
    "compare": Campaign(
        "compare never finds a difference between healthy nodes, while they write and fail",
        "tests.tools.history.comparisons",
        "2000 comparisons",
        "dqshell/tools/compare",
    ),
    "diff": Campaign(
        "diff counts what plain Python and sqldiff count, and a rehearsal ends as the script does on real nodes",
        "./dev test tests/tools/diff -k random",
        "500 seeds",
        "dqshell/tools/diff dqshell/node_data/replay/opened.py",
        (Need.NEWEST,),
    ),
    "archive": Campaign(
        "an archive shows each moment as a client has read it, though nodes and the archiver are killed",
        "tests.tools.archive.campaign",
        "20000 transactions",
        "dqshell/tools/archive dqshell/node_data/places/packed.py dqshell/node_data/places/packed_file.py",
    ),
    "archive-bits": Campaign(
        "archive --verify notices each flipped bit",
        "tests.tools.archive.test_formats",
        "every bit",
        "dqshell/tools/archive dqshell/node_data/places/packed.py dqshell/node_data/places/packed_file.py",
    ),
    "kube": Campaign(
        "the commands that dqshell prints mend accidents in a real Kubernetes",
        "tests.peers.kube_campaign",
        "51 runs",
        "dqshell/tools/kube/writing",
        (Need.PEERS,),
    ),
}

# These are no campaigns, because they always check the same. Each has the paths after whose change it should run.
CHORES = {
    "./dev deb --test": "packages tests/constraints.txt",
    "./dev hosts": "docs/guides packages dqshell/driver/routing/advice dqshell/monitoring dqshell/tools/recovery",
    "./dev peers": "dqshell/applications dqshell/tools/kube",
    "./dev flaws": "dqshell/driver/quirks/releases.py",
}


def parser(name: str, description: str | None) -> ArgumentParser:
    return ArgumentParser(
        f"./dev campaign {name}", description=description, formatter_class=RawDescriptionHelpFormatter
    )


def parser_with_size(name: str, description: str | None, kind: type = int) -> ArgumentParser:
    """Its first argument is the `size`."""
    campaign, found = CAMPAIGNS[name], parser(name, description)
    unit = campaign.unit.upper()
    found.add_argument("size", nargs="?", type=kind, default=campaign.amount, metavar=unit, help="default: %(default)s")
    return found
