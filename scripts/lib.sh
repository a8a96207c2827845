# shellcheck shell=bash
# Shared by ./dev and the scripts beside this file.

say() { printf '\033[1m==> %s\033[0m\n' "$*" >&2; }
fail() { printf 'dev: %s\n' "$*" >&2; exit 1; }
has() { command -v "$1" >/dev/null 2>&1; }

PATH=$PWD/target/nextest-program/bin:$PWD/target/node/bin:$PATH:/usr/sbin:/sbin
