"""Calls each public RPC for its largest answer and its longest errors: limits.py USER_LOGIN ADMINISTRATOR_LOGIN IMAGE

The client has grpcio's default limits: 4 MiB for a message, 8 KiB for trailers, and 100 levels of nesting. The user has the role
`edit` in the namespace `shop`.
"""

import base64
import json
import string
import sys
import unittest
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import quote

import grpc
from grpc_status import rpc_status
from reflected import Client, Fields, eventually

USER, ADMINISTRATOR = (Client(Path(login)) for login in sys.argv[1:3])
IMAGE = sys.argv[3]

TRAILER_BYTES_MAX = 8 << 10
# Each of these characters takes 3 to 12 bytes in the trailer `grpc-message`.
LONG_TEXT = "%ü漢🐝" * 2000
SCHEMA_LEVELS = 24  # the most that a server accepts
LARGE_TEXT = "x" * 900_000
LARGE_MAPS = [f"large-{number}" for number in range(6)]
ANNOTATED_MAPS = [f"annotated-{number}" for number in range(18)]
ANNOTATIONS = {"note": "x" * 250_000}

JSON: Fields = {"encoding": "ENCODING_JSON"}
SHOP: Fields = {"namespace": "shop"}
POD = SHOP | {"pod": "talker"}
MAPS = SHOP | JSON | {"kind": "ConfigMap"}
DRY_RUN: Fields = {"options": JSON | {"dry_run": True}}
DEFINITION: Fields = {"kind": "CustomResourceDefinition", "name": "nests.example.com"}


def document(kind: str, name: str, metadata: Fields | None = None, api_version: str = "v1", **fields: Any) -> str:
    return json.dumps({"apiVersion": api_version, "kind": kind, "metadata": SHOP | {"name": name} | (metadata or {}), **fields})


def config_map(name: str, text: str = "") -> str:
    return document("ConfigMap", name, {"labels": {"size": name.split("-")[0]}}, data={"text": text})


def pod(name: str, **container: Any) -> str:
    return document("Pod", name, {"annotations": ANNOTATIONS} if name == "annotated" else None, spec=pod_spec(**container))


def pod_spec(**container: Any) -> Fields:
    return {"terminationGracePeriodSeconds": 0, "containers": [{"name": "main", "image": IMAGE, **container}]}


def deep_definition() -> str:
    schema: Fields = {"type": "string"}
    for _ in range(SCHEMA_LEVELS):
        schema = {"type": "object", "properties": {"inner": schema}}
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}
    spec = {"group": "example.com", "scope": "Namespaced", "names": {"plural": "nests", "kind": "Nest"}, "versions": [version]}
    return document(DEFINITION["kind"], DEFINITION["name"], {"namespace": None}, "apiextensions.k8s.io/v1", spec=spec)


def ref(name: str, kind: str = "ConfigMap") -> Fields:
    return {"ref": SHOP | {"kind": kind, "name": name}}


def text_of(object_json: str) -> Any:
    return json.loads(object_json)["data"]["text"]


def name_of(object_json: str) -> Any:
    return json.loads(object_json)["metadata"]["name"]


def pages(client: Client, rpc: str, request: Fields) -> list[Any]:
    found = [client.call(rpc, request)]
    while token := getattr(found[-1], "continue"):
        found.append(client.call(rpc, request | {"continue": token}))
    return found


