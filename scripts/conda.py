"""Installs packages of conda-forge into a folder: conda.py FOLDER SPEC..."""

import asyncio
import os
import sys

from rattler import VirtualPackage, install, solve


async def main(folder: str, specs: list[str]) -> None:
    records = await solve(["conda-forge"], specs, virtual_packages=VirtualPackage.detect())
    await install(records, target_prefix=folder)
    # The interpreter can crash while it shuts down beside rattler's threads.
    os._exit(0)


asyncio.run(main(sys.argv[1], sys.argv[2:]))
