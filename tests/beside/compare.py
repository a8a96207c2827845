"""Sends the same requests to kube-apiserver and to skep, and compares code, reason and stored object.

    compare.py KUBECONFIG_OF_KUBERNETES KUBECONFIG_OF_SKEP [KIND | sequence | expressions]...

Prints each difference that differences.txt does not explain, and each explanation that is no longer needed.
"""

import base64
import json
import re
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path

import urllib3
from documents import SAMPLES, Generator, Json, load
from kubernetes import client, config

APPLY = "application/apply-patch+yaml"
DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
ADMISSION = "/apis/admissionregistration.k8s.io/v1"
DRY_RUN = "dryRun=All&fieldValidation=Strict&fieldManager=compare"

# Values that each server chooses by itself.
CHOSEN = re.compile(
    r"^\.metadata\.(uid|resourceVersion|managedFields)$|^\.details\.uid$"
    r"|\.(clusterIPs?|nodePort|healthCheckNodePort|(batch\.kubernetes\.io/)?controller-uid)$"
)
# Times that each server chooses; their form is compared.
CLOCKED = re.compile(r"\.(creationTimestamp|deletionTimestamp|last\w*TransitionTime|timeAdded)$")
TOKEN_VOLUME = re.compile(r"kube-api-access-\w{5}")


@dataclass(frozen=True)
class Request:
    name: str
    method: str
    path: str
    body: Json
    content_type: str = "application/json"
    only_if_accepted: bool = False
    """A refusal by Kubernetes is not compared."""
    until: int = 0
    """The request is repeated until it has this code: kube-apiserver learns of definitions and policies by watching."""
    says: str = ""
    """Words that clients look for in the message."""


@dataclass(frozen=True)
class Answer:
    code: int
    body: Json

    def verdict(self) -> str:
        return str(self.code) if self.code < 300 else f"{self.code} {self.body.get('reason', '')}"


class Server:
    def __init__(self, kubeconfig: str) -> None:
        settings = client.Configuration()
        config.load_kube_config(kubeconfig, client_configuration=settings)
        self.url: str = settings.host
        self.pool = urllib3.PoolManager(
            retries=urllib3.Retry(allowed_methods=None),
            maxsize=2,
            ca_certs=settings.ssl_ca_cert,
            cert_file=settings.cert_file,
            key_file=settings.key_file,
        )

    def get(self, path: str) -> Json:
        return json.loads(self.pool.request("GET", self.url + path).data)

    def send(self, request: Request) -> Answer:
        headers = {"Content-Type": request.content_type}
        deadline = time.monotonic() + 60
        while True:
            answer = self.pool.request(request.method, self.url + request.path, json.dumps(request.body), headers=headers)
            if request.until in (0, answer.status) or time.monotonic() > deadline:
                is_json = answer.data.startswith(b"{")
                return Answer(answer.status, json.loads(answer.data) if is_json else {"message": answer.data.decode()})
            time.sleep(0.1)


