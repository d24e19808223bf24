"""Buckets for the tests of the S3 sink: a client for a real server, and an imitation of one whose behaviour a test chooses."""

import hashlib
import hmac
import http.server
import os
import pickle
import ssl
import subprocess
import threading
import time
import urllib.parse
from typing import Any, Mapping, Optional
from xml.etree import ElementTree

from servers import HOST, S3, Certificates
from support import Response, request

from check import AT_EXIT, Skip, true
from harness import install


def quote(text: str, safe: str = "") -> str:
    """Percent-encodes text."""
    return urllib.parse.quote(text, safe=safe)


class Bucket:
    """The bucket of an S3 server."""

    def __init__(self, server: S3) -> None:
        self.server = server
        #: The keys of Confluent's connector for it.
        self.config = {"store.url": server.url, "s3.bucket.name": server.bucket, "s3.region": server.region,
                       "aws.access.key.id": server.access_key, "aws.secret.access.key": server.secret_key}

    def get(self, key: str, parameters: Optional[Mapping[str, str]] = None) -> Response:
        """A GET with AWS Signature Version 4."""
        server, now = self.server, time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        path = quote(f"/{server.bucket}/{key}", "/")
        query = "&".join(f"{name}={quote(value)}" for name, value in sorted((parameters or {}).items()))
        headers = {"host": f"{HOST}:{server.port}", "x-amz-content-sha256": "UNSIGNED-PAYLOAD", "x-amz-date": now}
        names, scope = ";".join(headers), f"{now[:8]}/{server.region}/s3/aws4_request"
        canonical = "\n".join(["GET", path, query, *(f"{name}:{value}" for name, value in headers.items()), "", names, "UNSIGNED-PAYLOAD"])
        signature = f"AWS4{server.secret_key}".encode()
        for part in [*scope.split("/"), f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(canonical.encode()).hexdigest()}"]:
            signature = hmac.digest(signature, part.encode(), "sha256")
        headers["authorization"] = f"AWS4-HMAC-SHA256 Credential={server.access_key}/{scope}, SignedHeaders={names}, Signature={signature.hex()}"
        return request("GET", f"{server.url}{path}?{query}", headers=headers, status=200)

    def keys(self, prefix: str) -> list[str]:
        """The keys with a prefix, in order."""
        found: list[str] = []
        while True:
            after = {"start-after": found[-1]} if found else {}
            page = ElementTree.fromstring(self.get("", {"list-type": "2", "prefix": prefix, **after}).body)
            found += [key.text or "" for key in page.iterfind("{*}Contents/{*}Key")]
            if page.findtext("{*}IsTruncated") != "true":
                return found

    def objects(self, prefix: str) -> dict[str, bytes]:
        """The objects with a prefix."""
        return {key: self.get(key).body for key in self.keys(prefix)}

    def download(self, prefix: str, directory: str) -> str:
        """Copies the objects with a prefix, journals included, and returns the path of the prefix."""
        for key, content in self.objects(prefix).items():
            os.makedirs(os.path.dirname(os.path.join(directory, key)), exist_ok=True)
            with open(os.path.join(directory, key), "wb") as file:
                file.write(content)
        return os.path.join(directory, prefix)


class Imitation(http.server.ThreadingHTTPServer):
    """GET and PUT with the conditions of S3 and of Google Cloud Storage. It checks no credentials."""

    def __init__(self, tls: Optional[Certificates] = None) -> None:
        super().__init__((HOST, 0), Handler)
        #: The content, the generation and the headers of each path.
        self.objects: dict[str, tuple[bytes, int, Any]] = {}
        self.honours_conditions = True
        #: The statuses of the next responses to requests that have a body.
        self.failures: list[int] = []
        self.lock = threading.Lock()
        self.url = f"{'https' if tls else 'http'}://{HOST}:{self.server_address[1]}"
        if tls:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(tls.certificate, tls.key)
            self.socket = context.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, daemon=True).start()
        AT_EXIT.callback(self.shutdown)


class Handler(http.server.BaseHTTPRequestHandler):
    """The requests of an `Imitation`."""

    protocol_version = "HTTP/1.1"
    server: Imitation

    def respond(self, status: int, content: bytes = b"", generation: int = 0) -> None:
        """Sends a response."""
        self.send_response(status)
        for name, value in {"Content-Length": len(content), "ETag": f'"{generation}"', "x-goog-generation": generation,
                            "Last-Modified": self.date_time_string()}.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(content)

    def do_GET(self) -> None:
        """Reads an object."""
        found = self.server.objects.get(urllib.parse.unquote(self.path))
        self.respond(*((200, *found[:2]) if found else (404,)))

    def do_PUT(self) -> None:
        """Writes an object."""
        content, path = self.rfile.read(int(self.headers["Content-Length"])), urllib.parse.unquote(self.path)
        with self.server.lock:
            generation = self.server.objects.get(path, (b"", 0))[1]
            expected = self.headers["x-goog-if-generation-match"] or self.headers["If-Match"] or (self.headers["If-None-Match"] and "0")
            if content and self.server.failures:
                self.respond(self.server.failures.pop(0))
            elif self.server.honours_conditions and expected and int(expected.strip('"')) != generation:
                self.respond(412)
            else:
                self.server.objects[path] = (content, generation + 1, self.headers)
                self.respond(200, generation=generation + 1)

    def log_message(self, *_: Any) -> None:
        pass


def read_files(directory: str, extension: str, *readers: str) -> Any:
    """The rows that each reader of `s3_readers.py` finds."""
    try:
        python = install.python("s3", "pyarrow", "duckdb", "pytz", "fastavro[codecs]")
    except install.Missing as reason:
        raise Skip(str(reason)) from reason
    script = os.path.join(os.path.dirname(os.path.abspath(__file__)), "s3_readers.py")
    done = subprocess.run([python, script, directory, extension, *readers], capture_output=True, check=False)
    true(done.returncode == 0, f"{directory} cannot be read: {done.stderr[-500:].decode()}")
    return pickle.loads(done.stdout)
