"""Sorts tests into tiers, and knows the tools that each needs, by .config/tests.toml."""

import tomllib
import zlib
from collections.abc import Iterable
from dataclasses import dataclass
from typing import NamedTuple, Self

from common import ROOT

FILE = ".config/tests.toml"


class Test(NamedTuple):
    program: str
    name: str

    def __str__(self) -> str:
        return f"{self.program.removeprefix('skep-')}::{self.name}"


def matching(tests: Iterable[Test], prefixes: Iterable[str]) -> set[Test]:
    starts = tuple(prefixes)
    return {test for test in tests if str(test).startswith(starts)}


def part(tests: set[Test], number: int, count: int) -> set[Test]:
    """Part 1 to `count`. A test stays in its part when others come and go."""
    return {test for test in tests if zlib.crc32(test.name.encode()) % count == number - 1}


@dataclass(frozen=True)
class Tiers:
    sets: dict[str, list[str]]
    needs: dict[str, list[str]]
    quick_tools: list[str]
    ci_parts: int

    @classmethod
    def load(cls) -> Self:
        return cls(**tomllib.loads((ROOT / FILE).read_text()))

    def named(self, name: str, tests: set[Test]) -> set[Test]:
        return matching(tests, self.sets[name])

    def all(self, tests: set[Test]) -> set[Test]:
        return tests - self.named("long", tests)

    def quick(self, tests: set[Test]) -> set[Test]:
        other_tools = self.needs.keys() - self.quick_tools
        of_crates = self.all(tests) - self.named("clusters", tests) - self.needing(other_tools, tests)
        return of_crates | self.named("main-path", tests)

    def fixed(self, tests: set[Test]) -> set[Test]:
        return self.named("fixed", self.all(tests)) - self.quick(tests)

    def rest(self, tests: set[Test]) -> set[Test]:
        return self.all(tests) - self.quick(tests) - self.fixed(tests)

    def needing(self, tools: Iterable[str], tests: set[Test]) -> set[Test]:
        return matching(tests, (prefix for tool in tools for prefix in self.needs[tool]))

    def tools(self, tests: set[Test]) -> list[str]:
        return [tool for tool in self.needs if self.needing([tool], tests)]

    def stale(self, tests: set[Test]) -> list[str]:
        """The prefixes that match none of the tests: a renamed test must not leave its tier unnoticed."""
        prefixes = {prefix for listed in [*self.sets.values(), *self.needs.values()] for prefix in listed}
        return sorted(prefix for prefix in prefixes if not matching(tests, [prefix]))
