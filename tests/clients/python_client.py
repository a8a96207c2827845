"""Uses the cluster of KUBECONFIG with Kubernetes' Python client. The argument is an image with a web server on port 8080."""

import sys
from collections.abc import Callable
from typing import Any

from kubernetes import client, config, dynamic, stream, watch

NAMESPACE = "python"


def refusal(call: Callable[[], object]) -> int:
    """The HTTP status of a call that must fail."""
    try:
        call()
    except client.ApiException as error:
        return int(error.status)
    raise AssertionError("the call succeeded")


def deploy(image: str) -> str:
    """Creates a deployment, and returns the name of its pod once that is ready."""
    labels = {"app": "web"}
    container = client.V1Container(name="web", image=image, command=["sh", "-c", "echo started; exec /start"])
    container.readiness_probe = client.V1Probe(tcp_socket=client.V1TCPSocketAction(port=8080), period_seconds=1)
    template = client.V1PodTemplateSpec(metadata=client.V1ObjectMeta(labels=labels), spec=client.V1PodSpec(containers=[container]))
    spec = client.V1DeploymentSpec(selector=client.V1LabelSelector(match_labels=labels), template=template)
    deployment = client.V1Deployment(metadata=client.V1ObjectMeta(name="web"), spec=spec)
    client.AppsV1Api().create_namespaced_deployment(NAMESPACE, deployment)
    pods = client.CoreV1Api().list_namespaced_pod
    for event in watch.Watch().stream(pods, NAMESPACE, label_selector="app=web", timeout_seconds=120):
        pod = event["object"]
        if any(status.ready for status in pod.status.container_statuses or []):
            return str(pod.metadata.name)
    raise AssertionError("no pod became ready")


def check_streams(pod: str) -> None:
    core = client.CoreV1Api()
    assert core.read_namespaced_pod_log(pod, NAMESPACE) == "started\n"
    command = ["sh", "-c", "echo hello; exit 3"]
    connect = core.connect_get_namespaced_pod_exec
    process = stream.stream(connect, pod, NAMESPACE, command=command, stdout=True, _preload_content=False)
    process.run_forever(timeout=60)
    assert (process.read_stdout(), process.returncode) == ("hello\n", 3)

    forward = stream.portforward(core.connect_get_namespaced_pod_portforward, pod, NAMESPACE, ports="8080")
    socket = forward.socket(8080)
    socket.settimeout(60)
    socket.sendall(b"GET /version HTTP/1.0\r\n\r\n")
    assert b"200 OK" in socket.makefile("rb").readline()
    socket.close()


def check_writes() -> None:
    core, apps = client.CoreV1Api(), client.AppsV1Api()
    for name in "abc":
        core.create_namespaced_config_map(NAMESPACE, client.V1ConfigMap(metadata=client.V1ObjectMeta(name=name, labels={"set": "one"})))
    first = core.list_namespaced_config_map(NAMESPACE, label_selector="set", limit=2)
    assert first.metadata
    rest = core.list_namespaced_config_map(NAMESPACE, label_selector="set", limit=2, _continue=first.metadata._continue)
    assert [item.metadata and item.metadata.name for item in first.items + rest.items] == ["a", "b", "c"]
    assert core.patch_namespaced_config_map("a", NAMESPACE, {"data": {"k": "v"}}).data == {"k": "v"}
    assert refusal(lambda: core.replace_namespaced_config_map("a", NAMESPACE, first.items[0])) == 409
    core.delete_collection_namespaced_config_map(NAMESPACE, label_selector="set")
    assert refusal(lambda: core.read_namespaced_config_map("a", NAMESPACE)) == 404
    scale = apps.patch_namespaced_deployment_scale("web", NAMESPACE, {"spec": {"replicas": 2}})
    assert scale.spec and scale.spec.replicas == 2
    assert refusal(lambda: apps.patch_namespaced_deployment("web", NAMESPACE, {"spec": {"replicas": -1}})) == 422


def check_server_side_apply(api: Any) -> None:
    maps = api.resources.get(api_version="v1", kind="ConfigMap")

    def apply(manager: str, **options: bool) -> Any:
        body = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "shared"}, "data": {"by": manager}}
        return maps.server_side_apply(body=body, namespace=NAMESPACE, field_manager=manager, **options)

    apply("first")
    assert refusal(lambda: apply("second")) == 409
    assert apply("second", force_conflicts=True).data.by == "second"


def check_models(api: Any) -> None:
    """The client's models refuse an object that lacks a field which Kubernetes always sends."""
    decoded = set()
    for resource in api.resources.search(preferred=True):
        if not isinstance(resource, dynamic.Resource) or "list" not in resource.verbs:
            continue
        prefix = {"": "Core", "events.k8s.io": "Events"}[resource.group] if resource.kind == "Event" else ""
        model = f"{prefix}{resource.api_version.capitalize()}{resource.kind}List"
        if hasattr(client, model) and getattr(client, model).from_dict(resource.get().to_dict()).items:
            decoded.add(resource.kind)
    assert decoded >= {"ClusterRole", "Deployment", "Event", "Node", "Pod", "ReplicaSet", "Service"}, decoded


def main(image: str) -> None:
    config.load_kube_config()
    assert client.VersionApi().get_code().minor == "36"
    client.CoreV1Api().create_namespace(client.V1Namespace(metadata=client.V1ObjectMeta(name=NAMESPACE)))
    check_streams(deploy(image))
    check_writes()
    api = dynamic.DynamicClient(client.ApiClient())
    check_server_side_apply(api)
    check_models(api)


if __name__ == "__main__":
    main(sys.argv[1])
