"""A device plug-in for example.com/card, on gRPC's own library. It logs its calls in /store/calls.

    plugin.py socket | registry             serves, and registers by kubelet.sock or through plugins_registry
    plugin.py register VERSION RESOURCE     prints the result of one registration
    plugin.py resources POD                 prints the answers of the pod-resources socket

/store/devices has its devices as ID=HEALTH. A file /store/METHOD with `fail`, `hang` or `lie` orders that fault.
"""

import json
import os
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import grpc

RESOURCE = "example.com/card"
STORE = Path("/store")
Method = Callable[[bytes], bytes]


def field(number: int, *parts: bytes | str) -> bytes:
    """Encodes a text or a message of less than 16 KiB."""
    value = b"".join(part.encode() if isinstance(part, str) else part for part in parts)
    return bytes([number << 3 | 2, len(value) & 0x7F | 0x80, len(value) >> 7]) + value


def small(number: int, value: int) -> bytes:
    return bytes([number << 3, value])


def pair(first: str, second: str) -> bytes:
    return field(1, first) + field(2, second)


def values(message: bytes, number: int) -> list[Any]:
    """Decodes the occurrences of a field, as numbers or bytes."""
    rest = iter(message)

    def varint() -> int:
        byte = next(rest)
        return byte if byte < 0x80 else byte & 0x7F | varint() << 7

    fields = [(key >> 3, bytes(next(rest) for _ in range(varint())) if key & 7 else varint()) for key in rest]
    return [value for found, value in fields if found == number]


def texts(message: bytes, number: int) -> list[str]:
    return sorted(value.decode() for value in values(message, number))


def log(*words: object) -> None:
    with (STORE / "calls").open("a") as calls:
        print(*words, file=calls)


def fault(method: str) -> str:
    return (STORE / method).read_text().strip() if (STORE / method).exists() else ""


def options(_: bytes) -> bytes:
    log("GetDevicePluginOptions")
    return small(1, 1) + small(2, 1)


def list_and_watch(_: bytes, context: Any) -> Iterator[bytes]:
    log("ListAndWatch")
    sent: list[str] = []
    while context.is_active():
        devices = (STORE / "devices").read_text().split()
        if devices and devices != sent:
            yield b"".join(field(1, pair(*device.split("=")), field(3, field(1, small(1, 1)))) for device in devices)
            sent = devices
        time.sleep(0.1)


def prefer(request: bytes) -> bytes:
    """Prefers the last devices."""
    [choice] = values(request, 1)
    required = texts(choice, 2)
    [count] = values(choice, 3)
    log("GetPreferredAllocation", count, "of", texts(choice, 1), "with", required)
    ids = (required + [one for one in reversed(texts(choice, 1)) if one not in required])[:count]
    if fault("GetPreferredAllocation") == "lie":
        ids = ["d", "d", "unheard-of"]
    return field(1, *(field(1, one) for one in ids))


def allocate(request: bytes) -> bytes:
    [container] = values(request, 1)
    ids = texts(container, 1)
    log("Allocate", ids)
    if fault("Allocate") == "lie":
        return b""
    return field(
        1,
        field(1, pair("CARDS", ",".join(ids))),
        field(1, pair("OWNER", "plug-in")),
        field(2, pair("/firmware", os.environ["STORE"]), small(3, 1)),
        *(field(3, pair(f"/dev/card-{one}", "/dev/zero"), field(3, "rw")) for one in ids),
        field(4, pair("cdi.k8s.io/card", f"{RESOURCE}=annotated")),
        field(5, field(1, f"{RESOURCE}=listed")),
    )


def pre_start(request: bytes) -> bytes:
    log("PreStartContainer", texts(request, 1))
    return b""


def info(_: bytes) -> bytes:
    return pair("DevicePlugin", RESOURCE) + field(4, "v1beta1")


