"""Replaces what each cluster and each run chooses by itself. Keys, nulls and the forms of values stay."""

import json
import re
from collections.abc import Iterator

from cluster import Json

# The letters of generated names and of hashes.
LETTERS = "[bcdfghjklmnpqrstvwxz2456789]"
SECONDS = r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d"
REPLACEMENTS = [
    (r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", "UID"),
    (rf"{SECONDS}Z", "TIME"),
    *((rf"{SECONDS}\.\d{{{digits}}}Z", f"TIME.{digits}") for digits in range(1, 10)),
    (r"\w+://[0-9a-f]{64}", "CONTAINER"),
    (r"[0-9a-f]{64}", "DIGEST"),
    (r"\b(?!127\.|0\.0\.0\.0|203\.0\.113\.)(\d{1,3}\.){3}\d{1,3}\b", "IP"),
    (r"^\w+\.\w+(?=/skep-test/)", "REGISTRY"),
    (r"default-scheduler-[\w.-]+", "default-scheduler-HOST"),
    (r"kube-api-access-\w{5}", "kube-api-access"),
    (rf"(?<=\w-)({LETTERS}{{5,10}}|\d{{8}})(?![a-z0-9])", "X"),
]
CHOSEN_KEYS = {"resourceVersion", "pod-template-hash", "controller-revision-hash", "controller.kubernetes.io/hash"}


def normalized(value: Json, names: dict[str, str]) -> Json:
    """`names` has the placeholders of the namespace and the node."""
    if isinstance(value, dict):
        return {normalized(key, names): field(key, inner, names) for key, inner in value.items() if key != "managedFields"}
    if isinstance(value, list):
        return [normalized(item, names) for item in value]
    if isinstance(value, str):
        for name, placeholder in names.items():
            value = value.replace(name, placeholder)
        for pattern, placeholder in REPLACEMENTS:
            value = re.sub(pattern, placeholder, value)
    return value


def field(key: str, value: Json, names: dict[str, str]) -> Json:
    if key in CHOSEN_KEYS and value:
        return "X"
    # Their order is that of their first appearance.
    if key == "conditions" and isinstance(value, list):
        value = {one["type"]: {name: inner for name, inner in one.items() if name != "type"} for one in value}
    return normalized(value, names)


def by_name(objects: list[Json]) -> dict[str, Json]:
    """Normalized objects whose names have become equal are numbered."""

    def order(one: Json) -> str:
        metadata = one["metadata"]
        return json.dumps([one.get("revision"), one.get("status", {}).get("phase"), metadata.get("annotations"), one], sort_keys=True)

    named: dict[str, Json] = {}
    counts: dict[str, int] = {}
    for one in sorted(objects, key=order):
        name = one["metadata"]["name"]
        counts[name] = counts.get(name, 0) + 1
        named[name if counts[name] == 1 else f"{name}#{counts[name]}"] = one
    return named


def event_summary(events: list[Json]) -> dict[str, Json]:
    """Normalized events by object and reason, without their counts; and for each source, the form of its first event."""
    summary: dict[str, Json] = {}
    for event in sorted(events, key=lambda event: (event["reason"], event["message"])):
        about = event["involvedObject"]
        source = event.get("source", {}).get("component") or event.get("reportingComponent")
        key = f"{about['kind']}/{about['name']} {event['reason']}"
        entry = summary.setdefault(key, {"type": event["type"], "source": source, "messages": []})
        if "fieldPath" in about:
            entry["fieldPath"] = min(about["fieldPath"], entry.get("fieldPath", "~"))
        if event["message"] not in entry["messages"]:
            entry["messages"].append(event["message"])
        own = ("apiVersion", "kind", "metadata", "involvedObject", "reason", "message", "type", "count", "series")
        summary.setdefault(f"form of {source}", {name: value for name, value in event.items() if name not in own})
    return summary


def glob(pattern: str) -> re.Pattern[str]:
    """`*` stands for any text."""
    return re.compile(re.escape(pattern).replace(r"\*", ".*"))


def without(value: Json, patterns: list[re.Pattern[str]], path: str = "") -> Json:
    if isinstance(value, list):
        return [without(item, patterns, f"{path}[{index}]") for index, item in enumerate(value)]
    if isinstance(value, dict):
        kept = (key for key in value if not any(pattern.fullmatch(f"{path}.{key}") for pattern in patterns))
        return {key: without(value[key], patterns, f"{path}.{key}") for key in kept}
    return value


def differences(theirs: Json, ours: Json, path: str = "") -> Iterator[str]:
    if isinstance(theirs, dict) and isinstance(ours, dict):
        for key in sorted(theirs.keys() | ours.keys()):
            yield from differences(theirs.get(key, ...), ours.get(key, ...), f"{path}.{key}")
    elif isinstance(theirs, list) and isinstance(ours, list) and len(theirs) == len(ours):
        for index, (their_item, our_item) in enumerate(zip(theirs, ours, strict=True)):
            yield from differences(their_item, our_item, f"{path}[{index}]")
    elif shown(theirs) != shown(ours):
        yield f"{path} is {shown(theirs)}, skep {shown(ours)}"


def shown(value: Json) -> str:
    return "absent" if value is ... else json.dumps(value, sort_keys=True, ensure_ascii=False)
