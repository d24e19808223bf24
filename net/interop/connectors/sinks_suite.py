"""The sinks for OpenSearch, HTTP and Redis, with their real servers."""

import functools
import http.server
import json
import ssl
import threading
import urllib.parse

from connectors import JSON, properties, put, tasks, until
from servers import Certificates, OpenSearch, Valkey, free_port
from support import Platform, Server, klamm, request, write

from check import check, equal, main, true

HOSTILE = "a\"'; ../%2e?#&=*\\ä☃"
SEARCH = "io.confluent.connect.elasticsearch.ElasticsearchSinkConnector"
HTTP = "io.confluent.connect.http.HttpSinkConnector"
REDIS = "com.redis.kafka.connect.RedisSinkConnector"
certificates = functools.cache(Certificates)
opensearch = functools.cache(OpenSearch)
platform = functools.cache(Platform)


@functools.cache
def valkey():
    return Valkey(certificates())


@functools.cache
def worker():
    settings = {**properties(platform().bootstrap, "sinks"), "offset.flush.interval.ms": 200}
    return Server("connect", "serve", "--config", write("worker.properties", settings))


def produce(topic, *records, options=()):
    lines = "".join(f"{key}\t{value if isinstance(value, str) else json.dumps(value)}\n" for key, value in records)
    klamm("produce", "-b", platform().bootstrap, topic, "-K", "\t", "--null", "null", *options, text=lines)


def start(topic, connector_class, config, dead_letters=False):
    errors = {"errors.tolerance": "all", "errors.deadletterqueue.topic.name": f"{topic}-dead",
              "errors.deadletterqueue.topic.replication.factor": 1} if dead_letters else {}
    put(worker().url, topic, {"connector.class": connector_class, "topics": topic, "retry.backoff.ms": 20, **errors, **config})


def dead(topic, count):
    until(lambda: f"{topic}-dead" in klamm("topic", "list", "-b", platform().bootstrap).stdout, "the dead-letter queue exists")
    read = klamm("consume", "-b", platform().bootstrap, f"{topic}-dead", "-s", "-n", str(count), "-f", "key-value", "--separator", "\t")
    return [line.split("\t")[0] for line in read.stdout.splitlines()]


def refusal(connector_class, config):
    body = {"connector.class": connector_class, "topics": "none", **{key: str(value) for key, value in config.items()}}
    return request("PUT", f"{worker().url}/connectors/refused/config", body, status=400).json()["message"]


def refuses(connector_class, config, reason):
    message = refusal(connector_class, config)
    true(reason in message, f"{reason!r} is not in {message!r}")


def trace(connector):
    until(lambda: any(task["state"] == "FAILED" for task in tasks(worker().url, connector)), f"{connector} fails")
    return tasks(worker().url, connector)[0]["trace"]


class Receiver(http.server.ThreadingHTTPServer):
    """Keeps the requests that `decide(request, body)` answers with 200. That returns a status, or a status and a body."""

    def __init__(self, decide=lambda *_: 200, is_secure=False):
        accepted = self.accepted = []

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def respond(self):
                body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
                answer = decide(self, body)
                status, content = answer if isinstance(answer, tuple) else (answer, "")
                if status == 200 and not content:
                    accepted.append((self.command, self.path, body, self.headers))
                self.send_response(status)
                self.send_header("Content-Length", len(content))
                self.end_headers()
                self.wfile.write(content.encode())

            do_GET = do_PUT = do_POST = do_DELETE = respond

            def log_message(self, *_):
                pass

        super().__init__(("127.0.0.1", 0), Handler)
        if is_secure:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificates().certificate, certificates().key)
            self.socket = context.wrap_socket(self.socket, server_side=True)
        self.url = f"{'https' if is_secure else 'http'}://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, daemon=True).start()


