"""Fails when the build grows back: docs/develop/testing.md#budgets

Raise a bound on purpose, in the commit that needs it, and say why there.
"""

import json
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from common import ROOT, output
from nextest import ONE_BUILD, OPERATOR, Workspace

TEST_PROGRAMS_MAX = 99
# Code and constants of the unoptimized program, which compile time and the size of a release follow.
PROGRAM_MIB_MAX = 201
DECODING_CRATES = {"skep_api", "skep_state"}
# Other crates may decode these API types as fields of their own messages: none holds more than a few plain fields.
SMALL_TYPES = {
    *("Cidr", "Quantity", "Time"),
    *("Author", "Digest", "Kind", "ObjectKey", "ObjectReference", "Reference", "LabelSelector", "Taint", "TaintEffect"),
    *("CertificateSecretTemplate", "PrivateKeyAlgorithm", "PrivateKeyEncoding", "PrivateKeyRotationPolicy"),
    *("Condition", "ConditionStatus", "HealthCheck", "Outcome", "PoolScoring", "ReclaimPolicy", "ResourceRequirements"),
    *("ContainerResourceClaim", "ImagePin", "IoLimits", "PersistentVolumeClaimSpec", "PolicyRule", "ServiceAllocation"),
    # Only its head: the decoder of its body is never inlined. With another deserializer than api's, all kinds show here.
    "Object",
}

# Text where a type belongs, in the code of these crates: the pattern, and the count that only goes down.
UNTYPED = {
    "errors that are a String": ("*", r"Result<.*, String>", 728),
    "JSON paths": ("deploy", r'[\w)\]]\["|\.pointer(_mut)?\(', 383),
    "JSON paths of plans and pulls": ("deploy-p*", r'[\w)\]]\["|\.pointer(_mut)?\(', 87),
    "searches in messages": ("*", r"(message|problem|to_string\(\))\)?\s*\.(contains|starts_with|ends_with)\(", 37),
}


def check_untyped() -> Iterator[str]:
    for name, (crates, pattern, count_max) in UNTYPED.items():
        files = [file for file in ROOT.glob(f"crates/{crates}/src/**/*.rs") if "tests" not in str(file.relative_to(ROOT))]
        count = sum(len(re.findall(pattern, file.read_text().split("#[cfg(test)]\nmod tests {")[0])) for file in files)
        print(f"{name}: {count} of {count_max}")
        if count > count_max:
            yield f"{name}: {count} in crates/{crates}, more than {count_max}: use a type"


def decoded_types(library: str) -> set[str]:
    """The API types whose decoder a library defines or calls. An optimized build compiles each of them again."""
    symbols = subprocess.run(["nm", "--demangle", library], capture_output=True, text=True, check=True).stdout
    return set(re.findall(r" <skep_api::(?:\w+::)*(\w+) as serde_core::de::Deserialize>::deserialize::<", symbols, re.MULTILINE))


def check_program() -> Iterator[str]:
    messages = map(json.loads, output("cargo", "build", "--quiet", *ONE_BUILD, "--message-format=json-render-diagnostics").splitlines())
    files = {message["target"]["name"]: message["filenames"][0] for message in messages if "filenames" in message}
    mib = int(output("size", files["skep"]).splitlines()[1].split()[0]) >> 20
    print(f"the program: {mib} of {PROGRAM_MIB_MAX} MiB")
    if mib > PROGRAM_MIB_MAX:
        yield f"the program has {mib} MiB of code and constants, more than {PROGRAM_MIB_MAX}: look for copies of generic code"
    if "PodSpec" not in decoded_types(files["skep_api"]):
        yield "no decoder was recognized in skep_api: adapt `decoded_types` to this compiler's symbols"
    for crate in sorted(files.keys() - DECODING_CRATES):
        if crate.startswith("skep_") and (types := sorted(decoded_types(files[crate]) - SMALL_TYPES)):
            yield f"{crate} compiles decoders of {', '.join(types[:8])}: use skep_api::FromValue or Object::from_json"


def check_test_programs() -> Iterator[str]:
    targets = [target for of_package in Workspace().targets.values() for target in of_package]
    count = sum(target["test"] for target in targets)
    print(f"test programs: {count} of {TEST_PROGRAMS_MAX}")
    if count > TEST_PROGRAMS_MAX:
        yield f"there are {count} test programs, more than {TEST_PROGRAMS_MAX}: add a module to an existing one"
    for target in targets:
        if not target["test"] and target["kind"] in (["lib"], ["bin"]):
            for file in Path(target["src_path"]).parent.rglob("*.rs"):
                if re.search(r"#\[(tokio::)?test\b|declare_send_sync!", file.read_text()):
                    yield f"{file} has checks that never run: move them to the crate's tests/, or remove its `test = false`"


def features(*selection: str) -> set[tuple[str, str]]:
    lines = output("cargo", "tree", "--prefix=none", "--format={p}|{f}|", *selection).splitlines()
    return {(line.split("|")[0], feature) for line in lines if line for feature in ["", *line.split("|")[1].split(",")]}


def check_features() -> Iterator[str]:
    of_program = features(*ONE_BUILD, "--edges=no-dev")
    for package, feature in sorted(features("--no-default-features", "--workspace", f"--exclude={OPERATOR}") - of_program):
        if (package, "") in of_program:
            yield f"only tests use the feature {feature} of {package}, so they compile skep again: enable it for the program too"


if __name__ == "__main__":
    faults = [*check_untyped(), *check_test_programs(), *check_features(), *check_program()]
    sys.exit("\n".join(f"scripts/budgets.py: {fault}" for fault in faults) or 0)