class Kubernetes(Server):
    """The version at hand has mutating admission policies as `v1beta1` only, and some CEL only in stored expressions."""

    def __init__(self, kubeconfig: str) -> None:
        super().__init__(kubeconfig)
        self.etcd = Path(kubeconfig).resolve().with_name("etcd-url").read_text().strip()

    def store(self, definition: Json) -> None:
        """Writes a definition into etcd, as a server of the next version would."""
        metadata = definition["metadata"] | {"uid": "stored", "creationTimestamp": "2026-01-31T12:00:00Z"}
        value = definition | {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": metadata}
        entry = {"key": f"/registry/apiextensions.k8s.io/customresourcedefinitions/{metadata['name']}", "value": json.dumps(value)}
        encoded = {name: base64.b64encode(text.encode()).decode() for name, text in entry.items()}
        self.pool.request("POST", f"{self.etcd}/v3/kv/put", json.dumps(encoded))

    def send(self, request: Request) -> Answer:
        path = request.path.replace("/v1/mutatingadmissionpolic", "/v1beta1/mutatingadmissionpolic")
        answer = super().send(replace(request, path=path))
        if path != request.path:
            answer.body["apiVersion"] = answer.body["apiVersion"].removesuffix("beta1")
        return answer


def collection(kubernetes: Server, document: Json) -> tuple[str, bool]:
    """The path of the document's collection, and whether its objects have the subresource `status`."""
    version = document["apiVersion"]
    prefix = f"/apis/{version}" if "/" in version else f"/api/{version}"
    resources = {one["name"]: one for one in kubernetes.get(prefix)["resources"]}
    name = next(name for name, one in resources.items() if one["kind"] == document["kind"] and "/" not in name)
    namespace = "/namespaces/default" if resources[name]["namespaced"] else ""
    return f"{prefix}{namespace}/{name}", f"{name}/status" in resources


def batches(kubernetes: Kubernetes, kinds: list[str]) -> Iterator[list[Request]]:
    """The requests of a batch do not depend on each other."""
    generator = Generator(kubernetes.get("/openapi/v2")["definitions"])
    for sample in SAMPLES["kinds"]:
        kind, variants = sample["kind"], list(generator.variants(sample))
        if kinds and kind not in kinds:
            continue
        path, has_status = collection(kubernetes, sample)
        one = f"{path}/{sample['metadata']['name']}"
        yield [Request(f"create {kind}", "POST", f"{path}?{DRY_RUN}", sample)]
        specs = [variant for variant in variants if not variant.is_status]
        yield [Request(f"create {kind} {it.field}", "POST", f"{path}?{DRY_RUN}", it.document) for it in specs]
        yield [Request(f"create {kind} by apply", "PATCH", f"{one}?fieldManager=compare", sample, APPLY)]
        valid = [variant for variant in variants if variant.is_valid_sample]
        yield [
            Request(f"update {kind} {it.field}", "PATCH", f"{one}?force=true&{DRY_RUN}", it.document, APPLY)
            for it in valid
            if not it.is_status
        ]
        status = f"{one}/status?{DRY_RUN}"
        yield [
            Request(f"status {kind} {it.field}", "PATCH", status, patch, "application/json-patch+json", True)
            for it in valid
            if it.is_status and has_status
            for patch in [[{"op": "add", "path": "/status", "value": it.document["status"]}]]
        ]
        yield [Request(f"delete {kind}", "DELETE", one, {})]
    if not kinds or "expressions" in kinds:
        yield list(checked_expressions())
        yield from expressions(kubernetes, "expressions", "Rule")
        yield from expressions(kubernetes, "stored expressions", "StoredRule")
        yield from mutations()
    for step in load("sequence.yaml") if not kinds or "sequence" in kinds else []:
        method, path, *subtype = step["send"].split()
        media_type = f"application/{subtype[0] if subtype else 'json'}"
        expected = {key: step[key] for key in ("until", "says") if key in step}
        yield [Request(f"sequence {step['name']}", method, path, step.get("body", {}), media_type, **expected)]


def definition(fields: Json, kind: str = "Rule") -> Json:
    plural = f"{kind.lower()}s"
    version = {"name": "v1", "served": True, "storage": True}
    spec = {"group": "example.com", "scope": "Cluster", "names": {"kind": kind, "plural": plural}}
    versions = [version | {"schema": {"openAPIV3Schema": {"type": "object", "properties": fields}}}]
    return {"metadata": {"name": f"{plural}.example.com"}, "spec": spec | {"versions": versions}}


def checked_expressions() -> Iterator[Request]:
    """Definitions and policies that have to be accepted, or refused with certain words."""
    listed = load("expressions.yaml")

    def request(name: str, path: str, body: Json, says: str) -> Request:
        return Request(f"sequence check of {name}", "POST", f"{path}?{DRY_RUN}", body, until=0 if says else 201, says=says)

    for rule, says in listed["checked rules"].items():
        field = {"type": "object", "properties": listed["schema"] | listed["unbounded"], "x-kubernetes-validations": [{"rule": rule}]}
        yield request(rule, DEFINITIONS, definition({"spec": field}), says)
    for name, (field, says) in listed["checked schemas"].items():
        yield request(name, DEFINITIONS, definition({"spec": field}), says)
    for expression, says in listed["checked validations"].items():
        spec = listed["policy"] | {"validations": [{"expression": expression}]}
        yield request(expression, f"{ADMISSION}/validatingadmissionpolicies", {"metadata": {"name": "a"}, "spec": spec}, says)


def mutations() -> Iterator[list[Request]]:
    """A policy for each name, bound to the pod whose name is the part before the dot. The last policy has to fail."""
    listed = load("expressions.yaml")
    yield [Request("mutation parameters", "POST", "/api/v1/namespaces/default/configmaps", one) for one in listed["parameters"]]
    pods = {}
    for name, stated in listed["mutations"].items():
        forms = [
            {"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": source}}
            if source.startswith("Object")
            else {"patchType": "JSONPatch", "jsonPatch": {"expression": source}}
            for source in stated["mutations"]
        ]
        labels = {"mutation": name.split(".")[0]}
        binding = {"policyName": name, "paramRef": stated.get("paramRef"), "matchResources": {"objectSelector": {"matchLabels": labels}}}
        policy = listed["policy"] | {"reinvocationPolicy": "Never", "mutations": forms} | stated.get("spec", {})
        yield [
            Request(f"mutation {name} in {plural}", "POST", f"{ADMISSION}/{plural}", {"metadata": {"name": name}, "spec": spec})
            for plural, spec in (("mutatingadmissionpolicies", policy), ("mutatingadmissionpolicybindings", binding))
        ]
        pod = {"metadata": {"name": labels["mutation"], "labels": labels}, "spec": listed["pod"]}
        pods[name] = Request(f"create Pod with mutation {name}", "POST", f"/api/v1/namespaces/default/pods?{DRY_RUN}", pod)
    yield [replace(pods.popitem()[1], until=403)]
    yield list(pods.values())