@check("http-refused-record-short", limit=240)
def http_refused_record():
    failures = [429, 503, 500, 502]
    server = Receiver(lambda _, body: failures.pop() if failures else 422 if "bad" in body else 200)
    produce("batches", *((number, {"n": "bad" if number in (17, 60) else number}) for number in range(100)))
    start("batches", HTTP, {"http.api.url": server.url, "request.body.format": "json", "batch.max.size": 40, **JSON}, dead_letters=True)
    equal(dead("batches", 2), ["17", "60"], "dead letters")
    until(lambda: "99" in server.accepted[-1][2], "the last record arrives")
    received = [value["n"] for _, _, body, _ in server.accepted for value in json.loads(body)]
    equal(received, [number for number in range(100) if number not in (17, 60)], "records")
    true(len(server.accepted) < 25, "records are batched again after a refusal")


@check("http-url-and-tls", limit=240)
def http_url_and_tls():
    server = Receiver(is_secure=True)
    config = {"http.api.url": server.url + "/${topic}/${key}", "request.method": "PUT", "behavior.on.null.values": "delete",
              "auth.type": "BASIC", "connection.user": "me", "connection.password": "secret", "headers": "X-A: 1|X-B:2"}
    refuses(HTTP, config, "certificate")
    produce("urls", (HOSTILE, "text"), ("..", "text"), (HOSTILE, "null"), options=["-H", "Authorization=forged", "-H", "Trace=7"])
    start("urls", HTTP, {**config, "https.ssl.truststore.type": "PEM", "https.ssl.truststore.location": certificates().ca}, dead_letters=True)
    until(lambda: len(server.accepted) == 2, "two requests arrive")
    path = "/urls/" + urllib.parse.quote(HOSTILE, safe="")
    equal([sent[:3] for sent in server.accepted], [("PUT", path, "text"), ("DELETE", path, "")], "requests")
    headers = server.accepted[0][3]
    equal([headers.get_all(name) for name in ("Authorization", "X-A", "X-B", "Trace")], [["Basic bWU6c2VjcmV0"], ["1"], ["2"], ["7"]], "headers")
    equal(dead("urls", 1), [".."], "dead letters")
    refuses(HTTP, {**config, "https.ssl.truststore.location": __file__}, "klamm.allowed.directories")


@check("http-oauth", limit=240)
def http_oauth():
    issued = []

    def decide(sent, body):
        if sent.path == "/token":
            if sent.headers["Authorization"] != "Basic aWQ6c2VjcmV0" or "grant_type=client_credentials" not in body:
                return 401
            issued.append(f"token-{len(issued)}")
            return 200, json.dumps({"access_token": issued[-1]})
        return 200 if sent.headers["Authorization"] == f"Bearer {issued[-1]}" else 401

    server, aiven = Receiver(decide), "io.aiven.kafka.connect.http.HttpSinkConnector"
    config = {"http.url": server.url, "http.authorization.type": "oauth2", "oauth2.access.token.url": server.url + "/token",
              "oauth2.client.id": "id", "oauth2.client.secret": "secret", "batching.enabled": "true"}
    refuses(aiven, {**config, "oauth2.client.secret": "wrong"}, "OAuth token")
    produce("oauth", (1, "a"), (2, "b"))
    start("oauth", aiven, config)
    until(lambda: server.accepted, "a batch arrives")
    issued.append("a later token")
    produce("oauth", (3, "c"))
    until(lambda: len(server.accepted) == 2, "the token is renewed")
    equal([sent[2] for sent in server.accepted], ["a\nb\n", "c\n"], "bodies")
    refuses(aiven, {"http.url": f"http://127.0.0.1:{free_port()}"}, "has failed")


