"""Prints markers.txt: the merge markers in the OpenAPI document of a kube-apiserver.

    kubectl get --raw /openapi/v2 | markers.py > markers.txt

`./dev beside` checks that the file is what the real server says.
"""

import json
import sys
from typing import Any


def markers(schema: dict[str, Any]) -> list[str]:
    """The markers of a type or field, in the words of markers.txt."""
    strategies = schema.get("x-kubernetes-patch-strategy", "").split(",")
    key = schema.get("x-kubernetes-patch-merge-key")
    found = []
    if "merge" in strategies:
        found.append(f"key={key}" if key else "set")
    found += [strategy for strategy in ("retainKeys", "replace") if strategy in strategies]
    if schema.get("x-kubernetes-map-type") == "atomic":
        found.append("atomic")
    return found


def main() -> None:
    """Reads the document from standard input."""
    served = json.load(sys.stdin)["definitions"]
    # The server may have a kind only as a beta. Where it has both versions, v1 counts.
    definitions = {name.replace(".v1beta1.", ".v1."): served[name] for name in sorted(served, reverse=True)}
    for name, schema in sorted(definitions.items()):
        fields = [(f"{name}.{field}", value) for field, value in sorted(schema.get("properties", {}).items())]
        for place, value in [(name, schema), *fields]:
            if found := markers(value):
                print(place, *found)


if __name__ == "__main__":
    main()
