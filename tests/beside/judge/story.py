"""Plays a story in a namespace of its own. A file of stories/ maps names to lists of these steps:

    create: OBJECT                   without `apiVersion`; a container without `image` gets the stories' image
    patch: TARGET, with: PATCH       `type` is strategic-merge, merge or json
    post: TARGET, with: OBJECT       for subresources, such as pods/a/eviction
    delete: TARGET                   `with` has the options
    wait: TARGET, has: PATTERN       of a collection, one object has to match, or exactly `count`; `count: 0` waits for a deletion
    run: SCRIPT                      bash with kubectl, repeated until it succeeds
    record: TARGET, as: LABEL        all but `spec`, unless `spec: true`; `events` gives a summary, of some `reasons` or of all
    inside: POD, see: {KEY: SCRIPT}, as: LABEL      records what each script prints in the pod; POD may go on with `-c NAME`

A TARGET is `pods`, `pods?labelSelector=app=a`, `pods/a` or `pods/a/status`. A PATTERN is a part of an object: each item of a list has
to match some item, null matches an absent key, and "*" any value. With `as`, a write records its code and refusal, and `run` its output.
`without: [.status.startTime, "*.message"]` leaves paths out of any record. $NAMESPACE, $NODE and $IMAGE are replaced everywhere,
and so is $WORK: the directory of the kubeconfig, which ends with the cluster. The kubelet's directory is $WORK/kubelet.
A name that begins with a dot is no story, but a place for YAML anchors.

Record only states that last: a record is read again and again, until it is as expected.
"""

import json
import os
import secrets
import shlex
import time
from collections.abc import Callable, Iterator
from functools import partial

from cluster import Cluster, Json
from normalize import by_name, event_summary, glob, normalized, without

IMAGE = "skep-test/story:1"
WAIT_SECONDS = 150

Observe = Callable[[], Json]


class StoryError(Exception):
    """The story cannot go on."""


def attempts(seconds: float) -> Iterator[None]:
    deadline = time.monotonic() + seconds
    pause = 0.2
    yield
    while time.monotonic() < deadline:
        time.sleep(pause)
        pause = min(pause * 1.5, 1)
        yield


def matches(pattern: Json, value: Json) -> bool:
    if isinstance(pattern, dict):
        return isinstance(value, dict) and all(matches(inner, value.get(key)) for key, inner in pattern.items())
    if isinstance(pattern, list):
        return isinstance(value, list) and all(any(matches(inner, item) for item in value) for inner in pattern)
    return value is not None if pattern == "*" else bool(pattern == value)


def with_images(value: Json, key: str = "") -> Json:
    if isinstance(value, dict):
        return {name: with_images(inner, name) for name, inner in value.items()}
    return [{"image": IMAGE} | container for container in value] if key in ("containers", "initContainers") else value