@check("redis-structures", limit=600)
def redis_structures():
    server = valkey()
    uri = {"redis.uri": f"redis://:{server.password}@127.0.0.1:{server.port}"}
    server.run("SET", "hash:taken", "a string")
    produce("hash", (HOSTILE, {"a": 1, HOSTILE: "x\r\ny"}), ("gone", {"a": 1}), ("taken", {"a": 1}), ("gone", "null"), ("list", [1]))
    start("hash", REDIS, {**uri, **JSON, "redis.type": "HASH", "redis.key.ttl": 1000, "redis.multiexec": "true"}, dead_letters=True)
    equal(dead("hash", 2), ["taken", "list"], "dead letters")
    equal(server.run("HMGET", f"hash:{HOSTILE}", "a", HOSTILE), ["1", "x", "y"], "the hash")
    equal(server.run("EXISTS", "hash:gone"), ["0"], "a deleted key")
    true(0 < int(server.run("TTL", f"hash:{HOSTILE}")[0]) <= 1000, "the key expires")
    for kind, count in (("STREAM", "XLEN"), ("LIST", "LLEN"), ("SET", "SCARD"), ("ZSET", "ZCARD")):
        produce(kind, *((f"m{number}", number if kind == "ZSET" else {"n": number}) for number in range(3000)))
        start(kind, REDIS, {**uri, **JSON, "redis.type": kind})
        until(lambda: server.run(count, kind) == ["3000"], f"the {kind} is complete")
    refuses(REDIS, {**uri, "redis.type": "JSON"}, "unknown command")
    refuses(REDIS, {"redis.host": "127.0.0.1", "redis.port": server.port}, "NOAUTH")
    refuses(REDIS, {**uri, "redis.password": "wrong"}, "WRONGPASS")


@check("redis-tls-and-restart", limit=600)
def redis_tls_and_restart():
    server = valkey()
    secure = {"redis.uri": f"rediss://localhost:{server.tls_port}/2", "redis.password": server.password, "redis.type": "STRING"}
    refuses(REDIS, secure, "certificate")

    def arrives(value):
        until(lambda: server.run("-n", "2", "GET", "secure:k") == server.run("-n", "1", "GET", "k") == [value], f"{value} arrives")

    produce("secure", ("k", "before"))
    start("secure", REDIS, {**secure, "redis.cacert": certificates().ca})
    start("raw", "com.github.jcustenborder.kafka.connect.redis.RedisSinkConnector",
          {"topics": "secure", "redis.hosts": f"127.0.0.1:{server.port}", "redis.password": server.password})
    arrives("before")
    server.kill()
    produce("secure", ("k", "after"))
    server.start()
    arrives("after")


def documents(index):
    request("POST", f"{opensearch().url}/{index}/_refresh")
    hits = request("GET", f"{opensearch().url}/{index}/_search?size=10000").json().get("hits", {}).get("hits", [])
    return {hit["_id"]: hit["_source"] for hit in hits}


@check("opensearch-documents", limit=900)
def opensearch_documents():
    config = {"connection.url": f"127.0.0.1:{free_port()},{opensearch().url}", "behavior.on.null.values": "delete", **JSON}
    produce("Docs", (HOSTILE, {"n": 1}), ("gone", {"n": 2}), ("malformed", {"n": {"a": 1}}), ("x" * 513, {"n": 3}), ("gone", "null"),
            ("never", "null"), *((number % 100, {"n": number}) for number in range(5000)))
    start("Docs", SEARCH, config, dead_letters=True)
    expected = {HOSTILE: {"n": 1}, **{str(number % 100): {"n": number} for number in range(5000)}}
    until(lambda: documents("docs") == expected, "the index is complete", pause=0.5)
    equal(dead("Docs", 2), ["malformed", "x" * 513], "dead letters")
    # A second connector repeats all records, which changes nothing and is no error.
    produce("Docs", ("last", {"n": 0}))
    start("again", SEARCH, {**config, "topics": "Docs", "drop.invalid.message": "true", "behavior.on.malformed.documents": "ignore"})
    offsets = f"{worker().url}/connectors/again/offsets"
    until(lambda: sum(it["offset"]["kafka_offset"] for it in request("GET", offsets).json().get("offsets", [])) == 5007, "the replay ends")
    equal(documents("docs"), {**expected, "last": {"n": 0}}, "documents after a replay")
    start("strict", SEARCH, {**config, "topics": "Docs"})
    true("offset 2" in trace("strict"), "without errors.tolerance the task fails, and names the record")


