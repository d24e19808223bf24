"""What every service gets from its host and from the shared `serve` options, tested with the registry."""

import json
import os

from support import WORK, Platform, Server, klamm, request, write

from check import check, equal, main, true
from harness.broker import free_port

SCHEMA = write("text.avsc", '"string"')


def properties(path):
    with open(path, encoding="utf-8") as file:
        return dict(line.strip().split("=", 1) for line in file if "=" in line and not line.startswith("#"))


@check("TLS to Kafka and to the client, with certificates and a password", limit=120)
def tls():
    klamm("storage", "certificates", "--client", "service")
    files = os.path.join(WORK, "certificates")
    port = free_port()
    listener = {"listeners": f"SSL://127.0.0.1:{port}", "advertised.listeners": f"SSL://localhost:{port}"}
    broker = write("server.properties", {**properties(f"{files}/server.properties"), **listener, "log.dirs": f"{WORK}/tls-data"})
    client = properties(f"{files}/service.properties")
    config = {
        **{f"kafkastore.{key}": value for key, value in client.items()},
        "kafkastore.bootstrap.servers": f"SSL://localhost:{port}",
        "listeners": "https://localhost:0",
        "ssl.keystore.location": f"{files}/server.pem",
        "ssl.truststore.location": f"{files}/ca.pem",
        "authentication.method": "BASIC",
        "klamm.authentication.password.file": write("users", "reader: pass word,user\n"),
    }
    with Server("serve", "--config", broker), Server("registry", "serve", "--config", write("registry.properties", config)) as registry:
        def register(code, **settings):
            return klamm("schema", "register", "s", SCHEMA, "--schema-registry", registry.url,
                         "--schema-registry-config", write("client.properties", settings), code=code)

        trust = {"schema.registry.ssl.truststore.location": f"{files}/ca.pem"}
        true("certificate" in register(4).stderr, "the CA is not trusted")
        true("basic.auth.user.info" in register(1, **trust).stderr, "credentials are required")
        true("version 1" in register(0, **trust, **{"basic.auth.user.info": "reader:pass word"}).stdout, "the schema is registered")
        equal(registry.stop(), 0, "the exit code after Ctrl-C")


@check("variables of the image, and limits")
def variables():
    port = free_port()
    with Platform() as platform:
        given = {"SCHEMA_REGISTRY_KAFKASTORE_BOOTSTRAP_SERVERS": f"PLAINTEXT://{platform.bootstrap}", "SCHEMA_REGISTRY_HOST_NAME": "localhost",
                 "SCHEMA_REGISTRY_LISTENERS": f"http://127.0.0.1:{port}", "SCHEMA_REGISTRY_HEAP_OPTS": "-Xmx1g",
                 "SCHEMA_REGISTRY_SCHEMA_COMPATIBILITY_LEVEL": "full"}
        with Server("registry", "serve", "--config-from-env", variables=given) as registry:
            equal(registry.url, f"http://localhost:{port}", "the advertised URL")
            equal(request("GET", f"{registry.url}/config").json()["compatibilityLevel"], "FULL", "the level")
            request("GET", f"{registry.url}/subjects", headers={"X-Large": "x" * 20_000}, status=431)
            request("POST", f"{registry.url}/subjects/s", headers={"Content-Length": str(1 << 30)}, status=413)
            taken = klamm("registry", "serve", "-b", platform.bootstrap, "--listen", registry.url.replace("localhost", "127.0.0.1"), code=1)
            true("--listen" in taken.stderr, taken.stderr)


@check("--check names what it cannot use")
def configuration():
    def checked(text, code):
        return klamm("-o", "json", "registry", "serve", "--check", "--config", write("check.properties", text), code=code)

    valid = checked("\ufefflisteners=http://127.0.0.1:0\r\nunknown.key=1\r\n", 0)
    true(json.loads(valid.stdout)["valid"] and "unknown.key" in valid.stderr, valid)
    for line in ("ssl.keystore.locaton=x", "authentication.method=BASIC", "listeners=ftp://x", "kafkastore.security.protocol=TLS"):
        true(line.split("=")[0].removeprefix("kafkastore.") in checked(line, 2).stderr, line)


if __name__ == "__main__":
    main("klamm registry serve", "")
