"""What the suites of the services share: processes of klamm, HTTP requests, and files.

Each `NAME_suite.py` in this directory is a suite, which `net/interop/run --only NAME` runs. A script outside the runner sets
`KLAMM_INTEROP_PROGRAM` before it imports this module.
"""

import base64
import dataclasses
import http.client
import json
import os
import select
import shutil
import signal
import ssl
import subprocess
import sys
import tempfile
import urllib.parse
from typing import Any, Mapping, Optional, Sequence, Union

INTEROP = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
ROOT = os.path.dirname(os.path.dirname(INTEROP))
sys.path[:0] = [os.path.join(INTEROP, "python"), INTEROP]
sys.dont_write_bytecode = True

from check import AT_EXIT

PROGRAM = os.path.abspath(os.environ["KLAMM_INTEROP_PROGRAM"])
#: The working directory of every command. It is removed at exit, or by the runner together with its broker's directory.
WORK = tempfile.mkdtemp(prefix="klamm-services-", dir=os.path.dirname(os.environ.get("KLAMM_INTEROP_DATA", "")) or None)
AT_EXIT.callback(shutil.rmtree, WORK, ignore_errors=True)
#: The time after which a command, a start or a request counts as hung, also on a busy machine.
SECONDS_MAX = 120


def write(name: str, content: Union[str, bytes, Mapping[str, Any]]) -> str:
    """Writes a file in WORK, and returns its path. A mapping becomes a properties file."""
    if not isinstance(content, (str, bytes)):
        content = "".join(f"{key}={value}\n" for key, value in content.items())
    path = os.path.join(WORK, name)
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "wb") as file:
        file.write(content.encode() if isinstance(content, str) else content)
    return path


def klamm(*arguments: str, text: Optional[str] = None, code: Optional[int] = 0,
          variables: Optional[Mapping[str, str]] = None) -> "subprocess.CompletedProcess[str]":
    """Runs a command with `text` as its input. Fails unless it has the exit code; None accepts any."""
    done = subprocess.run([PROGRAM, *arguments], input=text or "", capture_output=True, encoding="utf-8", errors="replace",
                          timeout=SECONDS_MAX, check=False, cwd=WORK, env={**os.environ, **(variables or {})})
    if code is not None and done.returncode != code:
        raise AssertionError(f"klamm {' '.join(arguments)} ended with {done.returncode}, not {code}: {done.stderr[-1000:]}")
    return done


class Server:
    """A `serve` command of klamm that has reported that it is ready. It is killed at exit at the latest."""

    def __init__(self, *arguments: str, variables: Optional[Mapping[str, str]] = None) -> None:
        descriptor, self.log_path = tempfile.mkstemp(suffix=".log", dir=WORK)
        self.process = subprocess.Popen([PROGRAM, "-o", "json", *arguments], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                        stderr=descriptor, text=True, cwd=WORK, env={**os.environ, **(variables or {})})
        os.close(descriptor)
        AT_EXIT.callback(self.kill)
        assert self.process.stdout is not None
        line = self.process.stdout.readline() if select.select([self.process.stdout], [], [], SECONDS_MAX)[0] else ""
        if not line:
            self.kill()
            raise AssertionError(f"klamm {' '.join(arguments)} did not start: {self.log()[-1000:]}")
        #: The JSON that it has printed.
        self.ready: dict[str, Any] = json.loads(line)
        #: The URL of a service that runs alone.
        self.url: str = self.ready.get("url") or ""

    def log(self) -> str:
        """Its standard error so far."""
        with open(self.log_path, encoding="utf-8", errors="replace") as file:
            return file.read()

    def kill(self) -> None:
        """kill -9."""
        self.process.kill()
        self.process.wait()

    def stop(self) -> int:
        """Ctrl-C. Returns the exit code."""
        self.process.send_signal(signal.SIGINT)
        return self.process.wait(SECONDS_MAX)

    def __enter__(self) -> Any:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()


class Platform(Server):
    """`klamm serve` on a new data directory, with these services on ports that the system chooses."""

    def __init__(self, *services: str, arguments: Sequence[str] = ()) -> None:
        chosen = [f"--with={name}=127.0.0.1:0" for name in services]
        super().__init__("serve", "--listen", "127.0.0.1:0", "--data", tempfile.mkdtemp(dir=WORK), *chosen, *arguments)
        self.bootstrap: str = self.ready["address"]
        #: The URL of each service.
        self.urls: dict[str, str] = self.ready.get("services", {})


@dataclasses.dataclass
class Response:
    """An HTTP response."""

    status: int
    headers: http.client.HTTPMessage
    body: bytes

    def json(self) -> Any:
        """The body, or None if it is empty."""
        return json.loads(self.body) if self.body else None


def request(method: str, url: str, body: Any = None, *, headers: Optional[Mapping[str, str]] = None,
            user: Optional[str] = None, status: Optional[int] = None, tls: Optional[ssl.SSLContext] = None) -> Response:
    """Sends bytes, or any other value as JSON. `user` is NAME:PASSWORD. Fails unless the response has `status`, if that is given."""
    parts = urllib.parse.urlsplit(url)
    sent = {"Content-Type": "application/json"} if body is not None else {}
    if user is not None:
        sent["Authorization"] = "Basic " + base64.b64encode(user.encode()).decode()
    connection = (http.client.HTTPSConnection(parts.netloc, timeout=SECONDS_MAX, context=tls) if tls
                  else http.client.HTTPConnection(parts.netloc, timeout=SECONDS_MAX))
    try:
        content = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        connection.request(method, parts.path + (f"?{parts.query}" if parts.query else ""), content, {**sent, **(headers or {})})
        received = connection.getresponse()
        response = Response(received.status, received.headers, received.read())
    finally:
        connection.close()
    if status is not None and response.status != status:
        raise AssertionError(f"{method} {url}: {response.status}, not {status}: {response.body[:500]!r}")
    return response