def setUpModule() -> None:
    ADMINISTRATOR.call("Create", {"object_json": deep_definition()})
    talk = "busybox head -c 5000000 /dev/zero | busybox tr '\\0' x; echo; httpd -p 8080; touch /tmp/done; sleep 3600"
    probe = {"exec": {"command": ["ls", "/tmp/done"]}, "periodSeconds": 1}
    template = {"metadata": {"labels": {"app": "web"}}, "spec": pod_spec(envFrom=[{"secretRef": {"name": "absent"}}])}
    for text in [
        pod("talker", command=["sh", "-c", talk], readinessProbe=probe, ports=[{"containerPort": 8080}]),
        pod("annotated"),
        document("Deployment", "web", None, "apps/v1", spec={"selector": {"matchLabels": {"app": "web"}}, "template": template}),
        config_map("small"),
        *(config_map(name, LARGE_TEXT) for name in LARGE_MAPS),
        *(document("ConfigMap", name, {"labels": {"size": "annotated"}, "annotations": ANNOTATIONS}) for name in ANNOTATED_MAPS),
    ]:
        USER.call("Create", {"object_json": text})
    eventually("the pod is ready", lambda: not USER.call("Describe", ref("talker", "Pod")).waits)


class LargestAnswers(unittest.TestCase):
    """Has a test for each RPC, under the RPC's name."""

    def test_reflection_lists_the_public_services_and_each_rpc_has_its_cases(self) -> None:
        own = {name for name in USER.services if not name.startswith("grpc.")}
        self.assertEqual(own, {"skep.v1.Access", "skep.v1.Cluster", "skep.v1.Metrics"})
        self.assertEqual([rpc for rpc in USER.methods if not hasattr(self, f"test_{rpc}")], [])
        self.assertCountEqual(USER.methods, VALID_REQUESTS)

    def test_Apply(self) -> None:
        request = {"object_json": config_map("applied", LARGE_TEXT)}
        self.assertEqual(text_of(USER.call("Apply", request, compression=grpc.Compression.Gzip).object_json), LARGE_TEXT)

    def test_an_object_that_grows_as_json_is_refused_or_can_be_read(self) -> None:
        for rpc in ("Create", "Apply"):
            # As JSON, two of them are just below the 1.5 MiB of an object.
            for number, text in enumerate(['"' * 780_000, "\x01" * 260_000, "\x01" * 900_000]):
                name = f"escaped-{rpc.lower()}-{number}"
                with self.subTest(name):
                    try:
                        written = USER.call(rpc, {"object_json": config_map(name, text)})
                    except grpc.RpcError as error:
                        detail_of(error)
                    else:
                        self.assertEqual(text_of(written.object_json), text)
                        self.assertEqual(text_of(USER.call("Get", ref(name) | JSON).object_json), text)

    def test_Create(self) -> None:
        unknown: Fields = {f"u{number}": 1 for number in range(100_000)}
        request = {"object_json": document("ConfigMap", "warned", **unknown), "options": {"validation": "VALIDATION_WARN"}}
        self.assertIn("u0", USER.call("Create", request).warnings[0])

    def test_Update(self) -> None:
        text = "y" * 1_000_000
        self.assertEqual(text_of(USER.call("Update", {"object_json": config_map("large-0", text)} | DRY_RUN).object_json), text)

    def test_Patch(self) -> None:
        patch = {"patch_json": json.dumps({"metadata": {"annotations": ANNOTATIONS}})}
        self.assertEqual(text_of(USER.call("Patch", ref("large-0") | patch | DRY_RUN).object_json), LARGE_TEXT)

    def test_Delete(self) -> None:
        self.assertEqual(text_of(USER.call("Delete", ref("large-0") | JSON | {"dry_run": True}).object_json), LARGE_TEXT)

    def test_Evict(self) -> None:
        evicted = USER.call("Evict", SHOP | JSON | {"pod": "annotated", "dry_run": True})
        self.assertEqual(json.loads(evicted.object_json)["metadata"]["annotations"]["note"], ANNOTATIONS["note"])

    def test_Plan(self) -> None:
        changed = [config_map(name, "y" * 900_000) for name in LARGE_MAPS]
        plan = USER.call("Plan", {"objects_json": changed + [config_map(f"new-{number}") for number in range(994)]})
        self.assertEqual([planned.error for planned in plan.objects], [""] * 1000)
        invalid = [pod(f"invalid-{number}", env=[{"name": "ü" * 50, "value": 1}] * 40) for number in range(1000)]
        plan = USER.call("Plan", {"objects_json": invalid})
        self.assertEqual([bool(planned.error_detail.reason) for planned in plan.objects], [True] * 1000)

    def test_ApplyPlan(self) -> None:
        names = [f"planned-{number}" for number in range(6)]
        request = {"objects_json": [config_map(name, LARGE_TEXT) for name in names]}
        applied = USER.call("ApplyPlan", request | {"revision": USER.call("Plan", request).revision} | DRY_RUN)
        self.assertEqual([name_of(written.object_json) for written in applied.written], names)

    def test_PlanRebalance(self) -> None:
        self.assertEqual(list(ADMINISTRATOR.call("PlanRebalance", {}).moves), [])

    def test_Get(self) -> None:
        self.assertEqual(text_of(USER.call("Get", ref("large-0") | JSON | {"managed_fields": True}).object_json), LARGE_TEXT)
        self.assertEqual(ADMINISTRATOR.call("Get", {"ref": DEFINITION} | JSON).object_json.count('"inner"'), SCHEMA_LEVELS)

    def test_List(self) -> None:
        for limit in (0, 10):
            listed = pages(USER, "List", MAPS | {"label_selector": "size=large", "limit": limit})
            self.assertEqual([name_of(item) for page in listed for item in page.items_json], LARGE_MAPS)
        definitions = ADMINISTRATOR.call("List", JSON | {"kind": DEFINITION["kind"]})
        self.assertIn(DEFINITION["name"], map(name_of, definitions.items_json))

    def test_Table(self) -> None:
        tables = pages(USER, "Table", MAPS | {"label_selector": "size=annotated"})
        self.assertCountEqual([row.cells[0] for table in tables for row in table.rows], ANNOTATED_MAPS)

    def test_Watch(self) -> None:
        events = USER.call("Watch", MAPS | {"label_selector": "size=large"})
        self.assertCountEqual([name_of(next(events).object_json) for _ in LARGE_MAPS], LARGE_MAPS)
        events = ADMINISTRATOR.call("Watch", JSON | {"kind": DEFINITION["kind"], "field_selector": f"metadata.name={DEFINITION['name']}"})
        self.assertEqual(name_of(next(events).object_json), DEFINITION["name"])

    def test_Describe(self) -> None:
        self.assertIn("large-0", USER.call("Describe", ref("large-0")).text)
        self.assertIn("nests", ADMINISTRATOR.call("Describe", {"ref": DEFINITION}).text)

        def awaited() -> list[str]:
            return [wait.awaited.name for wait in USER.call("Describe", ref("web", "Deployment")).waits if wait.awaited.kind == "Secret"]

        self.assertEqual(eventually("the Deployment waits for a Secret", awaited), ["absent"])

    def test_Logs(self) -> None:
        self.assertEqual(sum(chunk.data.count(b"x") for chunk in USER.call("Logs", POD)), 5_000_000)

    def test_Exec(self) -> None:
        """`cat` ends only if the half-close ends its input."""
        data = bytes(range(256)) * 1024
        inputs: list[Fields] = [{"start": POD | {"command": ["cat"], "stdin": True}}, *[{"stdin": data}] * 20]
        outputs = list(USER.call("Exec", iter(inputs)))
        self.assertTrue(b"".join(output.stdout for output in outputs) == data * 20)
        self.assertEqual((outputs[-1].WhichOneof("output"), outputs[-1].exit_code), ("exit_code", 0))

    def test_ApiResources(self) -> None:
        self.assertIn("nests", [resource.name for resource in USER.call("ApiResources", {}).resources])

    def test_Explain(self) -> None:
        self.assertIn("containerPort", USER.call("Explain", {"path": "cronjob", "recursive": True}).text)
        self.assertIn("inner", USER.call("Explain", {"path": "nests", "recursive": True}).text)

    def test_Resolve(self) -> None:
        self.assertTrue(ADMINISTRATOR.call("Resolve", SHOP | {"name": ".".join(["x" * 60] * 3)}).names)

    def test_CanReach(self) -> None:
        self.assertTrue(ADMINISTRATOR.call("CanReach", VALID_REQUESTS["CanReach"]).reaches)

    def test_Info(self) -> None:
        self.assertTrue(USER.call("Info", {}).version)

    def test_TopNodes(self) -> None:
        self.assertEqual([len(page.rows) for page in pages(ADMINISTRATOR, "TopNodes", {"limit": 1})], [1])

    def test_TopPods(self) -> None:
        self.assertIn("talker", [row.name for page in pages(USER, "TopPods", SHOP | {"limit": 1}) for row in page.rows])

    def test_Advise(self) -> None:
        """No pod of the Deployment has run."""
        self.assertEqual([len(page.advice) for page in pages(USER, "Advise", SHOP | {"kind": "Deployment", "limit": 1})], [0])

    def test_Summary(self) -> None:
        self.assertTrue(ADMINISTRATOR.call("Summary", {}).summary.fields)
        self.assertFalse(USER.call("Summary", SHOP).HasField("summary"))

    def test_Ping(self) -> None:
        self.assertEqual(USER.call("Ping", VALID_REQUESTS["Ping"]).task.port, 8080)

    def test_Review(self) -> None:
        review = USER.call("Review", {"object": {"kind": "SelfSubjectRulesReview", "spec": SHOP}})
        self.assertIn("deployments", str(review.object))

    def test_IssueToken(self) -> None:
        audiences = [f"{number}{'x' * 200}" for number in range(16)]
        self.assertEqual(USER.call("IssueToken", VALID_REQUESTS["IssueToken"] | {"audiences": audiences}).token.count("."), 2)


