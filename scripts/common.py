"""Output and child processes, for the scripts of this directory."""

import subprocess
import sys
from pathlib import Path
from typing import NoReturn

ROOT = Path(__file__).resolve().parent.parent


def say(text: str) -> None:
    sys.stdout.flush()
    print(f"\033[1m==> {text}\033[0m", file=sys.stderr, flush=True)


def fail(text: str) -> NoReturn:
    sys.exit(f"dev: {text}")


def output(*command: str) -> str:
    """Runs a command and returns its output. If it fails, it has said why, and this script ends with its code."""
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode != 0:
        sys.exit(done.returncode)
    return done.stdout


def call(*command: str) -> int:
    """Runs a command and returns its exit code. Ctrl-C has reached it too, so it gets the time to clean up."""
    child = subprocess.Popen(command)
    try:
        return child.wait()
    finally:
        child.wait()


def run(*command: str) -> None:
    """As `call`, but a failure ends this script."""
    if code := call(*command):
        sys.exit(code)


def git(*args: str) -> str:
    """The output of git; empty outside a repository."""
    return subprocess.run(["git", *args], capture_output=True, text=True, check=False).stdout.strip()
