"""A cluster of one node, as raw JSON over HTTP."""

import json
import os
import subprocess
from typing import Any

import urllib3
from kubernetes import client, config

Json = Any


class Cluster:
    def __init__(self, kubeconfig: str) -> None:
        settings = client.Configuration()
        config.load_kube_config(kubeconfig, client_configuration=settings)
        self.kubeconfig = kubeconfig
        self.url: str = settings.host
        self.pool = urllib3.PoolManager(
            maxsize=16, timeout=60, ca_certs=settings.ssl_ca_cert, cert_file=settings.cert_file, key_file=settings.key_file
        )
        self.node: str = self.send("GET", "/api/v1/nodes")[1]["items"][0]["metadata"]["name"]
        groups = self.send("GET", "/apis")[1]["groups"]
        self.resources: dict[str, Json] = {}
        """By kind and by plural name; the core group comes first."""
        for version in ["v1", *(group["preferredVersion"]["groupVersion"] for group in groups)]:
            prefix = f"/apis/{version}" if "/" in version else f"/api/{version}"
            for resource in self.send("GET", prefix)[1].get("resources", []):
                for key in () if "/" in resource["name"] else (resource["name"], resource["kind"]):
                    self.resources.setdefault(key, resource | {"prefix": prefix, "apiVersion": version})

    def path(self, namespace: str, target: str) -> str:
        """The path of `pods`, `pods?labelSelector=a`, `pods/a` or `pods/a/status`."""
        resource = self.resources[target.split("?")[0].split("/")[0]]
        scope = f"/namespaces/{namespace}" if resource["namespaced"] else ""
        return f"{resource['prefix']}{scope}/{target}"

    def send(self, method: str, path: str, body: Json = None, subtype: str = "json") -> tuple[int, Json]:
        content = None if body is None else json.dumps(body)
        answer = self.pool.request(method, self.url + path, content, headers={"Content-Type": f"application/{subtype}"})
        return answer.status, json.loads(answer.data)

    def shell(self, namespace: str, script: str) -> Json:
        """Output and exit code of a script whose `kubectl` works in the namespace."""
        prelude = f'kubectl() {{ command kubectl --namespace {namespace} "$@"; }}\n'
        variables = os.environ | {"KUBECONFIG": self.kubeconfig}
        done = subprocess.run(
            ["bash", "-c", prelude + script], env=variables, stdin=subprocess.DEVNULL, capture_output=True, timeout=120, check=False
        )
        stdout, stderr = (output.decode(errors="backslashreplace") for output in (done.stdout, done.stderr))
        return {"code": done.returncode, "stdout": stdout, "stderr": stderr}
