"""`./dev test`: builds a tier or a selection of tests, installs their tools, and runs them."""

import argparse
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from common import ROOT, call, fail, git, run, say
from nextest import ONE_BUILD, OPERATOR, Build, Workspace
from tiers import FILE, Test, Tiers, part

CLUSTER_PACKAGES = ("skep-tests", "skep-bench")
# The tools that are built, not installed.
OWN_TOOLS = {"operator": [f"--package={OPERATOR}", f"--bin={OPERATOR}"], "writer": ["--package=skep-store", "--example=writer"]}


def fraction(text: str) -> tuple[int, int]:
    number, _, count = text.partition("/")
    if not (number.isdecimal() and count.isdecimal() and 1 <= int(number) <= int(count)):
        raise argparse.ArgumentTypeError(f"{text} is not K/N with K from 1 to N, such as 2/4")
    return int(number), int(count)


def parse(words: Sequence[str], tiers: Tiers) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="./dev test",
        description="Without arguments: the crates' tests and the main path. See docs/develop/testing.md.",
        epilog="Other options go to `cargo nextest run`; write them as --OPTION=VALUE.",
        allow_abbrev=False,
    )
    tier = parser.add_mutually_exclusive_group()
    tier.add_argument("--all", action="store_true", help="all but the long tests, then Docker 28 and an emulated machine")
    tier.add_argument("--ci", action="store_true", help="what .ci/run adds: the fixed set, and one part of the rest")
    tier.add_argument("--long", action="store_true", help="the tests that take minutes each")
    parser.add_argument("--part", type=int, choices=range(1, tiers.ci_parts + 1), help="of --ci [default: by the commit's number]")
    parser.add_argument("names", nargs="*", metavar="NAME", help="only tests whose name contains this")
    parser.add_argument("-p", "--package", action="append", default=[], help="only this package")
    parser.add_argument("--workspace", action="store_true", help="all packages")
    parser.add_argument("--test", action="append", default=[], metavar="PROGRAM", help="only this test program")
    parser.add_argument("--lib", action="store_true", help="only the tests inside libraries")
    parser.add_argument("-E", "--filterset", action="append", default=[], help="only tests that match this expression of nextest")
    parser.add_argument("--run-ignored", choices=["only", "all"], help="the long proofs that are marked as ignored")
    parser.add_argument("--shard", type=fraction, metavar="K/N", help="only the Kth of N shares")
    parser.add_argument("--engine", metavar="N", help="on the Docker in target/engine-N/bin; 28 is fetched from Debian's unstable suite")
    parser.add_argument("-j", "--test-threads", help="so many tests at a time")
    parser.add_argument("--no-run", action="store_true", help="only build and install")
    parser.add_argument("--list", action="store_true", help="only build, and print the tests with their tools")
    args, for_nextest = parser.parse_known_intermixed_args(words)
    args.for_nextest = for_nextest
    narrowing = [args.names, args.package, args.test, args.lib, args.filterset, args.run_ignored, args.shard]
    if (args.all or args.ci) and (any(narrowing) or args.engine):
        parser.error("--all and --ci are whole tiers: leave them out to select tests or an engine")
    if args.part and not args.ci:
        parser.error("--part belongs to --ci")
    if args.engine not in (None, "28") and not (ROOT / f"target/engine-{args.engine}/bin/dockerd").exists():
        parser.error(f"--engine {args.engine}: put dockerd, containerd and its shim into target/engine-{args.engine}/bin")
    args.is_selection = any(narrowing) or args.long or args.workspace or bool(args.engine)
    return args


def install_command(tools: Sequence[str]) -> list[str]:
    return ["scripts/install", *(tool for tool in tools if tool not in OWN_TOOLS)]


@contextmanager
def installing(tools: Sequence[str]) -> Iterator[None]:
    """Downloads while the compiler works. A failure shows later, when a test asks for the tool."""
    with subprocess.Popen(install_command(tools)):
        yield