# A request for each RPC that changes nothing. The longest errors are derived from it.
VALID_REQUESTS: dict[str, Fields] = {
    "Apply": {"object_json": config_map("small")} | DRY_RUN,
    "Create": {"object_json": config_map("new")} | DRY_RUN,
    "Update": {"object_json": config_map("small")} | DRY_RUN,
    "Patch": ref("small") | {"patch_json": "{}"} | DRY_RUN,
    "Delete": ref("small") | {"dry_run": True},
    "Evict": POD | {"dry_run": True},
    "Plan": {"objects_json": [config_map("new")]},
    "ApplyPlan": {"objects_json": [config_map("new")]} | DRY_RUN,
    "PlanRebalance": {},
    "Get": ref("small"),
    "List": MAPS | {"limit": 1},
    "Table": MAPS | {"limit": 1},
    "Watch": SHOP | {"kind": "Deployment", "bookmarks": True},
    "Describe": ref("small"),
    "Logs": POD | {"tail_lines": 0},
    "Exec": {"start": POD | {"command": ["true"]}},
    "ApiResources": {},
    "Explain": {"path": "pod"},
    "Resolve": POD | {"name": "web"},
    "CanReach": SHOP | {"from": "pod/talker", "to": "pod/talker:8080"},
    "Info": {},
    "TopNodes": {},
    "TopPods": SHOP,
    "Advise": SHOP,
    "Summary": SHOP,
    "Ping": POD | {"target_kind": "Pod", "target_namespace": "shop", "target_name": "talker"},
    "Review": {"object": {"kind": "SelfSubjectReview"}},
    "IssueToken": SHOP | {"service_account": "default"},
}


