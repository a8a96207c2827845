"""A receiver of OTLP that decodes with OpenTelemetry's own messages, and appends each log record and data point to a file as JSON.

    otlp_receiver.py FILE HTTP_PORT GRPC_PORT CERTIFICATE KEY

gRPC has TLS. Both want the header `api-key: right`.
"""

import gzip
import json
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import grpc
from opentelemetry.proto.collector.logs.v1 import logs_service_pb2
from opentelemetry.proto.collector.metrics.v1 import metrics_service_pb2

FILE, HTTP_PORT, GRPC_PORT, CERTIFICATE, KEY = sys.argv[1:]
LOCK = threading.Lock()


def attributes(holder: Any) -> dict[str, Any]:
    return {one.key: getattr(one.value, one.value.WhichOneof("value")) for one in holder.attributes}


def logs(request: Any) -> Iterator[dict[str, Any]]:
    for entry in request.resource_logs:
        for scope in entry.scope_logs:
            for record in scope.log_records:
                own = {"scope": scope.scope.name, "body": record.body.string_value, "time": record.time_unix_nano, "severity": record.severity_number}
                yield attributes(entry.resource) | attributes(record) | own


def metrics(request: Any) -> Iterator[dict[str, Any]]:
    for entry in request.resource_metrics:
        for metric in (metric for scope in entry.scope_metrics for metric in scope.metrics):
            kind = metric.WhichOneof("data")
            for point in getattr(metric, kind).data_points:
                if kind == "histogram":
                    assert sum(point.bucket_counts) == point.count and len(point.bucket_counts) == len(point.explicit_bounds) + 1
                value = point.count if kind == "histogram" else point.as_double
                yield attributes(entry.resource) | attributes(point) | {"metric": metric.name, "kind": kind, "value": value}


SIGNALS: dict[str, tuple[Any, Any]] = {
    "logs": (logs_service_pb2.ExportLogsServiceRequest, logs),
    "metrics": (metrics_service_pb2.ExportMetricsServiceRequest, metrics),
}


def take(protocol: str, signal: str, body: bytes) -> None:
    message, items = SIGNALS[signal]
    request = message.FromString(body)
    size = request.ByteSize()
    request.DiscardUnknownFields()
    assert request.ByteSize() == size, "a field has a number that OTLP does not know"
    text = "".join(json.dumps(item | {"protocol": protocol}) + "\n" for item in items(request))
    with LOCK, open(FILE, "a") as file:
        file.write(text)


class Http(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = gzip.decompress(self.rfile.read(int(self.headers["content-length"])))
        is_known = self.headers["api-key"] == "right"
        if is_known:
            take("HTTP", self.path.removeprefix("/v1/"), body)
        self.send_response(200 if is_known else 401)
        self.send_header("content-length", "0")
        self.end_headers()

    def log_message(self, format: str, *args: Any) -> None:
        pass


def service(signal: str) -> Any:
    def export(body: bytes, context: Any) -> bytes:
        if dict(context.invocation_metadata()).get("api-key") != "right":
            context.abort(grpc.StatusCode.UNAUTHENTICATED, "wrong key")
        take("GRPC", signal, body)
        return b""

    name = f"opentelemetry.proto.collector.{signal}.v1.{signal.title()}Service"
    return grpc.method_handlers_generic_handler(name, {"Export": grpc.unary_unary_rpc_method_handler(export)})


server = grpc.server(ThreadPoolExecutor(4), handlers=[service(signal) for signal in SIGNALS])
server.add_secure_port(f"127.0.0.1:{GRPC_PORT}", grpc.ssl_server_credentials([(Path(KEY).read_bytes(), Path(CERTIFICATE).read_bytes())]))
server.start()
ThreadingHTTPServer(("127.0.0.1", int(HTTP_PORT)), Http).serve_forever()