def notified(request: bytes) -> bytes:
    (STORE / "registered").write_text(f"registered: {values(request, 1)} {texts(request, 2)}\n")
    return b""


def unary(name: str, method: Method) -> Any:
    def handle(request: bytes, context: Any) -> bytes:
        response = method(request)
        while fault(name) == "hang" and context.is_active():
            time.sleep(0.1)
        if fault(name) == "fail":
            context.abort(grpc.StatusCode.INTERNAL, "as ordered")
        return response

    return grpc.unary_unary_rpc_method_handler(handle)


def connect(directory: str) -> Any:
    """Sends the socket's path as the authority, as plug-ins in Go do."""
    path = f"{directory}/kubelet.sock"
    return grpc.insecure_channel(f"unix:{path}", options=[("grpc.default_authority", path)])


def register(version: str, resource: str) -> str:
    with connect("/device-plugins") as channel:
        try:
            channel.unary_unary("/v1beta1.Registration/Register")(pair(version, "card.sock") + field(3, resource), wait_for_ready=True)
        except grpc.RpcError as error:
            return str(error.code())
    return "accepted"


def write_cdi() -> None:
    mount = {"hostPath": os.environ["STORE"], "containerPath": "/cdi", "options": ["ro", "bind"]}
    listed = {"deviceNodes": [{"path": "/dev/card-cdi", "hostPath": "/dev/full"}], "mounts": [mount], "additionalGids": [44]}
    devices = [{"name": "listed", "containerEdits": listed}, {"name": "annotated", "containerEdits": {"env": ["CDI_DEVICE=annotated"]}}]
    spec = {"cdiVersion": "0.7.0", "kind": RESOURCE, "devices": devices, "containerEdits": {"env": ["CDI_VENDOR=example"]}}
    Path("/cdi/card.json").write_text(json.dumps(spec))


def serve(directory: str) -> None:
    """Serves until a kubelet that starts removes the socket."""
    methods: dict[str, Method] = {"GetDevicePluginOptions": options, "GetPreferredAllocation": prefer, "Allocate": allocate}
    methods |= {"PreStartContainer": pre_start, "GetInfo": info, "NotifyRegistrationStatus": notified}
    handlers = {name: unary(name, method) for name, method in methods.items()}
    handlers["ListAndWatch"] = grpc.unary_stream_rpc_method_handler(list_and_watch)
    services = [grpc.method_handlers_generic_handler(name, handlers) for name in ("v1beta1.DevicePlugin", "pluginregistration.Registration")]
    server = grpc.server(ThreadPoolExecutor(8), services)
    socket = Path(directory, "card.sock")
    server.add_insecure_port(f"unix:{socket}")
    server.start()
    if directory == "/device-plugins":
        print(register("v1beta1", RESOURCE), flush=True)
    while socket.exists():
        time.sleep(0.1)
    server.stop(0).wait()


def print_resources(name: str) -> None:
    def devices(message: bytes, number: int) -> list[str]:
        return sorted(f"{texts(one, 1)} {texts(one, 2)} {[topology.hex() for topology in values(one, 3)]}" for one in values(message, number))

    with connect("/pod-resources") as channel:
        print("allocatable:", *devices(channel.unary_unary("/v1.PodResourcesLister/GetAllocatableResources")(b""), 1), sep="\n  ")
        for method, request in (("List", b""), ("Get", pair(name, "default"))):
            for pod in sorted(values(channel.unary_unary(f"/v1.PodResourcesLister/{method}")(request), 1)):
                for container in values(pod, 3):
                    print(f"{method}: {texts(pod, 2)} {texts(pod, 1)} {texts(container, 1)}", *devices(container, 2), sep="\n  ")


match sys.argv[1:]:
    case ["register", version, resource]:
        print(register(version, resource))
    case ["resources", name]:
        print_resources(name)
    case [protocol]:
        write_cdi()
        while True:
            serve({"socket": "/device-plugins", "registry": "/plugins_registry"}[protocol])
