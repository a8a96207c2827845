#!/usr/bin/env python3
"""Adds the fields of a version of Kubernetes to the schemas in this directory.

    extend.py DIRECTORY

DIRECTORY holds the module k8s.io/api. Names, types and the constraints that markers state come from its Go structs.
Fields that a schema has already stay as they are, with the descriptions and rules that were added by hand.
"""

import json
import re
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Schema = dict[str, Any]

KINDS = {
    "coordination/v1": "Lease",
    "flowcontrol/v1": "FlowSchema PriorityLevelConfiguration",
    "networking/v1": "IPAddress ServiceCIDR",
    "resource/v1": "DeviceClass ResourceClaim ResourceClaimTemplate ResourceSlice",
    "storage/v1": "CSIDriver CSINode CSIStorageCapacity VolumeAttachment VolumeAttributesClass",
}

# Their fields are left out; admit/unimplemented.rs lists them.
CLOSED_GATES = {"CoordinatedLeaderElection", "DRAListTypeAttributes", "DRANodeAllocatableResources"}

LEAVES: dict[str, Schema] = {
    "string": {"type": "string"},
    "types.UID": {"type": "string"},
    "bool": {"type": "boolean"},
    "int32": {"type": "integer", "format": "int32"},
    "int64": {"type": "integer", "format": "int64"},
    "metav1.Time": {"type": "string", "format": "date-time"},
    "metav1.MicroTime": {"type": "string", "format": "date-time", "x-skep-microseconds": True},
    "resource.Quantity": {"type": ["string", "number"], "format": "quantity"},
    "runtime.RawExtension": {"type": "object", "nullable": True},
}

FORMATS = {
    "k8s-short-name": "dns-label",
    "k8s-long-name": "dns-subdomain",
    "k8s-long-name-caseless": "csi-driver",
    "k8s-label-key": "qualified-name",
    "k8s-extended-resource-name": "qualified-name",
}


@dataclass(frozen=True)
class Field:
    """A field of a Go struct, with the `+name=value` markers of its comment."""

    name: str
    go_type: str
    markers: dict[str, str]

    def element(self) -> str:
        """The type behind a pointer, in a list or in a map."""
        return re.split(r"[]*]", self.go_type)[-1]


class Package:
    """The types of an API group's version."""

    def __init__(self, path: Path) -> None:
        self.text = re.sub(r"\+k8s:(alpha|beta)\(.*?\)=", "", path.read_text())
        self.structs = dict(re.findall(r"(?ms)^type (\w+) struct {\n(.*?)^}", self.text))

    def fields(self, struct: str) -> Iterator[Field]:
        """With those of inlined structs."""
        pattern = r'(?m)((?:^\t//.*\n)*)^\t(?:\w+ +)?([^\s/]+) +`json:"(\w*)'
        for comment, go_type, name in re.findall(pattern, self.structs.get(struct, "")):
            markers = dict(re.findall(r"// \+(?:k8s:)?(\w+)=?(.*)", comment))
            if not name:
                yield from self.fields(go_type)
            elif markers.get("featureGate") not in CLOSED_GATES:
                yield Field(name, go_type, markers)

    def of_type(self, go_type: str) -> Schema:
        """Types of other packages are borrowed from skep's Rust types."""
        if go_type.startswith("[]"):
            return {"type": "array", "items": self.of_type(go_type[2:])}
        if go_type.startswith("map["):
            return {"type": "object", "additionalProperties": self.of_type(go_type.partition("]")[2])}
        if go_type in LEAVES:
            return dict(LEAVES[go_type])
        if go_type in self.structs or "." in go_type:
            return {"$ref": "#/$defs/" + go_type.rpartition(".")[2]}
        words = re.findall(rf'\b{go_type}(?: += |\()"(\w+)"', self.text)
        return {"type": "string", "enum": words} if words else {"type": "string"}

    def of_field(self, field: Field) -> Schema:
        """The type, with the constraints of the markers."""
        schema = self.of_type(field.go_type.lstrip("*"))
        markers = field.markers
        if field.go_type.startswith("*") and "$ref" not in schema:
            schema["nullable"] = True
        if field.go_type in self.structs or "default" in markers:
            schema["default"] = json.loads(markers.get("default", "{}"))
        schema |= {name: int(markers[name]) for name in ("maxItems", "maxLength", "minimum") if name in markers}
        if markers.get("format") in FORMATS:
            schema["format"] = FORMATS[markers["format"]]
        if "unique" in markers:
            schema["x-skep-unique"] = markers.get("listMapKey", "")
        if "immutable" in markers:
            schema["x-skep-immutable"] = True
        if "patchMergeKey" in markers:
            schema["x-kubernetes-patch-merge-key"] = markers["patchMergeKey"]
        return schema

    def extend(self, root: Schema, schema: Schema, struct: str) -> None:
        """Adds the missing fields of a struct to its schema, and the types that they need to the root."""
        for field in self.fields(struct):
            if schema is root and field.name == "metadata":
                continue
            is_new = field.name not in schema["properties"]
            known = schema["properties"][field.name] = self.of_field(field) if is_new else schema["properties"][field.name]
            # A zero is not stored, so a number cannot be required.
            if is_new and "required" in field.markers and known.get("type") != "integer" and "default" not in known:
                schema.setdefault("required", []).append(field.name)
            element = known.get("items") or known.get("additionalProperties") or known
            name = element.get("$ref", "").rpartition("/")[2]
            if field.element() in self.structs and (is_new or name in root.get("$defs", {})):
                inner = root.setdefault("$defs", {}).setdefault(name, {"type": "object", "properties": {}})
                self.extend(root, inner, field.element())


def render(value: Any, key: str = "", depth: int = 0) -> str:
    """JSON with one line for each field and column."""
    if key == "x-skep-columns":
        brackets, lines = "[]", [json.dumps(column) for column in value]
    elif key == "properties":
        brackets, lines = "{}", [f'"{name}": {json.dumps(field)}' for name, field in value.items()]
    elif isinstance(value, dict):
        brackets, lines = "{}", [f'"{name}": {render(part, name, depth + 1)}' for name, part in value.items()]
    else:
        return json.dumps(value)
    indent = "\n" + "  " * depth
    return brackets[0] + ",".join(f"{indent}  {line}" for line in lines) + indent + brackets[1]


def main() -> None:
    """Rewrites the schemas."""
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    for directory, kinds in KINDS.items():
        package = Package(Path(sys.argv[1], "api", directory, "types.go"))
        for kind in kinds.split():
            words = re.findall(r"[A-Z][a-z]+|[A-Z]+(?![a-z])", kind)
            path = Path(__file__).with_name("_".join(words).lower() + ".json")
            root: Schema = json.loads(path.read_text()) if path.exists() else {"title": kind, "type": "object", "properties": {}}
            package.extend(root, root, kind)
            path.write_text(render(root) + "\n")


if __name__ == "__main__":
    main()
