"""Plans and applies a workload, and waits for its rollout: deploy.py LOGIN_DIRECTORY MANIFEST.json [SECONDS]"""

import json
import socket
import sys
import time
import uuid
from collections.abc import Iterator
from pathlib import Path

import grpc
from skep.v1 import cluster_pb2 as pb
from skep.v1.cluster_pb2_grpc import ClusterStub

RETRIES = {"maxAttempts": 5, "initialBackoff": "1s", "maxBackoff": "4s", "backoffMultiplier": 2, "retryableStatusCodes": ["UNAVAILABLE"]}
SERVICE_CONFIG = {
    "loadBalancingConfig": [{"round_robin": {}}],
    "healthCheckConfig": {"serviceName": ""},
    "methodConfig": [{"name": [{}], "retryPolicy": RETRIES}],
}


def connect(login: Path) -> grpc.Channel:
    """A channel to all healthy servers, from the files of `skep config export`. It notices a lost server within 13 s."""
    addresses = []
    for server in (login / "servers").read_text().split():
        host, port = server.rsplit(":", 1)
        # A target lists IP addresses of one family, so IPv4 addresses are mapped to IPv6.
        found = socket.getaddrinfo(host.strip("[]"), port, socket.AF_INET6, flags=socket.AI_V4MAPPED)
        addresses.append(f"[{found[0][4][0]}]:{port}")
    credentials = grpc.ssl_channel_credentials(*((login / name).read_bytes() for name in ("ca.crt", "tls.key", "tls.crt")))
    options = {
        "grpc.default_authority": "kubernetes.default",  # in every server's certificate
        "grpc.service_config": json.dumps(SERVICE_CONFIG),
        "grpc.keepalive_time_ms": 10_000,
        "grpc.keepalive_timeout_ms": 3_000,
        "grpc.http2.ping_timeout_ms": 3_000,
        "grpc.http2.max_pings_without_data": 0,
    }
    return grpc.secure_channel("ipv6:" + ",".join(addresses), credentials, list(options.items()))


def watch(cluster: ClusterStub, request: pb.WatchRequest, seconds: float) -> Iterator[pb.WatchEvent]:
    """Yields events until the time is over, and goes on at another server if one is lost."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            for event in cluster.Watch(request, timeout=deadline - time.monotonic()):
                if not event.existing:
                    request.resource_version = event.resource_version
                yield event
        except grpc.RpcError as error:
            match error.code():
                case grpc.StatusCode.DEADLINE_EXCEEDED:
                    return
                case grpc.StatusCode.UNAVAILABLE:
                    print("server lost; going on from revision", request.resource_version)
                case grpc.StatusCode.OUT_OF_RANGE:
                    request.resource_version = ""
                case _:
                    raise


def deploy(cluster: ClusterStub, manifest: str, seconds: float) -> bool:
    plan = cluster.Plan(pb.PlanRequest(objects_json=[manifest]), timeout=60)
    planned = plan.objects[0]
    if planned.error:
        sys.exit(planned.error)
    ref = planned.ref
    print(f"plan: {ref.kind} {ref.name}: {pb.WriteResult.Name(planned.result)}")
    for change in planned.changes:
        print(f"  {change.field}: {change.before} -> {change.after}")
    for obstacle in plan.obstacles:
        print(f"  obstacle: {obstacle}")

    options = pb.WriteOptions(request_id=str(uuid.uuid4()))  # makes the channel's retries safe
    cluster.ApplyPlan(pb.ApplyPlanRequest(objects_json=[manifest], revision=plan.revision, options=options), timeout=60)

    request = pb.WatchRequest(
        kind=ref.kind, namespace=ref.namespace, field_selector=f"metadata.name={ref.name}", bookmarks=True, encoding=pb.ENCODING_JSON
    )
    for event in watch(cluster, request, seconds):
        if event.HasField("rollout"):
            print(f"{pb.Rollout.State.Name(event.rollout.state)}: {event.rollout.message}")
            if event.rollout.state == pb.Rollout.STATE_FAILED:
                break
            if event.rollout.state != pb.Rollout.STATE_PROGRESSING:
                return True
    for wait in cluster.Describe(pb.GetRequest(ref=ref), timeout=60).waits:
        print(f"{pb.Wait.Reason.Name(wait.reason)}: waiting for {wait.message}")
    return False


if __name__ == "__main__":
    if len(sys.argv) not in (3, 4):
        sys.exit(__doc__)
    with connect(Path(sys.argv[1])) as channel:
        is_done = deploy(ClusterStub(channel), Path(sys.argv[2]).read_text(), float(sys.argv[3]) if sys.argv[3:] else 300)
    sys.exit(0 if is_done else 1)
