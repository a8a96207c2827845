"""Opens streams to the pod default/talker, and checks that they end with UNAVAILABLE: cut_streams.py LOGIN_DIRECTORY VICTIM

VICTIM is `agent`, `holder` (the server that has the agent's session) or `relay` (another server). Once the streams are open, the
script prints the address of the holder or relay, and the caller causes the fault.
"""

import json
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import grpc
from reflected import Client, eventually, held_open

POD = {"namespace": "default", "pod": "talker"}
# Without keepalive, no client notices a silent link.
KEEPALIVE = [("grpc.keepalive_time_ms", 5000), ("grpc.http2.ping_timeout_ms", 5000), ("grpc.http2.max_pings_without_data", 0)]

type Streams = dict[tuple[str, str], Any]


def open_streams(clients: list[Client]) -> Streams | None:
    """Each kind of stream at each server, by address and RPC; None while a server or the agent is still coming back."""
    streams: Streams = {}
    for client in clients:
        start = {"start": POD | {"command": ["sh", "-c", "echo begun; cat"], "stdin": True}}
        streams[client.address, "Watch"] = client.call("Watch", {"kind": "Pod"})
        streams[client.address, "Logs"] = client.call("Logs", POD | {"follow": True})
        streams[client.address, "Exec"] = client.call("Exec", held_open(start))
    try:
        for stream in streams.values():
            next(stream)
    except grpc.RpcError as error:
        if error.code() != grpc.StatusCode.UNAVAILABLE:
            raise
        for stream in streams.values():
            stream.cancel()
        return None
    return streams


def find_holder(clients: list[Client]) -> str:
    (node,) = clients[0].call("List", {"kind": "Node", "encoding": "ENCODING_JSON"}).items_json
    holder = int(json.loads(node)["metadata"]["annotations"]["skep.io/server"])
    return next(client.address for client in clients if client.call("Info", {}).server_id == holder)


def ending(stream: Any) -> str:
    try:
        for _ in stream:
            pass
    except grpc.RpcError as error:
        return str(error.code().name)
    return "OK"


def main(login: Path, victim: str) -> None:
    clients = [Client(login, server, KEEPALIVE) for server in range(3)]
    streams = eventually("all streams are open", lambda: open_streams(clients))
    holder = find_holder(clients)
    relay = next(client.address for client in clients if client.address != holder)
    server = relay if victim == "relay" else holder

    def is_cut(address: str, rpc: str) -> bool:
        at_victim = victim != "agent" and address == server
        through_victim = victim != "relay" and rpc != "Watch"
        return at_victim or through_victim

    cut = {key: stream for key, stream in streams.items() if is_cut(*key)}
    print("open at", server, flush=True)
    start = time.monotonic()
    with ThreadPoolExecutor(len(cut)) as threads:
        endings = dict(zip(cut, threads.map(ending, cut.values()), strict=True))
    print(f"{len(cut)} streams have ended after {time.monotonic() - start:.1f} s")
    assert set(endings.values()) == {"UNAVAILABLE"}, f"the holder is {holder}: {endings}"


if __name__ == "__main__":
    main(Path(sys.argv[1]), sys.argv[2])