def with_long_text(message: Any, valid: Fields) -> Iterator[tuple[str, Fields]]:
    """For each string field of a message's descriptor, its name and a copy of the request that has a long text there."""
    if message.full_name == "google.protobuf.Struct":
        yield from ((key, valid | {key: LONG_TEXT}) for key in valid)
        return
    for field in message.fields:
        if field.type == field.TYPE_STRING:
            yield field.name, valid | {field.name: [LONG_TEXT] if field.is_repeated else LONG_TEXT}
        elif field.message_type and field.name in valid:
            for name, inner in with_long_text(field.message_type, valid[field.name]):
                yield f"{field.name}.{name}", valid | {field.name: inner}


def detail_of(error: Any) -> Any:
    """The ErrorDetail of a failed call. grpcio refuses only some of the trailers between 8 and 16 KiB, so they are measured."""
    status = rpc_status.from_call(error)
    assert status, f"no detail: {error.code()} {error.details()[:300]}"
    trailers = {
        "content-type": "application/grpc",
        "grpc-status": str(status.code),
        "grpc-message": quote(error.details(), safe=string.punctuation.replace("%", "") + " "),
        "grpc-status-details-bin": base64.b64encode(status.SerializeToString()).decode(),
    }
    size = sum(len(name) + len(value) + 32 for name, value in trailers.items())
    assert size <= TRAILER_BYTES_MAX, f"trailers of {size} bytes"
    detail = USER.message("skep.v1.ErrorDetail")()
    assert status.details[0].Unpack(detail) and detail.reason and detail.message, status
    return detail


