"""Plays the stories on a cluster of one node, and compares what it shows with the recordings of Kubernetes.

Prints each difference that differences.txt does not explain, and each explanation that is no longer needed.
The node needs the image that the script `image` makes, and kubectl has to be in PATH.

With SKEP_POD_SEEDS=FIRST..END, the only stories are those that pods.py draws from these seeds, and their recordings are in target/judge.
"""

import argparse
import json
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pods
import yaml
from cluster import Cluster, Json
from normalize import differences, glob
from story import WAIT_SECONDS, Observe, Story, StoryError, attempts

HERE = Path(__file__).parent
FRESH_SEEDS = os.environ.get("SKEP_POD_SEEDS")
RECORDINGS = HERE.parents[2] / "target/judge" if FRESH_SEEDS else HERE / "recordings"
RECORDED_SEEDS = "0..10"
STORIES_AT_ONCE = 8
# Nothing tells the recorder what to expect, so it takes a state that has lasted this long.
SETTLED_SECONDS = 3


def load_stories() -> dict[str, list[Json]]:
    """By `FILE/NAME`."""
    files = {} if FRESH_SEEDS else {path.stem: yaml.safe_load(path.read_text()) for path in sorted(HERE.glob("stories/*.yaml"))}
    files["generated"] = {f"{seed}": pods.story(seed) for seed in range(*map(int, (FRESH_SEEDS or RECORDED_SEEDS).split("..")))}
    return {f"{file}/{name}": steps for file, stories in files.items() for name, steps in stories.items() if name[0] != "."}


def load_recordings() -> dict[str, dict[str, Json]]:
    """By story and label."""
    recordings: dict[str, dict[str, Json]] = {}
    for path in RECORDINGS.glob("*.jsonl"):
        for name, label, seen in map(json.loads, path.read_text().splitlines()):
            recordings.setdefault(f"{path.stem}/{name}", {})[label] = seen
    return recordings


def save_recordings(recordings: dict[str, dict[str, Json]]) -> None:
    files: dict[str, str] = {}
    for story in load_stories():
        file, name = story.split("/")
        for label, seen in recordings.get(story, {}).items():
            files[file] = files.get(file, "") + json.dumps([name, label, seen], sort_keys=True, separators=(",", ":")) + "\n"
    RECORDINGS.mkdir(exist_ok=True)
    for file, text in files.items():
        (RECORDINGS / f"{file}.jsonl").write_text(text)


def settled(label: str, observe: Observe) -> Json:
    seen = observe()
    for _ in attempts(WAIT_SECONDS):
        time.sleep(SETTLED_SECONDS)
        earlier, seen = seen, observe()
        if seen == earlier:
            return seen
    raise StoryError(f"{label} keeps changing")


class Judge:
    def __init__(self, cluster: Cluster, timeout_seconds: float) -> None:
        self.cluster = cluster
        self.timeout_seconds = timeout_seconds
        self.recordings = load_recordings()
        lines = [line.strip() for line in (HERE / "differences.txt").read_text().splitlines() if line.startswith(" ")]
        self.explanations = {line: glob(line.removeprefix("? ")) for line in lines}
        self.used: set[str] = set()

    def record(self, name: str, steps: list[Json]) -> list[str]:
        try:
            self.recordings[name] = {label: settled(label, observe) for label, observe in Story(self.cluster, steps).play()}
        except StoryError as error:
            return [f"{name}: {error}"]
        return []

    def compare(self, name: str, steps: list[Json]) -> list[str]:
        recorded = self.recordings.get(name, {})
        if list(recorded) != [step["as"] for step in steps if "as" in step]:
            return [f"{name}: its labels are not those of the recording: make them unique, and run tests/beside/judge/record"]
        faults: list[str] = []
        try:
            for label, observe in Story(self.cluster, steps).play():
                faults += self.unexplained(f"{name} {label}", recorded[label], observe)
        except StoryError as error:
            faults.append(f"{name}: {error}")
        return faults

    def unexplained(self, title: str, recorded: Json, observe: Observe) -> list[str]:
        for _ in attempts(self.timeout_seconds):
            lines = [f"{title}: {difference}" for difference in differences(recorded, observe())]
            fitting = {line: {text for text, pattern in self.explanations.items() if pattern.fullmatch(line)} for line in lines}
            if all(fitting.values()):
                break
        else:
            # The run has failed, and one fault often shows in every record.
            self.timeout_seconds = min(self.timeout_seconds, 5)
        self.used.update(*fitting.values())
        return [line for line in lines if not fitting[line]]

    def obsolete(self) -> list[str]:
        return [f"no longer differs: {text}" for text in self.explanations if text not in self.used and not text.startswith("? ")]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--record", action="store_true", help="the cluster is Kubernetes: renew the recordings")
    parser.add_argument("--timeout", type=float, default=60, help="seconds for a record to become as expected")
    parser.add_argument("kubeconfig")
    parser.add_argument("prefixes", nargs="*", help="only the stories whose FILE/NAME begins so")
    args = parser.parse_args()
    stories = {name: steps for name, steps in load_stories().items() if name.startswith(tuple(args.prefixes or [""]))}
    if not stories:
        parser.error("no story begins so")
    judge = Judge(Cluster(args.kubeconfig), args.timeout)
    printed: set[str] = set()
    with ThreadPoolExecutor(STORIES_AT_ONCE) as threads:
        for faults in threads.map(judge.record if args.record else judge.compare, stories, stories.values()):
            for fault in faults:
                # A wrong form shows in every story.
                if (difference := fault.partition(": ")[2]) not in printed:
                    printed.add(difference)
                    print(fault, flush=True)
    if args.record:
        save_recordings(judge.recordings)
    obsolete = [] if args.record or args.prefixes or FRESH_SEEDS else judge.obsolete()
    print(*obsolete, f"{len(stories)} stories, {len(printed)} faults", sep="\n")
    return int(bool(printed or obsolete))


if __name__ == "__main__":
    sys.exit(main())
