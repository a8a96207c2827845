"""A client of grpcio that learns the API from the server's reflection."""

import queue
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

import grpc
from google.protobuf import descriptor_pool, message_factory
from grpc_reflection.v1alpha.proto_reflection_descriptor_database import (
    ProtoReflectionDescriptorDatabase,
)

type Fields = dict[str, Any]

TIMEOUT_SECONDS = 120


class Client:
    """A user's connection to one server. Without `options`, it has grpcio's default limits."""

    def __init__(self, login: Path, server: int = 0, options: Sequence[tuple[str, int]] = ()) -> None:
        credentials = grpc.ssl_channel_credentials(*((login / name).read_bytes() for name in ("ca.crt", "tls.key", "tls.crt")))
        self.address = (login / "servers").read_text().split()[server]
        self.channel = grpc.secure_channel(self.address, credentials, [("grpc.default_authority", "kubernetes.default"), *options])
        database = ProtoReflectionDescriptorDatabase(self.channel)
        self.pool = descriptor_pool.DescriptorPool(database)
        self.services = set(database.get_services())
        own = [self.pool.FindServiceByName(name) for name in self.services if name.startswith("skep.")]
        self.methods = {method.name: method for service in own for method in service.methods}

    def message(self, name: str) -> Any:
        return message_factory.GetMessageClass(self.pool.FindMessageTypeByName(name))

    def call(self, rpc: str, request: Fields | Iterator[Fields], **options: Any) -> Any:
        """Returns the answer, or the stream of answers. A single request to a stream is followed by a half-close."""
        method = self.methods[rpc]
        request_type, answer_type = self.message(method.input_type.full_name), self.message(method.output_type.full_name)
        shape = "_".join("stream" if is_stream else "unary" for is_stream in (method.client_streaming, method.server_streaming))
        path = f"/{method.containing_service.full_name}/{rpc}"
        stub = getattr(self.channel, shape)(path, lambda fields: request_type(**fields).SerializeToString(), answer_type.FromString)
        if method.client_streaming and isinstance(request, dict):
            request = iter([request])
        return stub(request, timeout=TIMEOUT_SECONDS, **options)


def held_open(first: Fields) -> Iterator[Fields]:
    """The input of a stream that is never closed."""
    yield first
    yield queue.SimpleQueue[Fields]().get()


def eventually[T](what: str, probe: Callable[[], T | None]) -> T:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not (answer := probe()):
        assert time.monotonic() < deadline, f"not within {TIMEOUT_SECONDS} s: {what}"
        time.sleep(0.2)
    return answer