def failure(client: Client, rpc: str, request: Fields) -> Any:
    """The ErrorDetail of a call; None if it is answered."""
    try:
        answer = client.call(rpc, request)
        if client.methods[rpc].server_streaming:
            next(answer, None)
    except grpc.RpcError as error:
        return detail_of(error)
    return None


class LongestErrors(unittest.TestCase):
    def test_a_long_text_in_any_field_is_accepted_or_refused_with_a_detail(self) -> None:
        for rpc, method in USER.methods.items():
            refusals = 0
            for field, request in with_long_text(method.input_type, VALID_REQUESTS[rpc]):
                for client in (USER, ADMINISTRATOR):
                    with self.subTest(rpc=rpc, field=field, is_administrator=client is ADMINISTRATOR):
                        refusals += failure(client, rpc, request) is not None
            self.assertTrue(refusals or not method.input_type.fields, f"{rpc} has never failed")

    def test_a_missing_right_has_a_detail(self) -> None:
        for rpc in ("PlanRebalance", "TopNodes", "Summary"):
            self.assertEqual(failure(USER, rpc, {}).reason, "Forbidden", rpc)

    def test_field_errors_that_do_not_fit_are_counted(self) -> None:
        labels = {"labels": {f"{number}{'ü漢' * 100}": "x" for number in range(500)}}
        invalid = document("ConfigMap", "small", labels)
        requests: dict[str, Fields] = {
            "Apply": {"object_json": invalid},
            "Create": {"object_json": invalid},
            "Update": {"object_json": invalid},
            "Patch": ref("small") | {"patch_json": invalid},
            "ApplyPlan": {"objects_json": [invalid]},
        }
        for rpc, request in requests.items():
            with self.subTest(rpc):
                detail = failure(USER, rpc, request)
                self.assertEqual(detail.reason, "Invalid")
                self.assertTrue(detail.causes and detail.causes_omitted, detail)

    def test_many_numbers_in_place_of_strings_name_their_fields(self) -> None:
        invalid = pod("numbers", env=[{"name": f"V{number}", "value": number} for number in range(500)])
        self.assertEqual(failure(USER, "Apply", {"object_json": invalid}).causes[0].field, "spec.containers[0].env[0].value")

    def test_a_long_name_of_an_object_has_a_detail(self) -> None:
        for rpc in ("Apply", "Create", "Update"):
            self.assertTrue(failure(USER, rpc, {"object_json": document("ConfigMap", LONG_TEXT, {"namespace": LONG_TEXT})}), rpc)
            self.assertTrue(failure(USER, rpc, {"object_json": document("ConfigMap", LONG_TEXT)}), rpc)


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], "--durations=5", *sys.argv[4:]])