@check("opensearch-mapping-and-upsert", limit=900)
def opensearch_mapping_and_upsert():
    def struct(**fields):
        types = {"price": {"type": "bytes", "name": "org.apache.kafka.connect.data.Decimal", "parameters": {"scale": "2"}},
                 "at": {"type": "int64", "name": "org.apache.kafka.connect.data.Timestamp"}, "count": {"type": "int16"}}
        return {"schema": {"type": "struct", "fields": [{"field": name, **types[name]} for name in fields]}, "payload": fields}

    produce("typed", ("a", struct(price="BNI=", at=1000, count=1)), ("a", struct(count=2)))
    start("typed", "io.aiven.kafka.connect.opensearch.OpenSearchSinkConnector",
          {"connection.url": opensearch().url, "index.write.method": "upsert", "value.converter": JSON["value.converter"]})
    until(lambda: documents("typed") == {"a": {"price": 12.34, "at": 1000, "count": 2}}, "the document is merged", pause=0.5)
    mapping = request("GET", f"{opensearch().url}/typed/_mapping").json()["typed"]["mappings"]["properties"]
    equal({name: field["type"] for name, field in mapping.items()}, {"price": "double", "at": "date", "count": "short"}, "the mapping")


@check("opensearch-overload-and-login", limit=900)
def opensearch_overload_and_login():
    """A proxy with TLS and a password answers 429 more often than max.retries, and then an index is blocked as by a full disk."""
    overloads, blocked = [429] * 4, []

    def decide(sent, body):
        if sent.headers["Authorization"] != "Basic bWU6c2VjcmV0":
            return 401
        if "_bulk" in sent.path and overloads:
            return overloads.pop()
        response = request(sent.command, opensearch().url + sent.path, body.encode() or None)
        if b'"status":429' in response.body:
            blocked.append(body)
        return response.status, response.body.decode()

    config = {"connection.url": Receiver(decide, is_secure=True).url, "key.ignore": "true", "max.retries": 1, "elastic.security.protocol": "SSL",
              "elastic.https.ssl.truststore.type": "PEM", "elastic.https.ssl.truststore.location": certificates().ca}
    refuses(SEARCH, config, "password")
    request("PUT", f"{opensearch().url}/busy", status=200)
    request("PUT", f"{opensearch().url}/busy/_settings", {"index.blocks.read_only_allow_delete": True}, status=200)
    produce("busy", ("k", {"n": 1}))
    start("busy", SEARCH, {**config, "connection.username": "me", "connection.password": "secret"})
    until(lambda: len(blocked) >= 2, "the document is refused twice")
    request("PUT", f"{opensearch().url}/busy/_settings", {"index.blocks.read_only_allow_delete": None}, status=200)
    until(lambda: documents("busy") == {"busy+0+0": {"n": 1}}, "the document arrives", pause=0.5)


@check("opensearch-data-streams", limit=400)
def data_streams():
    url = opensearch().url
    request("PUT", f"{url}/_index_template/logs", {"index_patterns": ["logs-*"], "data_stream": {}}, status=200)
    keys = {"connection.url": url, "key.ignore": "true", "data.stream.dataset": "app", "data.stream.timestamp.field": "at", "topics": "stream"}
    produce("stream", (1, {"at": "2024-01-01T00:00:00Z"}), (2, {"n": 2}))
    for name in ("stream", "stream-again"):
        start(name, SEARCH, {**keys, "data.stream.type": "LOGS"})
        until(lambda: b'"kafka_offset":2' in request("GET", f"{worker().url}/connectors/{name}/offsets").body, f"{name} has committed")
    request("POST", f"{url}/logs-app-stream/_refresh", status=200)
    hits = request("GET", f"{url}/logs-app-stream/_search?sort=@timestamp", status=200).json()["hits"]["hits"]
    equal([(hit["_index"][:4], hit["_source"]["@timestamp"] == hit["_source"].get("at")) for hit in hits], [(".ds-", True), (".ds-", False)], "hits")
    start("no-template", SEARCH, {**keys, "data.stream.type": "metrics"})
    until(lambda: "index template" in str(tasks(worker().url, "no-template")), "the task fails")


if __name__ == "__main__":
    main("klamm connect", "")
