#!/usr/bin/env python3
"""Derives messages.txt from the API definitions of Kubernetes (Apache-2.0, The Kubernetes Authors).

    generate.py DIRECTORY VERSION > messages.txt

DIRECTORY holds the modules k8s.io/api, apimachinery, apiextensions-apiserver and kube-aggregator at VERSION. Numbers and
types come from their generated.proto; JSON names and pointers from the Go structs. table.rs describes the output.
"""

import re
import sys
from dataclasses import dataclass
from functools import cache
from pathlib import Path

# The kinds by apiVersion. The messages that they refer to are added.
KINDS = {
    "v1": "Binding ConfigMap Endpoints Event LimitRange Namespace Node PersistentVolume PersistentVolumeClaim Pod "
    "PodTemplate ReplicationController ResourceQuota Secret Service ServiceAccount",
    "admissionregistration.k8s.io/v1": "MutatingAdmissionPolicy MutatingAdmissionPolicyBinding "
    "MutatingWebhookConfiguration ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding ValidatingWebhookConfiguration",
    "apiextensions.k8s.io/v1": "CustomResourceDefinition",
    "apiregistration.k8s.io/v1": "APIService",
    "apps/v1": "ControllerRevision DaemonSet Deployment ReplicaSet StatefulSet",
    "authentication.k8s.io/v1": "SelfSubjectReview TokenRequest TokenReview",
    "authorization.k8s.io/v1": "LocalSubjectAccessReview SelfSubjectAccessReview SelfSubjectRulesReview "
    "SubjectAccessReview",
    "autoscaling/v1": "HorizontalPodAutoscaler Scale",
    "autoscaling/v2": "HorizontalPodAutoscaler",
    "batch/v1": "CronJob Job",
    "certificates.k8s.io/v1": "CertificateSigningRequest",
    "coordination.k8s.io/v1": "Lease",
    "discovery.k8s.io/v1": "EndpointSlice",
    "events.k8s.io/v1": "Event",
    "flowcontrol.apiserver.k8s.io/v1": "FlowSchema PriorityLevelConfiguration",
    "meta.k8s.io/v1": "DeleteOptions PartialObjectMetadata Status",
    "networking.k8s.io/v1": "IPAddress Ingress IngressClass NetworkPolicy ServiceCIDR",
    "node.k8s.io/v1": "RuntimeClass",
    "policy/v1": "Eviction PodDisruptionBudget",
    "rbac.authorization.k8s.io/v1": "ClusterRole ClusterRoleBinding Role RoleBinding",
    "resource.k8s.io/v1": "DeviceClass ResourceClaim ResourceClaimTemplate ResourceSlice",
    "scheduling.k8s.io/v1": "PriorityClass",
    "storage.k8s.io/v1": "CSIDriver CSINode CSIStorageCapacity StorageClass VolumeAttachment VolumeAttributesClass",
}

SCALARS = ["string", "bytes", "bool", "int32", "int64", "double"]

# Scalars, and messages whose JSON is not an object of their fields.
LEAVES = {name: name for name in SCALARS} | {
    "Time": "time",
    "MicroTime": "microtime",
    "Quantity": "quantity",
    "IntOrString": "intorstring",
    "RawExtension": "json",
    "FieldsV1": "json",
    "JSON": "json",
}

DIRECTORIES = {
    "meta": "apimachinery/pkg/apis",
    "apiextensions": "apiextensions-apiserver/pkg/apis",
    "apiregistration": "kube-aggregator/pkg/apis",
}


@dataclass(frozen=True)
class GoField:
    """A field of a Go struct."""

    json_name: str
    is_pointer: bool
    options: str = ""


@cache
def source(package: str, pattern: str) -> str:
    """The files of a package such as `apps.v1`, without comments."""
    group, version = package.split(".")
    directory = Path(sys.argv[1], DIRECTORIES.get(group, "api"), group, version)
    return re.sub(r"//.*", "", "".join(path.read_text() for path in sorted(directory.glob(pattern))))


def body(opening: str, text: str) -> str:
    """The lines of the top-level block that begins with `opening`."""
    return re.split(r"(?m)^}", text.partition(f"\n{opening} {{")[2], maxsplit=1)[0]


def go_fields(package: str, name: str) -> dict[str, GoField]:
    """The fields that have a JSON tag, by number."""
    fields = {}
    for line in body(f"type {name} struct", source(package, "*.go")).splitlines():
        number, json = re.search(r'protobuf:"\w+,(\d+)', line), re.search(r'json:"([^,"]*)([^"]*)', line)
        if number and json:
            fields[number[1]] = GoField(json[1], "*" in line, json[2])
    return fields


def is_always_written(field: GoField, prefix: str, value: str) -> bool:
    """True if Go's JSON has the field while it is not set. `omitempty` has no effect on a struct."""
    is_struct = not prefix and value not in SCALARS
    return bool(field.json_name) and "omitzero" not in field.options and (is_struct or "omitempty" not in field.options)


def add(message: str, lines: dict[str, str]) -> None:
    """Adds the line of a message such as `apps.v1.Deployment`, and those that it needs."""
    if message in lines:
        return
    lines[message] = message
    package, name = message.rsplit(".", 1)
    go = go_fields(package, name)
    proto = body(f"message {name}", source(package, "generated.proto"))
    for label, written, number in re.findall(r"(optional|repeated|map)(?:<string,)? ([\w.]+)>? \w+ = (\d+);", proto):
        parts = f"{package}.{written}".split(".")
        value = LEAVES.get(parts[-1], ".".join(parts[-3:]))
        if "." in value:
            add(value, lines)
        # A type without JSON tags is written as one of its fields.
        field = go[number] if go else GoField(f"|{number}", is_pointer=True)
        prefix = {"repeated": "[]", "map": "{}", "optional": "*" if field.is_pointer else ""}[label]
        lines[message] += f" {number}:{field.json_name}:{prefix}{value}"
        if go and is_always_written(field, prefix, value):
            lines[message] += "!"


def main() -> None:
    """Prints the table."""
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    print(f"# Generated by generate.py from the API definitions of Kubernetes, {sys.argv[2]}.")
    print("# Those are copyright The Kubernetes Authors, under the Apache License 2.0.")
    lines: dict[str, str] = {}
    for api_version, kinds in KINDS.items():
        group, _, version = api_version.rpartition("/")
        package = f"{group.split('.')[0] or 'core'}.{version}"
        for kind in kinds.split():
            print(f"= {api_version} {kind} {package}.{kind}")
            add(f"{package}.{kind}", lines)
    print("\n".join(sorted(lines.values())))


if __name__ == "__main__":
    main()
