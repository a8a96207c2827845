"""Gives the same projects to `docker compose config` and to `skep stack config`, and compares the documents.

    compose.py COMPOSE SKEP [FIRST_SEED COUNT]

The projects are the examples, those of compose-cases.yaml, and generated ones. Prints each difference, and each listed one that is gone.
"""

import json
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import yaml  # type: ignore[import-untyped, unused-ignore]
from projects import generate

HERE = Path(__file__).resolve().parent
REFUSED = "a refusal"


def differences(theirs: Any, ours: Any, path: str = "") -> Iterator[str]:
    if isinstance(theirs, dict) and isinstance(ours, dict):
        for key in sorted({*theirs, *ours}):
            yield from differences(theirs.get(key, "nothing"), ours.get(key, "nothing"), f"{path}.{key}")
    elif isinstance(theirs, list) and isinstance(ours, list) and len(theirs) == len(ours):
        for index, pair in enumerate(zip(theirs, ours)):
            yield from differences(*pair, f"{path}[{index}]")
    elif theirs != ours:
        yield f"{path}: Compose has {theirs!r:.300}, skep {ours!r:.300}"


def compare(compose: str, skep: str, directory: Path, case: dict[str, Any]) -> list[str]:
    """The differences for a project in a directory."""
    variables = {"HOME": "/home/user", "PATH": "/usr/bin:/bin", **case.get("env", {})}
    flags, form = case.get("flags", "").split(), case.get("format", "json")

    def run(*command: str, text: str = "") -> tuple[Any, str, str]:
        done = subprocess.run(
            [*command, "--format", form], cwd=directory / case.get("in", ""), env=variables, input=text, capture_output=True, text=True, check=False
        )
        assert done.returncode in (0, 1) or command[0] == compose, done.stderr
        parse = json.loads if form == "json" else yaml.safe_load
        return REFUSED if done.returncode else parse(done.stdout), done.stdout, done.stderr.strip()

    theirs, _, their_error = run(compose, *flags, "config")
    ours, printed, our_error = run(skep, "stack", "config", *flags)
    found = list(differences(theirs, ours))
    if found and REFUSED in (theirs, ours):
        found = [f"only Compose refuses: {their_error}" if theirs == REFUSED else f"only skep refuses: {our_error}"]
    if "refused" in case and theirs != REFUSED:
        found.append("Compose accepts it")
    if ours != REFUSED:
        again, _, error = run(skep, "stack", "config", "-c", "-", "--profile", "*", text=printed)
        if again != ours and "COMPOSE_PROJECT_NAME" not in variables:
            found.append(f"skep reads its own output differently: {list(differences(ours, again))} {error}")
    return found


def judge(compose: str, skep: str, name: str, case: dict[str, Any]) -> list[str]:
    with TemporaryDirectory() as temporary:
        directory = case.get("directory") or Path(temporary, "My.shop_1")
        files = case.get("files", {})
        if "web" in case:
            files = {"compose.yaml": f"services: {{web: {{image: web, {case['web']}}}}}", **files}
        for path, text in files.items():
            (directory / path).parent.mkdir(parents=True, exist_ok=True)
            (directory / path).write_text(text)
        found = compare(compose, skep, directory, case)
    if "differs" in case:
        return [] if found else [f"{name}: no longer differs"]
    return [f"{name}: {difference}" for difference in found]


def cases(seeds: range) -> Iterator[tuple[str, dict[str, Any]]]:
    for directory in sorted((HERE / "../../examples/compose").resolve().iterdir()):
        yield directory.name, {"directory": directory, "format": "yaml"}
    for name, case in yaml.safe_load((HERE / "compose-cases.yaml").read_text()).items():
        # A list under `web` stands for a project for each item.
        keys = case.get("web")
        variants = [{**case, "web": one} for one in keys] if isinstance(keys, list) else [case]
        for variant in variants:
            yield f"{name} {variant['web'] if len(variants) > 1 else ''}".strip(), variant
    for seed in seeds:
        yield f"seed {seed}", {"files": generate(seed), "format": "yaml" if seed % 3 == 0 else "json", "flags": "--profile on"}


def main(compose: str, skep: str, first: str = "0", count: str = "60") -> None:
    projects = list(cases(range(int(first), int(first) + int(count))))
    with ThreadPoolExecutor(2) as pool:
        found = [line for lines in pool.map(lambda project: judge(compose, skep, *project), projects) for line in lines]
    print(*found, f"{len(projects)} projects, {len(found)} differences", sep="\n")
    sys.exit(bool(found))


if __name__ == "__main__":
    main(*sys.argv[1:])
