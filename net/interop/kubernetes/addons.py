"""What `KubernetesWithPods` lacks for stateful applications: cluster DNS, and a provisioner of volumes.

`install(cluster)` runs this file in the cluster's namespaces. There is no kube-proxy, so the name of any Service resolves to the
addresses of its Pods, and its `port` must equal its `targetPort`. Volumes are directories in memory, for claims without a class.
"""

import http.client
import json
import os
import socket
import ssl
import struct
import sys
import threading
import time
from typing import Any

SUFFIX = ["svc", "cluster", "local"]
#: How old the Pods and Services behind an answer may be.
CACHE_SECONDS = 0.5


def install(cluster: Any) -> None:
    """Starts both, and makes the commands of `cluster.run` resolve names such as `SERVICE.NAMESPACE.svc`."""
    from cluster import API_SERVICE, BRIDGE  # pylint: disable=import-outside-toplevel

    resolver = cluster.write("resolv.conf", f"nameserver {BRIDGE}\nsearch cluster.local\noptions ndots:5\n")
    cluster.run("mount", "--bind", resolver, "/etc/resolv.conf")
    cluster.start("addons", "/usr/bin/python3", cluster.adopt(os.path.abspath(__file__)), API_SERVICE, BRIDGE)
    cluster.wait(lambda: "ready" in cluster.log("addons"), "the DNS server has started")


class Api:
    """One connection to the API server of the test cluster."""

    def __init__(self, address: str) -> None:
        self.connection = http.client.HTTPSConnection(address, context=ssl.create_default_context(cafile="apiserver.crt"), timeout=60)

    def request(self, path: str, body: Any = None) -> Any:
        """GET, or POST with a body. It retries until the server responds."""
        while True:
            try:
                self.connection.request("POST" if body else "GET", f"/api/v1/{path}", json.dumps(body) if body else None,
                                        {"Authorization": "Bearer test", "Content-Type": "application/json"})
                return json.loads(self.connection.getresponse().read())
            except (OSError, http.client.HTTPException):
                self.connection.close()
                time.sleep(0.5)


def provision(api: Api) -> None:
    """Gives each new claim a volume of its own."""
    done = set()
    while True:
        for claim in api.request("persistentvolumeclaims?resourceVersion=0").get("items", []):
            metadata, spec = claim["metadata"], claim["spec"]
            if metadata["uid"] in done or spec.get("storageClassName"):
                continue
            path = f"/var/lib/volumes/{metadata['uid']}"
            os.makedirs(path, exist_ok=True)
            os.chmod(path, 0o777)
            api.request("persistentvolumes", {"metadata": {"name": f"pvc-{metadata['uid']}"}, "spec": {
                "capacity": spec["resources"]["requests"], "accessModes": spec["accessModes"], "hostPath": {"path": path},
                "claimRef": {key: metadata[key] for key in ("namespace", "name", "uid")}}})
            done.add(metadata["uid"])
        time.sleep(1)


def records(api: Api) -> dict[str, list[str]]:
    """The addresses of each `SERVICE.NAMESPACE` and `HOSTNAME.SERVICE.NAMESPACE`."""
    found: dict[str, list[str]] = {}
    pods = [pod for pod in api.request("pods?resourceVersion=0").get("items", []) if pod["status"].get("podIP")]
    for service in api.request("services?resourceVersion=0").get("items", []):
        name, namespace, spec = service["metadata"]["name"], service["metadata"]["namespace"], service["spec"]
        for pod in pods:
            metadata = pod["metadata"]
            is_selected = metadata["namespace"] == namespace and spec.get("selector", {"": ""}).items() <= metadata.get("labels", {}).items()
            is_ready = any(it["type"] == "Ready" and it["status"] == "True" for it in pod["status"].get("conditions", []))
            if is_selected and (spec.get("publishNotReadyAddresses") or is_ready and "deletionTimestamp" not in metadata):
                found.setdefault(f"{name}.{namespace}", []).append(pod["status"]["podIP"])
                if pod["spec"].get("subdomain") == name:
                    found[f"{pod['spec'].get('hostname')}.{name}.{namespace}"] = [pod["status"]["podIP"]]
    return found


def answer(query: bytes, known: dict[str, list[str]]) -> bytes:
    """The response to a query with one question."""
    labels, at = [], 12
    while query[at]:
        labels.append(query[at + 1:at + 1 + query[at]].decode().lower())
        at += 1 + query[at]
    addresses = known.get(".".join(labels[:-3]), []) if labels[-3:] == SUFFIX else []
    if labels[2:] == ["pod", *SUFFIX[1:]] and labels[0].replace("-", "").isdigit():
        addresses = [labels[0].replace("-", ".")]
    flags = 0x8580 if addresses else 0x8583
    if query[at + 1:at + 3] != b"\0\1":
        addresses = []
    answers = b"".join(struct.pack(">HHHIH", 0xC00C, 1, 1, 0, 4) + socket.inet_aton(address) for address in addresses)
    return query[:2] + struct.pack(">HHHHH", flags, 1, len(addresses), 0, 0) + query[12:at + 5] + answers


def serve(api: Api, address: str) -> None:
    """Answers DNS queries."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as server:
        server.bind((address, 53))
        print("ready", flush=True)
        known, read_at = records(api), time.monotonic()
        while True:
            query, client = server.recvfrom(4096)
            if time.monotonic() > read_at + CACHE_SECONDS:
                known, read_at = records(api), time.monotonic()
            server.sendto(answer(query, known), client)


if __name__ == "__main__":
    threading.Thread(target=provision, args=[Api(sys.argv[1])], daemon=True).start()
    serve(Api(sys.argv[1]), sys.argv[2])
