"""A client of the SQL server, for its suites."""

import base64
import http.client
import itertools
import json
import os
import socket
import urllib.parse
from typing import Any, Iterator, Mapping, Optional, Sequence

from support import SECONDS_MAX, WORK, Response, Server, klamm, request, write

from check import equal, until

NUMBERS = itertools.count()
EARLIEST = {"auto.offset.reset": "earliest"}


class Push:
    """A response that is read line by line."""

    def __init__(self, url: str, body: Any, headers: Mapping[str, str]) -> None:
        parts = urllib.parse.urlsplit(url)
        self.connection = http.client.HTTPConnection(parts.netloc, timeout=SECONDS_MAX)
        self.connection.request("POST", parts.path, json.dumps(body), dict(headers))
        self.response = self.connection.getresponse()
        if self.response.status != 200:
            raise AssertionError(f"{body}: {self.response.status} {self.response.read()!r}")

    def lines(self) -> Iterator[str]:
        """The remaining lines that are not empty."""
        return (line.decode().strip() for line in self.response if line.strip())

    def take(self, count: int) -> list[Any]:
        """The JSON of the next lines."""
        return [json.loads(line) for line in itertools.islice(self.lines(), count)]

    def __enter__(self) -> "Push":
        return self

    def __exit__(self, *_: object) -> None:
        self.response.close()
        self.connection.close()


class Client:
    """Sends requests to one server, as one caller."""

    def __init__(self, url: str, authorization: str = "") -> None:
        self.url, self.headers = url, {"Authorization": authorization} if authorization else {}

    def user(self, name: str, password: str = "") -> "Client":
        """The same server with Basic authentication."""
        return Client(self.url, "Basic " + base64.b64encode(f"{name}:{password or name + '-secret'}".encode()).decode())

    def send(self, path: str, body: Any = None, status: Optional[int] = None, **headers: str) -> Response:
        """POST with a body, and GET without."""
        return request("GET" if body is None else "POST", self.url + path, body, headers={**self.headers, **headers}, status=status)

    def run(self, sql: str, properties: Optional[Mapping[str, Any]] = None) -> list[Any]:
        """The results of statements that must succeed."""
        return self.send("/ksql", {"ksql": sql, "streamsProperties": properties or {}}, 200).json()

    def fails(self, code: int, sql: str, path: str = "/ksql") -> str:
        """The message of a request that must have this error code."""
        error = self.send(path, {"ksql": sql}, code // 100).json()
        equal(error["error_code"], code, f"{sql[:100]}: {error['message']}")
        return error["message"]

    def rows(self, sql: str, properties: Optional[Mapping[str, Any]] = None) -> list[Any]:
        """All rows of a query that ends."""
        body = self.send("/query-stream", {"sql": sql, "properties": properties or {}}, 200, Accept="application/json").json()
        assert all(isinstance(row, list) for row in body[1:]), body[-1]
        return body[1:]

    def await_rows(self, sql: str, expected: Sequence[Any]) -> None:
        """Repeats a pull query until it has these rows, in any order."""
        last: list[Any] = []

        def is_there() -> bool:
            last[:] = sorted(self.rows(sql))
            return last == sorted(expected)

        try:
            until(is_there, sql, SECONDS_MAX)
        except AssertionError as error:
            raise AssertionError(f"{error}: {len(last)} rows, first {last[:5]}, expected {sorted(expected)[:5]}") from None

    def push(self, sql: str, properties: Optional[Mapping[str, Any]] = None, path: str = "/query-stream") -> Push:
        """Starts a push query or PRINT."""
        return Push(self.url + path, {"ksql": sql, "streamsProperties": properties or {}}, self.headers)

    def websocket(self, sql: str, properties: Optional[Mapping[str, Any]] = None) -> Iterator[Any]:
        """The text messages of /ws/query up to the close frame. The key and its hash are the example of RFC 6455."""
        parts, body = urllib.parse.urlsplit(self.url), {"ksql": sql, "streamsProperties": properties or {}}
        with socket.create_connection((parts.hostname, parts.port or 80), SECONDS_MAX) as connection, connection.makefile("rb") as file:
            connection.sendall(f"GET /ws/query?{urllib.parse.urlencode({'request': json.dumps(body)})} HTTP/1.1\r\nHost: {parts.netloc}\r\n"
                               "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
                               f"Sec-WebSocket-Key: {base64.b64encode(b'the sample nonce').decode()}\r\n\r\n".encode())
            head = b"".join(itertools.takewhile(bytes.strip, file))
            assert b" 101 " in head and b"s3pPLMBiTxaQ9kYGzzhZRbK+xOo=" in head, head

            text, ping, close = b"\x81", b"\x89", b"\x88"
            while (frame := file.read(2))[:1] in (text, ping):
                payload = file.read(frame[1] if frame[1] < 126 else int.from_bytes(file.read(2), "big"))
                if frame[:1] == text:
                    yield json.loads(payload)
            if frame[:1] != close:
                raise ConnectionError(f"the connection ended without a close frame: {frame!r}")

    def insert(self, target: str, rows: Sequence[Any]) -> list[Any]:
        """The acknowledgements of /inserts-stream."""
        body = "\n".join(json.dumps(line) for line in [{"target": target}, *rows]).encode()
        return [json.loads(line) for line in self.send("/inserts-stream", body, 200).body.splitlines()]

    def queries(self) -> dict[str, Any]:
        """SHOW QUERIES, by id."""
        return {query["id"]: query for query in self.run("SHOW QUERIES;")[0]["queries"]}

    def topics(self) -> list[str]:
        """SHOW ALL TOPICS."""
        return [topic["name"] for topic in self.run("SHOW ALL TOPICS;")[0]["topics"]]


def configuration(properties: Mapping[str, Any]) -> str:
    """A properties file with a new state directory and, unless it has one, a new service id."""
    number = next(NUMBERS)
    defaults = {"ksql.service.id": f"s{number}_", "ksql.streams.state.dir": os.path.join(WORK, f"state-{number}"),
                "ksql.streams.commit.interval.ms": 100}
    return write(f"sql-{number}.properties", {**defaults, **properties})


class SqlServer(Server, Client):
    """`klamm sql serve`. A server with the same `file` has the same state directory."""

    def __init__(self, bootstrap: str, properties: Optional[Mapping[str, Any]] = None, file: str = "", port: int = 0) -> None:
        self.bootstrap, self.file = bootstrap, file or configuration(properties or {})
        Server.__init__(self, "sql", "serve", "-b", bootstrap, "--listen", f"127.0.0.1:{port}", "--config", self.file)
        Client.__init__(self, self.url)

    def again(self) -> "SqlServer":
        """A new process in the place of this one, which has ended."""
        return SqlServer(self.bootstrap, file=self.file, port=int(self.url.rsplit(":", 1)[1]))

    def resident_bytes(self) -> int:
        """The memory of the process."""
        with open(f"/proc/{self.process.pid}/statm", encoding="ascii") as file:
            return int(file.read().split()[1]) * os.sysconf("SC_PAGE_SIZE")


def produce(bootstrap: str, topic: str, lines: Sequence[str]) -> None:
    """Writes records without keys."""
    klamm("produce", topic, "-b", bootstrap, text="".join(f"{line}\n" for line in lines))


def query_id(results: Sequence[Any]) -> str:
    """The query that the last statement has started."""
    return results[-1]["commandStatus"]["queryId"]
