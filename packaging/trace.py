"""Runs a static x86-64 program, and prints each Rust function's symbol when it is first called: trace.py DIRECTORY PROGRAM ARG...

A copy in DIRECTORY has a breakpoint at the start of every function. Each is removed when it is hit, so the program runs at nearly full
speed. Processes that it starts from its own file are followed, and end with it.
"""

import ctypes
import os
import signal
import struct
import subprocess
import sys
from collections import defaultdict
from pathlib import Path

TRACEME, PEEKUSER, POKEUSER, CONT, DETACH, SETOPTIONS = 0, 3, 6, 7, 17, 0x4200
# Follow fork, vfork, clone and exec; kill the tracees when the tracer ends.
OPTIONS = 0x2 | 0x4 | 0x8 | 0x10 | 0x100000
EVENT_EXEC = 4
WAIT_ALL = 0x40000000
RIP_OFFSET = 16 * 8
INT3 = 0xCC

libc = ctypes.CDLL(None)
libc.ptrace.argtypes = [ctypes.c_long] * 4
libc.ptrace.restype = ctypes.c_long


def functions(program: str) -> dict[int, list[str]]:
    """The symbols at each address."""
    found = defaultdict(list)
    for line in subprocess.check_output(["nm", "--defined-only", program], text=True).splitlines():
        address, kind, name = line.split(maxsplit=2)
        if kind in "tT" and name.startswith(("_ZN", "_R")):
            found[int(address, 16)].append(name)
    return dict(found)


def code_shift(elf: bytes) -> int:
    """The address of the executable segment minus its offset in the file."""
    (start,) = struct.unpack_from("<Q", elf, 32)
    size, count = struct.unpack_from("<HH", elf, 54)
    segments = (struct.unpack_from("<IIQQ", elf, start + index * size) for index in range(count))
    return next(int(address - offset) for kind, flags, offset, address in segments if kind == 1 and flags & 1)


class Tracer:
    def __init__(self, directory: str, program: str) -> None:
        self.original = Path(program).read_bytes()
        self.shift = code_shift(self.original)
        self.unseen = functions(program)
        self.starts = set(self.unseen)
        self.copy = Path(directory, "skep")
        patched = bytearray(self.original)
        for address in self.starts:
            patched[address - self.shift] = INT3
        self.copy.write_bytes(patched)
        self.copy.chmod(0o755)

    def run(self, arguments: list[str]) -> None:
        root = os.fork()
        if root == 0:
            os.dup2(2, 1)
            libc.ptrace(TRACEME, 0, 0, 0)
            os.execv(self.copy, [str(self.copy), *arguments])
        signal.signal(signal.SIGTERM, lambda number, _: os.kill(root, number))
        os.waitpid(root, 0)
        libc.ptrace(SETOPTIONS, root, 0, OPTIONS)
        libc.ptrace(CONT, root, 0, 0)
        while True:
            thread, status = os.waitpid(-1, WAIT_ALL)
            if os.WIFSTOPPED(status):
                self.resume(thread, status)
            elif thread == root:
                return

    def resume(self, thread: int, status: int) -> None:
        number, event = os.WSTOPSIG(status), status >> 16
        request = CONT
        try:
            if event == EVENT_EXEC and not self.copy.samefile(f"/proc/{thread}/exe"):
                request = DETACH
            elif number == signal.SIGTRAP and not event:
                self.remove_breakpoint(thread)
        except (FileNotFoundError, ProcessLookupError):
            return  # It was killed meanwhile.
        libc.ptrace(request, thread, 0, 0 if number in (signal.SIGTRAP, signal.SIGSTOP) else number)

    def remove_breakpoint(self, thread: int) -> None:
        position = libc.ptrace(PEEKUSER, thread, RIP_OFFSET, 0) - 1
        with open(f"/proc/{thread}/maps") as maps:
            base = next(int(line.split("-")[0], 16) for line in maps if str(self.copy) in line)
        address = position - base
        if address not in self.starts:
            sys.exit(f"trace.py: the program has a trap of its own at {address:#x}")
        with open(f"/proc/{thread}/mem", "r+b", buffering=0) as memory:
            offset = address - self.shift
            os.pwrite(memory.fileno(), self.original[offset : offset + 1], position)
        libc.ptrace(POKEUSER, thread, RIP_OFFSET, position)
        for name in self.unseen.pop(address, []):
            print(name, flush=True)


Tracer(sys.argv[1], sys.argv[2]).run(sys.argv[3:])