class Story:
    def __init__(self, cluster: Cluster, steps: list[Json]) -> None:
        self.cluster = cluster
        self.namespace = f"story{secrets.token_hex(4)}"
        self.names = {os.path.dirname(cluster.kubeconfig): "WORK", self.namespace: "NAMESPACE", cluster.node: "NODE"}
        text = json.dumps(steps).replace("$IMAGE", IMAGE)
        for name, placeholder in self.names.items():
            text = text.replace(f"${placeholder}", name)
        self.steps: list[Json] = json.loads(text)
        self.cluster_scoped: list[str] = []

    def play(self) -> Iterator[tuple[str, Observe]]:
        """Pauses at each record, with its label and the function that reads it."""
        prologue: list[Json] = [
            {"create": {"kind": "Namespace", "metadata": {"name": self.namespace}}},
            {"wait": "serviceaccounts/default"},
            {"wait": "configmaps/kube-root-ca.crt"},
        ]
        try:
            for step in prologue + self.steps:
                answer = self.act(step)
                if "as" in step:
                    yield step["as"], partial(self.observe, step, answer)
        finally:
            for target in self.cluster_scoped:
                self.send("DELETE", target)

    def act(self, step: Json) -> Json:
        match step:
            case {"create": document}:
                resource = self.cluster.resources[document["kind"]]
                if not resource["namespaced"]:
                    self.cluster_scoped.append(f"{resource['name']}/{document['metadata']['name']}")
                return self.write(step, "POST", resource["name"], {"apiVersion": resource["apiVersion"]} | with_images(document))
            case {"patch": target, "with": patch}:
                return self.write(step, "PATCH", target, patch, f"{step.get('type', 'strategic-merge')}-patch+json")
            case {"post": target, "with": document}:
                return self.write(step, "POST", target, document)
            case {"delete": target}:
                return self.write(step, "DELETE", target, step.get("with"))
            case {"wait": target}:
                self.wait(target, step.get("has", {}), step.get("count"))
            case {"record": _, "as": _} | {"inside": _, "as": _} | {"run": _, "as": _}:
                pass
            case {"run": script}:
                self.run(script)
            case _:
                raise StoryError(f"unknown step {step}")
        return None

    def observe(self, step: Json, answer: Json) -> Json:
        match step:
            case {"record": target} if target.startswith("events"):
                events = [one for one in self.objects(target) if one["reason"] in step.get("reasons", [one["reason"]])]
                seen: Json = event_summary(normalized(events, self.names))
            case {"record": target}:
                dropped = {"apiVersion", "kind"} if step.get("spec") else {"apiVersion", "kind", "spec"}
                objects = [{key: one[key] for key in one.keys() - dropped} for one in self.objects(target)]
                named = by_name(normalized(objects, self.names))
                seen = next(iter(named.values()), None) if "/" in target.split("?")[0] else named
            case {"inside": pod, "see": scripts}:
                seen = normalized(self.look_inside(pod, scripts), self.names)
            case {"run": script}:
                seen = normalized(self.cluster.shell(self.namespace, script), self.names)
            case _:
                seen = normalized(answer, self.names)
        return without(seen, [glob(pattern) for pattern in step.get("without", [])])

    def send(self, method: str, target: str, body: Json = None, subtype: str = "json") -> tuple[int, Json]:
        return self.cluster.send(method, self.cluster.path(self.namespace, target), body, subtype)

    def write(self, step: Json, method: str, target: str, body: Json, subtype: str = "json") -> Json:
        code, answer = self.send(method, target, body, subtype)
        if code < 300:
            return {"code": code}
        if "as" not in step:
            raise StoryError(f"{method} {target}: {code} {answer['message']}")
        return {"code": code, "reason": answer.get("reason"), "message": answer["message"]}

    def objects(self, target: str) -> list[Json]:
        code, answer = self.send("GET", target)
        if code not in (200, 404):
            raise StoryError(f"GET {target}: {code} {answer['message']}")
        return [] if code == 404 else list(answer.get("items", [answer]))

    def wait(self, target: str, pattern: Json, count: int | None) -> None:
        for _ in attempts(WAIT_SECONDS):
            objects = self.objects(target)
            matching = sum(matches(pattern, one) for one in objects)
            if matching > 0 if count is None else matching == count:
                return
        statuses = json.dumps([one.get("status") for one in objects])
        warnings = sorted({event["message"] for event in self.objects("events?fieldSelector=type=Warning")})
        raise StoryError(f"after {WAIT_SECONDS} s, {matching} of {target} match {json.dumps(pattern)}: {warnings} {statuses}")

    def run(self, script: str) -> None:
        for _ in attempts(WAIT_SECONDS):
            outcome = self.cluster.shell(self.namespace, script)
            if outcome["code"] == 0:
                return
        raise StoryError(f"after {WAIT_SECONDS} s, `{script}` still fails: {outcome}")

    def look_inside(self, pod: str, scripts: dict[str, str]) -> Json:
        joined = "".join(f"({script}\n) 2>&1; printf '\\0'\n" for script in scripts.values())
        outcome = self.cluster.shell(self.namespace, f"kubectl exec {pod} -- sh -c {shlex.quote(joined)}")
        outputs = [output.removesuffix("\n") for output in outcome["stdout"].split("\0")]
        return outcome if outcome["code"] else dict(zip(scripts, outputs, strict=False))
