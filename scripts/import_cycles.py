"""Fails if files of a crate import each other in a circle: docs/develop/architecture.md#layers

Reads paths as text, and follows re-exports to the file that defines an item. Tests, and calls of methods, do not count.
"""

import re
import sys
from collections.abc import Iterator
from graphlib import CycleError, TopologicalSorter
from itertools import pairwise
from pathlib import Path

from common import ROOT

# Modules that may be imported from below, each with the reason.
RECURSIVE = {
    "api::wire::compound": "the serializers of values and of their containers call each other",
    "cel::eval": "macros and operators evaluate their own arguments",
    "deploy::app::verbs": "a failed installation rolls back by installing",
    "skep::cli": "the commands `completion` and `install` read the tree of all commands",
}

RustPath = tuple[str, ...]
COMMENT_OR_LITERAL = re.compile(r"""//[^\n]*|\bb?r(#*)".*?"\1|"(?:[^"\\]|\\.)*"|'\\?"'|pub\(in [\w:]+\)""", re.DOTALL)
USE = re.compile(r"\buse (\w[^;]*);")
DEFINITION = re.compile(r"^(?:pub\S*)? ?(?:async |const |unsafe )*(?:fn|struct|enum|trait|type|const|static) (\w+)", re.MULTILINE)
STEPS_MAX = 12


def imports(tree: str) -> Iterator[tuple[str, RustPath]]:
    """The names that a `use` binds, with their paths."""
    prefixes: list[RustPath] = [()]
    for text, alias, end in re.findall(r"\s*([\w:*#]*)(?: as (\w+))?\s*([{},])", tree + ","):
        path = prefixes[-1] + tuple(part for part in text.split("::") if part not in ("", "self"))
        if end == "{":
            prefixes.append(path)
        elif text:
            yield alias or path[-1], path
        if end == "}":
            prefixes.pop()


class Module:
    def __init__(self, source: str) -> None:
        code = COMMENT_OR_LITERAL.sub("", source.split("#[cfg(test)]\nmod tests {")[0])
        bound = [pair for tree in USE.findall(code) for pair in imports(tree)]
        self.imports = dict(bound)
        self.globs = [path[:-1] for name, path in bound if name == "*" and path[0] != "super"]
        self.items = set(DEFINITION.findall(code))
        words = re.findall(r"(?<![\w:.])(?<!mod )\w+(?:::\w+)*", USE.sub("", code))
        self.paths = {tuple(word.split("::")) for word in words if "::" in word or word in self.imports}


def glob_definer(crate: dict[RustPath, Module], at: RustPath, name: str) -> RustPath | None:
    """The module that defines an item, among `at` and the children that it exports with `*`."""
    if name in crate[at].items:
        return at
    children = (at + glob for glob in crate[at].globs if at + glob in crate)
    return next(filter(None, (glob_definer(crate, child, name) for child in children)), None)


def definer(crate: dict[RustPath, Module], at: RustPath, path: RustPath, steps: int = 0) -> RustPath | None:
    """The module that defines the item which `path` names in the module `at`."""
    if steps > STEPS_MAX or at not in crate or not path:
        return None
    head, rest = path[0], path[1:]
    starts = {"crate": at[:1], "super": at[:-1], "self": at}
    if rest and (start := starts.get(head, (*at, head))) in crate:
        return definer(crate, start, rest, steps + 1)
    if head in crate[at].items:
        return at
    if head in crate[at].imports:
        return definer(crate, at, crate[at].imports[head] + rest, steps + 1)
    return glob_definer(crate, at, head)


def find_cycle(crate: dict[RustPath, Module]) -> list[str]:
    """The imports of one cycle; none if the crate has no cycle."""
    graph: dict[RustPath, dict[RustPath, RustPath]] = {name: {} for name in crate}
    for name, module in crate.items():
        for path in sorted(module.paths):
            used = definer(crate, name, path)
            if used and used != name[: len(used)] and "::".join(used) not in RECURSIVE:
                graph[name][used] = path
    try:
        TopologicalSorter(graph).prepare()
    except CycleError as error:
        edges = pairwise(reversed(error.args[1]))
        return [f"{'::'.join(user)} uses {'::'.join(graph[user][used])} of {'::'.join(used)}" for user, used in edges]
    return []


def read_crate(sources: Path) -> dict[RustPath, Module]:
    crate = {}
    for file in sorted(sources.rglob("*.rs")):
        parts = file.relative_to(sources).with_suffix("").parts
        if not any(part.endswith("tests") or part in ("testing", "bin") for part in parts):
            is_root = parts[-1] == "mod" or parts in (("lib",), ("main",))
            crate[sources.parent.name, *(parts[:-1] if is_root else parts)] = Module(file.read_text())
    return crate


if __name__ == "__main__":
    cycles = [cycle for sources in sorted(ROOT.glob("crates/*/src")) if (cycle := find_cycle(read_crate(sources)))]
    for cycle in cycles:
        print("a cycle of imports: move the shared item to a file below its users", *cycle, sep="\n  ")
    sys.exit(bool(cycles))
