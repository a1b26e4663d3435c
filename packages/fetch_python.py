"""fetch_python.py FOLDER VERSION: install the newest build of that Python from conda-forge, for tree.py.

This runs with whichever Python the machine has, from 3.10 on.
"""

import asyncio
import sys

import rattler

# Python and OpenSSL look for some files below this folder, wherever they run. So only root may be able to create it.
COMPILED_IN_PREFIX = "/usr/lib/dqshell"


async def fetch(folder: str, version: str) -> None:
    # The oldest glibc that conda-forge builds for, and not that of this machine.
    glibc = rattler.GenericVirtualPackage(
        rattler.PackageName("__glibc"), rattler.Version("2.17"), rattler.BuildString("0")
    )
    system = [one.into_generic() for one in rattler.VirtualPackage.detect()]
    system = [one for one in system if one.name != glibc.name] + [glibc]
    with_lock = f"*_cp{version.replace('.', '')}"  # not the free-threaded build
    records = await rattler.solve(["conda-forge"], [f"python {version}.* {with_lock}", "pip"], virtual_packages=system)
    await rattler.install(records, folder, alternative_target_prefix=COMPILED_IN_PREFIX, show_progress=False)


if __name__ == "__main__":
    asyncio.run(fetch(*sys.argv[1:]))
