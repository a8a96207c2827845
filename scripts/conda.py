"""Installs packages of conda-forge into a directory: conda.py DIRECTORY SPEC..."""

import asyncio
import os
import sys

from rattler import VirtualPackage, install, solve


async def main(directory: str, specs: list[str]) -> None:
    records = await solve(["conda-forge"], specs, virtual_packages=VirtualPackage.detect())
    await install(records, target_prefix=directory)
    # The interpreter can crash while it shuts down beside rattler's threads.
    os._exit(0)


asyncio.run(main(sys.argv[1], sys.argv[2:]))
