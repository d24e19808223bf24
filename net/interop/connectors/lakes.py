"""SeaweedFS as an Iceberg REST catalog with S3, and PyIceberg as its reader."""

import http.server
import importlib
import json
import os
import threading
from typing import Any, Optional

from connectors import until
from pipelines import use_packages
from servers import HOST, S3, WebServer, conda, free_port
from support import Response, request

BUCKET = "lake"


class Lake(WebServer):
    """`signed` has the keys for its catalog. `keys` has those for a proxy that needs no signature, and passes on one request at a time.

    That is because SeaweedFS can confirm two concurrent commits that conflict.
    """

    def __init__(self) -> None:
        super().__init__()
        use_packages("pyiceberg", "pyiceberg[pyarrow,pyiceberg-core]==0.*", "botocore")
        os.makedirs(self.data)
        catalog_port = free_port()
        self.url, self.catalog_url = f"http://{HOST}:{self.port}", f"http://{HOST}:{catalog_port}"
        self.variables = {"AWS_ACCESS_KEY_ID": S3.access_key, "AWS_SECRET_ACCESS_KEY": S3.secret_key}
        ports = [f"-{part}.port{kind}={free_port()}" for part in ("master", "volume", "filer") for kind in ("", ".grpc")]
        self.command = [f"{conda('seaweedfs', 'seaweedfs')}/bin/weed", "server", f"-dir={self.data}", f"-ip={HOST}", f"-ip.bind={HOST}",
                        "-master.telemetry=false", "-master.volumeSizeLimitMB=256", "-volume.max=40", "-s3", f"-s3.port={self.port}",
                        f"-s3.port.grpc={free_port()}", f"-s3.port.iceberg={catalog_port}", *ports]
        self.start()
        until(lambda: self.send("PUT", f"{self.url}/buckets", json.dumps({"name": BUCKET}).encode()).status == 200, "it has a bucket", pause=1)

        #: The number of further commits whose response the proxy drops.
        self.lost_replies = 0
        #: The tokens that the proxy has issued. It accepts only the last one.
        self.tokens: list[str] = []
        self.proxy_url = self.start_proxy()
        own = {"uri": self.proxy_url, "prefix": BUCKET, "warehouse": f"s3://{BUCKET}", "s3.endpoint": self.url, "s3.access-key-id": S3.access_key,
               "s3.secret-access-key": S3.secret_key, "client.region": S3.region, "s3.path-style-access": "true"}
        self.keys = {f"iceberg.catalog.{key}": value for key, value in own.items()}
        self.signed = {**self.keys, "iceberg.catalog.uri": self.catalog_url, "iceberg.catalog.rest.auth.type": "sigv4",
                       "iceberg.catalog.rest.signing-name": "s3"}
        os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
        self.catalog = importlib.import_module("pyiceberg.catalog.rest").RestCatalog("lake", **own, **{"s3.region": S3.region})

    def is_ready(self) -> bool:
        return self.status("/") != 0

    def send(self, method: str, url: str, body: Optional[bytes]) -> Response:
        """A signed request."""
        auth, awsrequest, credentials = (importlib.import_module(f"botocore.{name}") for name in ("auth", "awsrequest", "credentials"))
        signed = awsrequest.AWSRequest(method, url, {"Content-Type": "application/json"}, body)
        auth.S3SigV4Auth(credentials.Credentials(S3.access_key, S3.secret_key), "s3tables", S3.region).add_auth(signed)
        return request(method, url, body, headers=dict(signed.headers))

    def respond(self, method: str, path: str, login: str, body: bytes) -> Optional[tuple[int, bytes]]:
        """The proxy's response."""
        if path.endswith("/oauth/tokens"):
            self.tokens.append(f"token{len(self.tokens)}")
            return (200, json.dumps({"access_token": self.tokens[-1]}).encode()) if b"client_secret=secret" in body else (401, b"{}")
        if login.startswith("Bearer token") and login != f"Bearer {self.tokens[-1]}":
            return 401, b"{}"
        response = self.send(method, self.catalog_url + path, body or None)
        if self.lost_replies and b"add-snapshot" in body:
            self.lost_replies -= 1
            return None
        return response.status, response.body

    def start_proxy(self) -> str:
        """Returns its URL."""
        def handle(handler: http.server.BaseHTTPRequestHandler) -> None:
            body = handler.rfile.read(int(handler.headers.get("content-length", 0)))
            with lock:
                response = self.respond(handler.command, handler.path, handler.headers.get("authorization", ""), body)
            if response:
                handler.send_response(response[0])
                handler.send_header("content-length", str(len(response[1])))
                handler.end_headers()
                handler.wfile.write(response[1])

        lock = threading.Lock()
        methods = {"do_GET": handle, "do_POST": handle, "do_HEAD": handle, "log_message": lambda *_: None}
        proxy = http.server.ThreadingHTTPServer((HOST, 0), type("Proxy", (http.server.BaseHTTPRequestHandler,), methods))
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        return f"http://{HOST}:{proxy.server_port}"

    def rows(self, table: str, condition: str = "true") -> list[dict[str, Any]]:
        """The rows in the order of their column `id`. A missing table has none."""
        if not self.catalog.table_exists(table):
            return []
        return sorted(self.catalog.load_table(table).scan(condition).to_arrow().to_pylist(), key=lambda row: row["id"])
