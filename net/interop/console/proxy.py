"""A broker behind nginx, which terminates TLS."""

import contextlib
import json
import os
import socket
import subprocess
import tempfile
from collections.abc import Iterator

from check import until
from harness.broker import free_port

#: The two usual set-ups: nginx's default Host header, and the visitor's.
SET_UPS = ["", "proxy_set_header Host $host;"]


@contextlib.contextmanager
def running(command: list[str], directory: str) -> Iterator[subprocess.Popen]:
    """A process that ends with the block."""
    with subprocess.Popen(command, cwd=directory, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield process
        finally:
            process.terminate()


def listens(port: int) -> bool:
    """Whether a local port accepts connections."""
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@contextlib.contextmanager
def proxied(program: str, nginx: str, user: str, password: str) -> Iterator[list[str]]:
    """Yields the public address of each set-up."""
    ports = [free_port() for _ in SET_UPS]
    addresses = [f"https://kafka.test:{port}" for port in ports]
    with tempfile.TemporaryDirectory(prefix="nginx-") as work:
        subprocess.run([program, "storage", "certificates", "--host", "kafka.test"], cwd=work, check=True, capture_output=True)
        with open(os.path.join(work, "server.properties"), "w", encoding="utf-8") as file:
            file.write("listeners=PLAINTEXT://127.0.0.1:0\nlog.dirs=data\nklamm.console.listener=127.0.0.1:0\n"
                       f"klamm.http.public.url={','.join(addresses)}\n")
        with running([program, "-o", "json", "serve", "--config", "server.properties"], work) as broker:
            panel = json.loads(broker.stdout.readline())
            subprocess.run([program, "user", "add", user, "-b", panel["address"]], input=password, text=True, check=True, capture_output=True)
            pem = os.path.join(work, "certificates", "server.pem")
            servers = "".join(f"server {{ listen 127.0.0.1:{port} ssl; location / {{ proxy_pass {panel['console']}; {set_up} }} }}\n"
                              for port, set_up in zip(ports, SET_UPS))
            temporary = "".join(f"{kind}_temp_path {work}/{kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
            with open(os.path.join(work, "nginx.conf"), "w", encoding="utf-8") as file:
                file.write(f"daemon off; master_process off; pid {work}/pid; events {{}}\n"
                           f"http {{ access_log off; {temporary} ssl_certificate {pem}; ssl_certificate_key {pem};\n{servers}}}\n")
            with running([nginx, "-e", "stderr", "-p", work, "-c", "nginx.conf"], work):
                until(lambda: all(map(listens, ports)), "nginx listens")
                yield addresses