def missing_abilities() -> dict[str, str]:
    """The needs that this machine cannot meet, each with its reason."""
    if os.geteuid() != 0:
        return dict.fromkeys(["root", "engine"], "this user is not root")
    if call("unshare", "--net", "--mount", "true") != 0:
        return dict.fromkeys(["root", "engine"], "root cannot make namespaces here, as in a container without privileges")
    if call("scripts/install", "engine") != 0:
        return {"engine": "no Docker engine could be started; `./dev setup` tries again and says why"}
    return {}


class Run:
    """One call of `./dev test`."""

    def __init__(self, args: argparse.Namespace, tiers: Tiers, directory: Path) -> None:
        self.args = args
        self.tiers = tiers
        self.directory = directory
        self.workspace = Workspace()
        self.is_dry: bool = args.no_run or args.list
        self.passed = 0
        self.failed: list[str] = []
        self.flaky: list[str] = []
        self.notes: list[str] = []

    def quick(self) -> None:
        crates = [package for package in self.workspace.targets if package not in CLUSTER_PACKAGES]
        programs = sorted({prefix.split("::")[1] for prefix in self.tiers.sets["main-path"]})
        with installing(self.tiers.quick_tools if os.geteuid() == 0 and not self.args.list else []):
            build = self.build(self.workspace.select(crates), self.workspace.select(["skep-tests"], programs))
        listed = build.list()
        if stale := [prefix for prefix in self.tiers.stale(listed) if prefix in self.tiers.sets["main-path"]]:
            fail(f"{FILE}: no test begins with {', '.join(stale)}; write its new name there")
        tests = self.tiers.quick(listed)
        missing = {} if self.args.list else missing_abilities()
        impossible = self.tiers.needing(missing, tests)
        self.test(build, "quick", tests - impossible, retry=False)
        self.notes += [
            "Left out:",
            "  ./dev test --all    the other tests of whole and simulated clusters; the comparisons with nginx, Helm,",
            "                      Compose and kube-apiserver; ACME; the browser; Docker 28; an emulated machine",
            "  ./dev test --long   the tests that take minutes each",
            "  ./dev soak          fuzzers, many seeds, real programs, packages",
        ]
        if impossible:
            self.notes.append(f"NOT TESTED: the main path. {len(impossible)} tests need root or Docker, but {missing['engine']}.")

    def all(self) -> None:
        build = self.build_everything()
        self.test(build, "all", self.tiers.all(build.list()))
        self.other_platforms(build)
        self.notes.append("Left out: `./dev test --long` and `./dev soak`.")

    def ci(self) -> None:
        count = self.tiers.ci_parts
        number = self.args.part or int(git("rev-list", "--count", "HEAD") or 0) % count + 1
        self.notes.append(f"This is the fixed set and part {number} of {count}; `.ci/run --part {number}` repeats it.")
        say(self.notes[-1])
        build = self.build_everything()
        listed = build.list()
        self.test(build, "ci", self.tiers.fixed(listed) | part(self.tiers.rest(listed), number, count - 1))
        if number == count:
            self.other_platforms(build)

    def selection(self) -> None:
        args = self.args
        packages = args.package or [
            package for package in self.workspace.targets if not args.test or set(args.test) & set(self.workspace.programs(package))
        ]
        if not packages:
            known = sorted({program for package in self.workspace.targets for program in self.workspace.programs(package)})
            fail(f"no test program is called {', '.join(args.test)}: choose from {', '.join(known)}")
        build = self.build(self.workspace.select(packages, args.test, args.lib))
        filters = [*args.names, *(f"--filterset={expression}" for expression in args.filterset)]
        tests = build.list(*filters, f"--run-ignored={args.run_ignored or 'default'}")
        long = self.tiers.named("long", tests)
        if args.long:
            tests = long
        elif long and not filters:
            tests -= long
            self.notes.append(f"Left out: {len(long)} long tests, which --long runs.")
        if args.engine and not (filters or args.package or args.test):
            tests = self.tiers.needing(["engine"], tests)
        if args.shard:
            tests = set(sorted(tests)[args.shard[0] - 1 :: args.shard[1]])
        if not tests:
            fail("no test matches; `./dev test --workspace --list` prints their names")
        self.test(build, "selection", tests, retry=False, engine=args.engine)

    def other_platforms(self, build: Build) -> None:
        self.test(build, "docker-28", self.tiers.named("docker-adapter", build.list()), engine="28")
        if self.is_dry:
            return
        story = ["./dev", "machine", "out-of-memory"]
        if call(*story) != 0:
            (self.flaky if call(*story) == 0 else self.failed).append(" ".join(story))

    def build(self, *selections: Sequence[str]) -> Build:
        say("building")
        return Build(self.workspace, selections, self.directory)

    def build_everything(self) -> Build:
        with installing([] if self.args.list else list(self.tiers.needs)):
            build = self.build(self.workspace.select(list(self.workspace.targets)))
        if stale := self.tiers.stale(build.listed):
            fail(f"{FILE}: no test begins with {', '.join(stale)}; write its new name there")
        return build

    def provide(self, tools: Sequence[str], tests: set[Test]) -> None:
        run(*install_command(tools))
        if self.args.is_selection and any(test.program.startswith(CLUSTER_PACKAGES) for test in self.tiers.named("clusters", tests)):
            run("./dev", "build")
        for tool in OWN_TOOLS.keys() & tools:
            run("cargo", "build", *ONE_BUILD, *OWN_TOOLS[tool])

    def test(self, build: Build, label: str, tests: set[Test], retry: bool = True, engine: str | None = None) -> None:
        if self.args.list:
            for test in sorted(tests):
                print(test, *self.tiers.tools({test}))
            return
        self.provide(self.tiers.tools(tests) + (["engine-28"] if engine == "28" else []), tests)
        if self.is_dry:
            return
        inside = ("tests/engine", f"target/engine-{engine}") if engine else ()
        whole = self.tiers.named("clusters", tests) | self.tiers.named("docker-adapter", tests)
        failed: set[Test] = set()
        # One test more than there are cores, as many wait for timers.
        processors = len(os.sched_getaffinity(0))
        for profile, group, threads in [("default", tests - whole, processors + 1), ("whole", whole, None)]:
            options = [f"--profile={profile}", *self.args.for_nextest]
            if count := self.args.test_threads or threads:
                options.append(f"--test-threads={count}")
            if group:
                failed |= build.run(f"{label}-{profile}", group, options, inside)
        if retry and (again := failed & whole):
            say("once more, one at a time")
            flaky = again - build.run(f"{label}-retry", again, ["--profile=whole", "--test-threads=1"], inside)
            self.flaky += map(str, sorted(flaky))
            failed -= flaky
        self.passed += len(tests - failed)
        flag = f" --engine {engine}" if engine else ""
        self.failed += [f"./dev test{flag} -p {test.program.split('::')[0]} {test.name}" for test in sorted(failed)]

    def report(self) -> None:
        say(f"{self.passed} tests passed, {len(self.failed)} failed; their times are in target/test-times")
        for line in self.notes:
            print(line)
        for name in self.flaky:
            print(f"FLAKY, passed at the second try: {name}")
        for command in self.failed:
            print(f"FAILED: {command}")


def main() -> int:
    tiers = Tiers.load()
    args = parse(sys.argv[1:], tiers)
    run("scripts/install", "build", "base", "nextest")
    with tempfile.TemporaryDirectory(prefix="skep-dev-") as directory:
        tests = Run(args, tiers, Path(directory))
        if args.all:
            tests.all()
        elif args.ci:
            tests.ci()
        elif args.is_selection:
            tests.selection()
        else:
            tests.quick()
    if not tests.is_dry:
        tests.report()
    return 1 if tests.failed else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