def expressions(kubernetes: Kubernetes, section: str, kind: str) -> Iterator[list[Request]]:
    """A definition with a field for each rule of this section of expressions.yaml, and an object for each field."""
    listed = load("expressions.yaml")
    rules = [rule for expression in listed[section] for rule in (expression, f"!({expression})")]
    fields = {
        f"rule{index}": {"type": "object", "properties": listed["schema"], "x-kubernetes-validations": [{"rule": rule}]}
        for index, rule in enumerate(rules)
    }
    is_stored = section.startswith("stored")
    if is_stored:
        kubernetes.store(definition(fields, kind))
    yield [Request(f"sequence {section}", "POST", DEFINITIONS, definition(fields, kind), only_if_accepted=is_stored)]
    path = f"/apis/example.com/v1/{kind.lower()}s?dryRun=All"
    empty = {"apiVersion": "example.com/v1", "kind": kind, "metadata": {"name": "a"}}
    yield [Request("expression none", "POST", path, empty, until=201)]
    yield [
        Request(f"expression {rule}", "POST", path, empty | {field: listed["value"]})
        for rule, field in zip(rules, fields, strict=True)
    ]


def leaves(value: Json, path: str = "") -> Iterator[tuple[str, str]]:
    """The values other than lists and mappings with content, by their paths. Null, `[]` and an absent key all differ."""
    if value is not None and CHOSEN.search(path):
        return
    if value and isinstance(value, dict):
        for name, field in value.items():
            yield from leaves(field, f"{path}.{name}")
    elif value and isinstance(value, list):
        for index, item in enumerate(value):
            yield from leaves(item, f"{path}[{index}]")
    elif CLOCKED.search(path):
        yield path, re.sub(r"\d", "0", json.dumps(value))
    else:
        yield path, TOKEN_VOLUME.sub("TOKEN", json.dumps(value))


def differences(request: Request, theirs: Answer, ours: Answer) -> Iterator[tuple[str, str]]:
    """Each difference, and what the servers have said about it."""
    # A 500 is how kube-apiserver fails to merge a list whose items lack their keys.
    if theirs.code >= (300 if request.only_if_accepted else 500):
        return
    if theirs.verdict() != ours.verdict():
        said = " | ".join(answer.body["message"] for answer in (theirs, ours) if answer.code >= 300)
        yield f"{theirs.verdict()}, skep {ours.verdict()}", said.replace("\n", " ")
    elif request.until not in (0, ours.code):
        yield f"{ours.verdict()} on both, not {request.until}", ours.body.get("message", "")
    elif missing := [one.body.get("message", "") for one in (theirs, ours) if request.says not in one.body.get("message", "")]:
        yield f"no message with `{request.says}`", " | ".join(missing)
    elif theirs.code < 300:
        expected, found = dict(leaves(theirs.body)), dict(leaves(ours.body))
        # Only skep's controllers run, and write a status.
        has_live_status = request.name.startswith(("update", "delete", "sequence"))
        for path in sorted(expected.keys() | found.keys()):
            if expected.get(path) != found.get(path) and not (has_live_status and path.startswith(".status")):
                yield f"{path} is {expected.get(path, 'absent')}, skep {found.get(path, 'absent')}", ""


def explanations() -> list[re.Pattern[str]]:
    """The indented lines of differences.txt, in which `*` stands for any text."""
    lines = Path(__file__).with_name("differences.txt").read_text().splitlines()
    patterns = [line.strip() for line in lines if line.startswith(" ")]
    return [re.compile(re.escape(pattern).replace(r"\*", ".*")) for pattern in patterns]


def main() -> int:
    kubernetes, skep, kinds = Kubernetes(sys.argv[1]), Server(sys.argv[2]), sys.argv[3:]
    explained = explanations()
    used: set[re.Pattern[str]] = set()
    printed: set[str] = set()
    count = 0

    def exchange(request: Request) -> tuple[Request, Answer, Answer]:
        return request, kubernetes.send(request), skep.send(request)

    with ThreadPoolExecutor(2) as threads:
        for batch in batches(kubernetes, kinds):
            count += len(batch)
            for request, theirs, ours in threads.map(exchange, batch):
                for difference, said in differences(request, theirs, ours):
                    line = f"{request.name}: {difference}"
                    fitting = {pattern for pattern in explained if pattern.fullmatch(line)}
                    used |= fitting
                    # A wrong default shows in every variant of its kind.
                    key = line if said else difference
                    if not fitting and key not in printed:
                        printed.add(key)
                        print(line + (f"  # {said}" if said else ""), flush=True)
    unused = [] if kinds else [pattern for pattern in explained if pattern not in used]
    for pattern in unused:
        print(f"no longer differs: {pattern.pattern}")
    print(f"{count} requests, {len(printed)} differences without an explanation")
    return int(bool(printed or unused))


if __name__ == "__main__":
    sys.exit(main())
