"""Generates documents from Kubernetes' OpenAPI: each field of each kind with valid, empty and invalid values."""

import json
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

Json = Any
Steps = tuple[str | int, ...]


def load(name: str) -> Json:
    """A file beside this one."""
    return yaml.safe_load(Path(__file__).with_name(name).read_text())


SAMPLES: dict[str, Json] = load("samples.yaml")
INVALID = "Not valid!"
ABSENT = object()

# Types that are a single value in JSON; the first value is a valid one.
SCALARS: dict[str, list[Json]] = {
    "Quantity": ["1", "0", "-1", "0.5", INVALID],
    "IntOrString": [1, 0, -1, "a", "50%", "200%", ""],
    "Time": ["2026-01-31T12:00:00.5Z", INVALID],
    "MicroTime": ["2026-01-31T12:00:00.000001Z", INVALID],
    "RawExtension": [{"a": [1, None]}],
    "JSONSchemaProps": [{"type": "object"}, {}],
    "string": ["a", "", INVALID],
    "byte": ["YQ==", "", INVALID],
    "integer": [1, 0, -1, 100000],
    "number": [1.5],
    "boolean": [True, False],
}


@dataclass(frozen=True)
class Variant:
    """A kind's sample with one field changed."""

    field: str
    """`Type.field=value`."""
    document: Json
    is_valid_sample: bool
    is_status: bool


class Generator:
    """Varies each field of a type once, where it first occurs."""

    def __init__(self, definitions: dict[str, Json]) -> None:
        self.definitions = definitions
        self.seen: set[str] = set()

    def variants(self, document: Json) -> Iterator[Variant]:
        group, _, version = document["apiVersion"].rpartition("/")
        wanted = {"group": group, "version": version, "kind": document["kind"]}
        kinds = self.definitions.items()
        name = next(name for name, one in kinds if wanted in one.get("x-kubernetes-group-version-kind", []))
        # A pod gets other defaults than a template.
        if document["kind"] == "Pod":
            yield from Generator(self.definitions).fields(name, document, ())
        else:
            self.seen.discard(name)
            yield from self.fields(name, document, ())

    def fields(self, definition: str, document: Json, steps: Steps) -> Iterator[Variant]:
        owner = short(definition)
        if definition in self.seen or owner in SCALARS:
            return
        self.seen.add(definition)
        for field, schema in self.definitions[definition].get("properties", {}).items():
            member, place = f"{owner}.{field}", (*steps, field)
            if member in SAMPLES["skipped"] or (not steps and field in ("apiVersion", "kind")):
                continue
            values = self.values(member, schema)
            present = find(document, steps).get(field, ABSENT)
            for value in values + ([] if present is ABSENT else [ABSENT]):
                shown = "absent" if value is ABSENT else json.dumps(value, separators=(",", ":"))
                changed = with_field(document, steps, owner, field, value)
                yield Variant(f"{member}={shown}", changed, value is values[0], place[0] == "status")
            inner = schema.get("items", schema).get("$ref")
            if inner:
                filled = with_field(document, steps, owner, field, values[0] if present in (ABSENT, []) else present)
                yield from self.fields(inner.rpartition("/")[2], filled, (*place, 0) if "items" in schema else place)

    def values(self, member: str, schema: Json) -> list[Json]:
        """The values to try; the first one is valid if any is."""
        own = self.of_type(schema)
        stated = SAMPLES["fields"].get(member, [])
        return [*stated, *(value for value in own if value not in stated)]

    def of_type(self, schema: Json) -> list[Json]:
        if "$ref" in schema:
            name = short(schema["$ref"])
            sample = SAMPLES["types"].get(name)
            return SCALARS.get(name, [sample, {}] if sample else [{}])
        if "enum" in schema:
            return [*sorted(schema["enum"], key=lambda word: word == ""), "", INVALID]
        if "items" in schema:
            items = self.of_type(schema["items"])
            return [*([item] for item in items), [items[0], items[0]], []]
        if "additionalProperties" in schema:
            entries = self.of_type(schema["additionalProperties"])
            key = "cpu" if short(schema["additionalProperties"].get("$ref", "")) == "Quantity" else "a"
            return [*({key: entry} for entry in entries), {INVALID: entries[0]}, {}]
        return SCALARS.get(schema.get("format"), SCALARS.get(schema.get("type"), [{}]))


def short(reference: str) -> str:
    return reference.rpartition(".")[2]


def find(document: Json, steps: Steps) -> Json:
    for step in steps:
        document = document[step]
    return document


def copied(value: Json) -> Json:
    """Several times as fast as `copy.deepcopy`."""
    return json.loads(json.dumps(value))


def with_field(document: Json, steps: Steps, owner: str, field: str, value: Json) -> Json:
    """A copy with the field set, in the company that it needs and without the fields that exclude it."""
    document = copied(document)
    fields = find(document, steps)
    union = SAMPLES["unions"].get(owner, [])
    for other in union if field in union else [field]:
        fields.pop(other, None)
    if value is not ABSENT:
        fields.update(copied(SAMPLES["company"].get(f"{owner}.{field}", {})))
        fields[field] = copied(value)
    return document
