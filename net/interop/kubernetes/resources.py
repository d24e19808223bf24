"""What the suites of the operator share: Strimzi's CRDs and examples, and the status of resources."""

import base64
import json
import os
from typing import Any, Callable

from cluster import Kubernetes
from support import ROOT

STRIMZI = os.path.join(os.path.dirname(os.path.abspath(__file__)), "strimzi")
CLUSTER = {"strimzi.io/cluster": "my-cluster"}


def read(*path: str) -> str:
    """The text of a file."""
    with open(os.path.join(*path), encoding="utf-8") as file:
        return file.read()


def install(kubernetes: Kubernetes) -> None:
    """Installs the CRDs, and the operator's account for all namespaces."""
    kubernetes.kubectl("create", "-f", kubernetes.adopt(os.path.join(STRIMZI, "crds")))
    kubernetes.kubectl("create", "namespace", "kafka")
    kubernetes.apply(read(ROOT, "deploy", "operator", "rbac.yaml"))
    kubernetes.kubectl("create", "clusterrolebinding", "everywhere", "--clusterrole=klamm-operator", "--serviceaccount=kafka:klamm-operator")
    kubernetes.kubectl("wait", "crd", "--all", "--for=condition=Established", "--timeout=300s")


def conditions(resource: Any) -> dict[str, str]:
    """The true conditions of a resource's current generation, by type and by reason, with their messages."""
    status = resource.get("status", {})
    if status.get("observedGeneration") != resource["metadata"]["generation"]:
        return {}
    found: dict[str, str] = {}
    for condition in status["conditions"]:
        for key in (condition.get("reason"), condition["type"] if condition["status"] == "True" else None):
            if key:
                found[key] = found.get(key, "") + condition.get("message", "")
    return found


class Namespace:
    """A namespace with resources."""

    def __init__(self, kubernetes: Kubernetes, name: str) -> None:
        self.kubernetes, self.name = kubernetes, name
        kubernetes.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})

    def kubectl(self, *arguments: str) -> str:
        """The output of kubectl."""
        return self.kubernetes.kubectl("-n", self.name, *arguments)

    def examples(self, *names: str) -> None:
        """Applies examples of Strimzi as they are."""
        self.kubernetes.apply("\n---\n".join(read(STRIMZI, f"{name}.yaml") for name in names), "-n", self.name)

    def create(self, kind: str, name: str, spec: Any, **metadata: Any) -> None:
        """Applies a resource, by default one of `my-cluster`."""
        metadata = {"name": name, "namespace": self.name, "labels": CLUSTER, **metadata}
        self.kubernetes.apply({"apiVersion": "kafka.strimzi.io/v1", "kind": kind, "metadata": metadata, "spec": spec})

    def patch(self, name: str, spec: Any) -> None:
        """Merges fields into the `spec` of `KIND/NAME`."""
        self.kubectl("patch", name, "--type=merge", "-p", json.dumps({"spec": spec}))

    def get(self, name: str) -> Any:
        """`KIND/NAME`, or None."""
        return self.kubernetes.get("-n", self.name, name)

    def all(self, kinds: str, *options: str) -> dict[str, Any]:
        """The objects of these kinds by `KIND/NAME`."""
        listed = self.kubernetes.get("-n", self.name, kinds, *options) or {"items": []}
        return {f"{it['kind'].lower()}/{it['metadata']['name']}": it for it in listed["items"]}

    def secret(self, name: str) -> dict[str, bytes]:
        """The data of a Secret."""
        return {key: base64.b64decode(value) for key, value in self.get(f"secret/{name}")["data"].items()}

    def until(self, name: str, condition: str, also: Callable[[Any], Any] = lambda _: True) -> Any:
        """Waits until a resource has a condition of this type or reason, and returns the resource."""
        last: dict[str, Any] = {}

        def reached() -> bool:
            last.update(self.get(name))
            return condition in conditions(last) and bool(also(last))

        try:
            self.kubernetes.wait(reached, f"{name} is {condition}")
        except AssertionError as error:
            raise AssertionError(f"{error}: {last.get('status', {}).get('conditions')}") from None
        return last

    def message(self, name: str, condition: str) -> str:
        """Waits for a condition, and returns its message."""
        return conditions(self.until(name, condition))[condition]
