"""Prints the events of the ConfigMaps with the label `note`, through the Python example's functions: watch_notes.py LOGIN_DIRECTORY"""

import json
import sys
from pathlib import Path

from deploy import connect, watch
from skep.v1 import cluster_pb2, cluster_pb2_grpc

cluster = cluster_pb2_grpc.ClusterStub(connect(Path(sys.argv[1])))
request = cluster_pb2.WatchRequest(kind="ConfigMap", namespace="shop", label_selector="note", bookmarks=True, encoding="ENCODING_JSON")
for event in watch(cluster, request, 600):
    if event.object_json:
        print(cluster_pb2.WatchEvent.Type.Name(event.type), json.loads(event.object_json)["metadata"]["name"])
