"""Builds, lists and runs tests with cargo-nextest."""

import json
import shutil
import sys
from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path
from xml.etree import ElementTree

from common import ROOT, call, fail, output
from tiers import Test

# Cargo unites the features of the selected packages. The program's include those of all other packages (budgets.py checks that),
# so every command that selects it shares one build.
ONE_BUILD = ["--no-default-features", "--package", "skep"]
OPERATOR = "skep-test-operator"
TIMES = ROOT / "target/test-times"
TESTS_HAVE_FAILED = 100


def filtersets(selected: set[Test], listed: set[Test]) -> list[str]:
    """An expression for each program, which names either its selected tests or the others, whichever are fewer."""
    programs: dict[str, set[Test]] = defaultdict(set)
    for test in listed:
        programs[test.program].add(test)
    expressions = []
    for program, tests in sorted(programs.items()):
        taken = tests & selected
        if not taken:
            continue
        operator, named = ("&", taken) if 2 * len(taken) <= len(tests) else ("-", tests - taken)
        names = " | ".join(f"test(={test.name})" for test in sorted(named))
        expressions.append(f"binary_id(={program})" + (f" {operator} ({names})" if names else ""))
    return expressions


def passed_in(report: Path) -> set[Test]:
    """The tests that a JUnit report shows to have run, and never to have failed."""
    passed: set[Test] = set()
    failed: set[Test] = set()
    for case in ElementTree.parse(report).iter("testcase"):
        has_failed = any(child.tag in ("failure", "error", "skipped") for child in case)
        program = case.attrib["classname"].partition("@stress")[0]
        (failed if has_failed else passed).add(Test(program, case.attrib["name"]))
    return passed - failed


class Workspace:
    """Turns packages and test programs into arguments of cargo."""

    def __init__(self) -> None:
        self.metadata = output("cargo", "metadata", "--quiet", "--format-version=1", "--no-deps")
        self.targets = {package["name"]: package["targets"] for package in json.loads(self.metadata)["packages"]}
        # Its dependencies would change the features of the program's.
        del self.targets[OPERATOR]

    def programs(self, package: str) -> list[str]:
        return [target["name"] for target in self.targets[package] if target["kind"] == ["test"]]

    def select(self, packages: Sequence[str], programs: Sequence[str] = (), only_lib: bool = False) -> list[str]:
        for package in set(packages) - self.targets.keys():
            fail(f"no package with tests is called {package}: choose from {', '.join(sorted(self.targets))}")
        args = [*ONE_BUILD, *(f"--package={package}" for package in packages)]
        targets = [target for package in packages for target in self.targets[package]]
        if programs or only_lib:
            return args + [f"--test={program}" for program in programs] + ["--lib"] * only_lib
        if "skep" in packages:
            return [*args, "--tests"]
        tested = [(target["kind"][0], target["name"]) for target in targets if target["test"]]
        if not tested:
            fail(f"{', '.join(packages)} has no tests of its own")
        return args + sorted({"--lib" if kind == "lib" else f"--{kind}={name}" for kind, name in tested})


class Build:
    """Built test programs. They run without cargo, whose lock on target/ stays free for `./dev verify`."""

    def __init__(self, workspace: Workspace, selections: Sequence[Sequence[str]], directory: Path) -> None:
        command = ["cargo-nextest", "nextest", "list", "--list-type=binaries-only", "--message-format=json"]
        programs, *others = [json.loads(output(*command, *selection)) for selection in selections]
        for other in others:
            programs["rust-binaries"] |= other["rust-binaries"]
        self.directory = directory
        (directory / "programs.json").write_text(json.dumps(programs))
        (directory / "packages.json").write_text(workspace.metadata)
        self.listed = self.list("--run-ignored=all")

    def list(self, *filters: str) -> set[Test]:
        suites = json.loads(output(*self.command("list"), "--message-format=json", *filters))["rust-suites"]
        return {
            Test(program, name)
            for program, suite in suites.items()
            for name, case in suite["testcases"].items()
            if case["filter-match"]["status"] == "matches"
        }

    def run(self, label: str, tests: set[Test], args: Sequence[str], inside: Sequence[str] = ()) -> set[Test]:
        """Returns the tests that have not passed, and keeps the times of all in `TIMES`."""
        report = self.directory / f"{label}.xml"
        config = self.directory / "report.toml"
        config.write_text("".join(f'profile.{profile}.junit.path = "{report}"\n' for profile in ("default", "whole")))
        filters = [f"--filterset={expression}" for expression in filtersets(tests, self.listed)]
        code = call(*inside, *self.command("run"), f"--tool-config-file=dev:{config}", "--run-ignored=all", *filters, *args)
        if code not in (0, TESTS_HAVE_FAILED):
            sys.exit(code)
        TIMES.mkdir(parents=True, exist_ok=True)
        shutil.copy(report, TIMES)
        return tests - passed_in(report)

    def command(self, verb: str) -> Sequence[str]:
        lists = [f"--binaries-metadata={self.directory}/programs.json", f"--cargo-metadata={self.directory}/packages.json"]
        return ["cargo-nextest", "nextest", verb, *lists]
