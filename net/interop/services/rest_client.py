"""A client of the REST proxy, for its suite."""

import base64
import itertools
import json
from typing import Any, Mapping

from support import Server, request, write

from check import equal, until

NUMBERS = itertools.count()
V2 = "application/vnd.kafka.v2+json"


def media(name: str) -> str:
    """The media type of an embedded format."""
    return f"application/vnd.kafka.{name}.v2+json"


def port_of(url: str) -> int:
    """The port of a service."""
    return int(url.rsplit(":", 1)[1])


def b64(data: bytes) -> str:
    """Base64."""
    return base64.b64encode(data).decode()


class Client:
    """Sends requests to one port, as one caller."""

    def __init__(self, port: int, authorization: str = ""):
        self.port, self.authorization = port, authorization

    def user(self, name: str, password: str = "") -> "Client":
        """The same proxy with Basic authentication."""
        return Client(self.port, "Basic " + b64(f"{name}:{password or name + '-secret'}".encode()))

    def send(self, method: str, path: str, body: Any = None, kind: str = "", **headers: str) -> tuple[int, bytes]:
        """The status and the body. Bytes are sent as they are, anything else as JSON."""
        if body is not None:
            headers["Content-Type"] = kind or ("application/json" if path.startswith("/v3") else V2)
        if self.authorization:
            headers["Authorization"] = self.authorization
        response = request(method, f"http://127.0.0.1:{self.port}{path}", body, headers=headers)
        return response.status, response.body

    def ok(self, method: str, path: str, body: Any = None, kind: str = "", **headers: str) -> Any:
        """The JSON of a response that must be a success."""
        status, text = self.send(method, path, body, kind, **headers)
        assert status < 300, f"{method} {path}: {status} {text!r}"
        return json.loads(text) if text else None

    def fails(self, code: int, method: str, path: str, body: Any = None, kind: str = "", **headers: str) -> str:
        """The message of a response that must have this error code."""
        status, text = self.send(method, path, body, kind, **headers)
        error = json.loads(text) if status >= 400 else {}
        equal((status, error.get("error_code")), (int(str(code)[:3]), code), f"{method} {path}: {text[:200]!r}")
        return error["message"]

    def cluster(self) -> str:
        """The path of the cluster in version 3."""
        return "/v3/clusters/" + self.ok("GET", "/v3/clusters")["data"][0]["cluster_id"]

    def consumer(self, group: str, topic: str = "", **settings: Any) -> str:
        """Creates a consumer instance that reads from the start, and returns its path."""
        created = self.ok("POST", f"/consumers/{group}", {"auto.offset.reset": "earliest", **settings})
        path = created["base_uri"].removeprefix(f"http://127.0.0.1:{self.port}")
        if topic:
            self.ok("POST", f"{path}/subscription", {"topics": [topic]})
        return path

    def read(self, instance: str, count: int) -> list[Any]:
        """Polls until there are this many records."""
        records: list[Any] = []
        until(lambda: records.extend(self.ok("GET", f"{instance}/records")) or len(records) >= count, f"{count} records", 60, 0)
        return records


class Proxy(Server, Client):
    """`klamm rest serve`."""

    def __init__(self, bootstrap: str, properties: Mapping[str, Any]):
        file = write(f"rest-{next(NUMBERS)}.properties", properties)
        Server.__init__(self, "rest", "serve", "-b", bootstrap, "--listen", "127.0.0.1:0", "--config", file)
        Client.__init__(self, port_of(self.url))
