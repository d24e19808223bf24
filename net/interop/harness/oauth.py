"""Differential tests of OAUTHBEARER: Klamm's broker against Kafka's validators, and Klamm's commands against Kafka's retrievers."""

import collections
import json
import os
import socket
import struct
import subprocess
import tempfile
import threading
import time
import urllib.parse
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from harness import cross, install
from harness.broker import free_port, wait_ready
from harness.oauth_cases import DIFFERENCES, KEYS, LISTENERS, MODULE, Generator, decoded
from harness.tokens import Issuer

HERE = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
PREFIX = "sasl.oauthbearer."
CLASSES = "org.apache.kafka.common.security.oauthbearer."
SEED = int(os.environ.get("KLAMM_INTEROP_SEED", "1"))
COMBINATIONS = 400


class Reference:
    """The one JVM: see oauth/Reference.java."""

    def __init__(self) -> None:
        jars = install.kafka()
        classes = f"{install.compiled('oauth', f'{HERE}/oauth', jars)}:{os.path.join(jars, '*')}"
        self.process = subprocess.Popen(["java", "-Xmx256m", "-XX:+UseSerialGC", "-Dorg.slf4j.simpleLogger.defaultLogLevel=off", "-cp", classes,
                                         "Reference"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8")

    def attempt(self, **request: object) -> dict[str, str]:
        """Has a `result` or an `error`."""
        assert self.process.stdin and self.process.stdout
        print(json.dumps(request), file=self.process.stdin, flush=True)
        return json.loads(self.process.stdout.readline())

    def ask(self, **request: object) -> str:
        """A request that must succeed."""
        answer = self.attempt(**request)
        assert "result" in answer, answer
        return answer["result"]


class Broker:
    """A node with one listener for each entry of LISTENERS, whose rules the reference gets, too."""

    def __init__(self, binary: str, directory: str, reference: Reference):
        self.jwks, self.log, self.writes = os.path.join(directory, "jwks.json"), os.path.join(directory, "broker.log"), 0
        self.publish(b'{"keys":[]}')
        self.ports = {name: free_port() for name in ["internal", *LISTENERS]}
        lines = {
            "listeners": ",".join(f"{name.upper()}://127.0.0.1:{port}" for name, port in self.ports.items()),
            "listener.security.protocol.map": ",".join(["INTERNAL:PLAINTEXT", *(f"{name.upper()}:SASL_PLAINTEXT" for name in LISTENERS)]),
            "inter.broker.listener.name": "INTERNAL", "log.dirs": os.path.join(directory, "data"), "sasl.enabled.mechanisms": "OAUTHBEARER",
            "connection.failed.authentication.delay.ms": "0", "delegation.token.secret.key": "secret",
        }
        for name, (keys, options) in LISTENERS.items():
            config = {PREFIX + key: value for key, value in keys.items()} | {"sasl.jaas.config": f"{MODULE} {options};"}
            if keys:
                config[PREFIX + "jwks.endpoint.url"] = f"file:{self.jwks}"
            reference.ask(do="listener", name=name, config=config, allowed=f"file:{self.jwks}")
            lines |= {f"listener.name.{name}.oauthbearer.{key}": value for key, value in config.items()}
        file = write(os.path.join(directory, "server.properties"), "".join(f"{key}={value}\n" for key, value in lines.items()))
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen([binary, "serve", "--config", file], stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def publish(self, document: bytes) -> None:
        """Replaces the JWKS. Kafka notices that by the modification time."""
        with open(self.jwks, "wb") as file:
            file.write(document)
        self.writes += 1
        os.utime(self.jwks, (self.writes, self.writes))

    def authenticate(self, listener: str, message: bytes) -> str | None:
        """The principal's name, or `None` if the message is rejected."""
        with socket.create_connection(("127.0.0.1", self.ports[listener]), 60) as connection, connection.makefile("rb") as reader:
            def ask(api: int, version: int, body: bytes) -> bytes:
                connection.sendall(struct.pack(">ihhih", len(body) + 10, api, version, 0, -1) + body)
                return reader.read(int.from_bytes(reader.read(4)))[4:]

            ask(17, 1, b"\0\x0bOAUTHBEARER")
            response = ask(36, 0, struct.pack(">i", len(message)) + message)
            if response[:2] != b"\0\0" or response[-4:] != bytes(4):
                return None
            # The refusal of a delegation token with a renewer of type "X" names the principal, and stores nothing.
            response = ask(38, 1, struct.pack(">i", 1) + b"\0\x01X\0\x01x" + struct.pack(">q", -1))
            return response[10:10 + int.from_bytes(response[8:10])].decode()


def write(path: str, text: str) -> str:
    """Returns the path."""
    with open(path, "w", encoding="utf-8") as file:
        file.write(text)
    return path


def validation(reference: Reference, broker: Broker, generator: Generator) -> str:
    """Both accept the same tokens with the same principal, except for the documented differences."""
    counts: collections.Counter = collections.Counter()
    wrong = []
    for case in generator.cases(COMBINATIONS):
        message, document = generator.render(case)
        broker.publish(document)
        kafka = reference.attempt(do="authenticate", name=case.listener, message=message.hex()).get("result")
        klamm = broker.authenticate(case.listener, message)
        if kafka == klamm:
            counts["rejected by both" if kafka is None else "accepted by both"] += 1
        elif klamm is None and case.differences:
            counts[f"only Kafka accepts {DIFFERENCES[min(case.differences)]}"] += 1
        else:
            wrong.append(f"{case.listener}, {case.key}, {case.alg}, {case.variations}: Kafka {kafka!r}, Klamm {klamm!r}")
    print(*wrong, sep="\n", end="\n" if wrong else "")
    assert not wrong, f"seed {SEED}: {len(wrong)} undocumented differences, first {wrong[0]}"
    assert min(counts["accepted by both"], counts["rejected by both"]) > 300, f"the cases are one-sided: {counts}"
    return f"seed {SEED}, {counts.total()} cases: " + "; ".join(f"{count} {what}" for what, count in counts.most_common())


class Endpoint(ThreadingHTTPServer):
    """A token endpoint that records requests, and first answers with the statuses in `script`."""

    def __init__(self, token: str):
        self.requests: list[dict] = []
        self.script: list[int] = []
        endpoint = self

        class Handler(BaseHTTPRequestHandler):
            """One request."""

            def do_POST(self) -> None:  # pylint: disable=invalid-name
                """Records what a server would understand."""
                form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
                endpoint.requests.append(form | {name: self.headers[name] for name in ("Authorization", "Content-Type", "Accept")})
                body = json.dumps({"access_token": token}).encode()
                self.send_response(endpoint.script.pop(0) if endpoint.script else 200)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, *_: object) -> None:  # pylint: disable=arguments-differ
                """Stays quiet."""

        super().__init__(("127.0.0.1", 0), Handler)
        threading.Thread(target=self.serve_forever, daemon=True).start()


def client_settings(directory: str, token: str) -> list[tuple[dict[str, str], str, list[int]]]:
    """Keys after `sasl.oauthbearer.`, JAAS options, and the endpoint's first statuses."""
    def path(name: str) -> str:
        return os.path.join(directory, name)

    Issuer.openssl("pkcs8", "-topk8", "-v1", "PBE-SHA1-3DES", "-in", path("rsa.pem"), "-passout", "pass:hush hush", "-out", path("encrypted.pem"))
    template = write(path("template.json"), '{"header":{"kid":"k","typ":"x"},"payload":{"sub":"template","exp":1,"groups":["a",{"b":1.5}]}}')
    secret = {"client.credentials.client.id": "shop ä", "client.credentials.client.secret": "a+b%2:c"}
    signed = {"assertion.claim.iss": "shop", "assertion.claim.aud": "https://issuer.test", "assertion.private.key.file": path("rsa.pem")}
    assertions = [
        signed, {"assertion.file": write(path("assertion.jwt"), token + "\r\n"), **signed},
        {**signed, "assertion.algorithm": "ES256", "assertion.private.key.file": path("p256.pem"), "assertion.claim.jti.include": "TRUE"},
        {**signed, "assertion.template.file": template, "assertion.claim.sub": "s", "assertion.claim.exp.seconds": "7", "assertion.claim.nbf.seconds": "0"},
        {**signed, "assertion.private.key.file": path("encrypted.pem"), "assertion.private.key.passphrase": "hush hush", "scope": "a b+c", **secret},
        {**signed, "assertion.private.key.file": path("encrypted.pem"), "assertion.private.key.passphrase": "wrong"},
        {**signed, "assertion.algorithm": "ES256"}, {**signed, "assertion.algorithm": "HS256"}, {**signed, "assertion.claim.exp.seconds": "86401"},
        {**signed, "assertion.template.file": path("missing")}, {"assertion.claim.iss": "shop"},
    ]
    settings: list[tuple[dict[str, str], str, list[int]]] = [
        ({**keys, "jwt.retriever.class": f"{CLASSES}{retriever}JwtRetriever"}, "", []) for keys in assertions for retriever in ("Default", "JwtBearer")]
    settings += [({**secret, "scope": scope, "header.urlencode": encode}, "", []) for scope in ("a b", "a%20b&audience=x") for encode in ("true", "false")]
    settings += [({}, 'clientId="a" clientSecret="b" scope="api://x/.default"', []), (secret, 'clientId="a" clientSecret="b"', []), ({}, 'clientId="a"', [])]
    settings += [({**secret, key: name}, "", []) for key, name in (
        ("jwt.retriever.class", f"{CLASSES}ClientCredentialsJwtRetriever"), ("jwt.retriever.class", f"{CLASSES}FileJwtRetriever"),
        ("jwt.retriever.class", "org.example.Own"), ("jwt.validator.class", "org.example.Own"), ("jwt.validator.class", f"{CLASSES}BrokerJwtValidator"))]
    return settings + [(secret, "", statuses) for statuses in ([201], [429, 503], [500], [400], [403], [404], [501])]


def comparable(request: dict, directory: str) -> dict:
    """A request with its assertion decoded, after its signature is verified, and with times relative to `iat`."""
    for name in {"assertion", "client_assertion"} & set(request):
        message, proof = request[name].rsplit(".", 1)
        header, claims = (json.loads(decoded(part)) for part in message.split("."))
        if "nbf" in claims:
            signature, key = decoded(proof), "rsa.pem"
            if header["alg"] == "ES256":
                numbers = [int.from_bytes(half) for half in (signature[:32], signature[32:])]
                integers = b"".join(bytes([2, size]) + number.to_bytes(size) for number in numbers for size in [number.bit_length() // 8 + 1])
                signature, key = bytes([0x30, len(integers)]) + integers, "p256.pem"
            with open(os.path.join(directory, "signature"), "wb") as file:
                file.write(signature)
            Issuer.openssl("dgst", "-sha256", "-prverify", os.path.join(directory, key), "-signature", file.name, data=message.encode())
            assert abs(claims["iat"] - time.time()) < 300, claims
            claims |= {name: claims[name] - claims["iat"] for name in ("exp", "nbf", "iat")} | {"jti": len(claims.get("jti", ""))}
        request[name] = header, claims
    return request


def retrieval(binary: str, directory: str, reference: Reference, broker: Broker, generator: Generator) -> str:
    """With the same settings, a command sends the requests that Kafka's client sends, and fails where that fails."""
    message, document = generator.render(generator.case("strict", "rsa", "RS256", []))
    broker.publish(document)
    token = message.split()[1].rstrip(b"\x01").decode()
    endpoint, settings, succeeded = Endpoint(token), client_settings(directory, token), 0
    try:
        for keys, options, statuses in settings:
            config = {PREFIX + key: value for key, value in keys.items()} | {
                PREFIX + "token.endpoint.url": f"http://127.0.0.1:{endpoint.server_port}/token", "sasl.jaas.config": f"{MODULE} {options};"}
            endpoint.requests, endpoint.script = [], list(statuses)
            works = "result" in reference.attempt(do="retrieve", config=config, allowed=",".join(config.values()))
            kafka = works, [comparable(request, directory) for request in endpoint.requests]
            endpoint.requests, endpoint.script = [], list(statuses)
            config |= {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER"}
            lines = "".join(f"{key}={json.dumps(value)[1:-1]}\n" for key, value in config.items())
            done = subprocess.run([binary, "topic", "list", "--bootstrap-server", f"127.0.0.1:{broker.ports['strict']}", "--command-config",
                                   write(os.path.join(directory, "client.properties"), lines)], capture_output=True, text=True, timeout=90, check=False)
            klamm = done.returncode == 0, [comparable(request, directory) for request in endpoint.requests]
            assert kafka == klamm, f"{done.stderr} {keys} {statuses}: Kafka {kafka}, Klamm {klamm}"
            succeeded += works
    finally:
        endpoint.shutdown()
    assert succeeded > len(settings) // 3, f"only {succeeded} settings work"
    return f"{len(settings)} settings, {succeeded} of which get a token; no differences"


def run(options, work: str, table) -> None:
    """Runs both comparisons."""
    try:
        install.need("openssl")
        reference = Reference()
    except install.Missing as reason:
        table.skip("oauth", str(reason))
        return
    binary, directory, broker = os.path.abspath(options.broker), tempfile.mkdtemp(prefix="oauth-", dir=work), None
    try:
        broker = Broker(binary, directory, reference)
        files = {name: os.path.join(directory, f"{name}.pem") for name in KEYS}
        keys = {name: json.loads(reference.ask(do="key", name=name, type=kind, file=files[name])) for name, (kind, _) in KEYS.items()}
        certificates = {name: Issuer.openssl("req", "-x509", "-key", file, "-subj", "/CN=issuer", "-outform", "DER") for name, file in files.items()}
        generator = Generator(SEED, keys, certificates, lambda key, alg, message: bytes.fromhex(
            reference.ask(do="sign", name=key, alg=alg, message=message.hex())))

        def once_ready(check, *arguments) -> str:
            wait_ready(broker.process, "127.0.0.1", broker.ports["internal"], 60, broker.log)
            return check(*arguments, reference, broker, generator)

        cross.attempt(table, "Kafka's validators", "tokens-and-keys", lambda: once_ready(validation), language="oauth")
        cross.attempt(table, "Kafka's retrievers", "token-requests", lambda: once_ready(retrieval, binary, directory), language="oauth")
    finally:
        for process in [reference.process] + ([broker.process] if broker else []):
            process.kill()
            process.wait()
