"""Starts the Klamm binary of this package, for tests and notebooks."""

from __future__ import annotations

import importlib.metadata
import json
import os
import select
import shutil
import subprocess
import tempfile
import weakref
from collections.abc import Sequence

__all__ = ["Broker", "binary"]


def binary() -> str:
    """The path of the installed binary, which need not be on the PATH."""
    for file in importlib.metadata.files("klamm") or []:
        if file.name == "klamm" and file.parent.name == "bin":
            return os.path.realpath(str(file.locate()))
    raise FileNotFoundError("the package klamm is installed without its binary")


class Broker:
    """A running `klamm serve` on free ports of 127.0.0.1, whose data is deleted when it is closed."""

    def __init__(self, services: Sequence[str] = (), arguments: Sequence[str] = (), timeout: float = 60) -> None:
        """Starts it with the named services and further arguments of `klamm serve`, and waits until it is ready."""
        directory = tempfile.mkdtemp(prefix="klamm-")
        self._log = os.path.join(directory, "log")
        command = [binary(), "-o", "json", "serve", "--listen", "127.0.0.1:0", "--data", os.path.join(directory, "data"),
                   "--flush", "written", *(f"--with={name}=127.0.0.1:0" for name in services), *arguments]
        with open(self._log, "wb") as log:
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log)
        self._finalizer = weakref.finalize(self, _remove, process, directory)
        assert process.stdout is not None
        line = process.stdout.readline() if select.select([process.stdout], [], [], timeout)[0] else b""
        if not line:
            output = self.log()
            self.close()
            raise RuntimeError(f"klamm did not start:\n{output}")
        ready = json.loads(line)
        #: HOST:PORT, for `bootstrap.servers`.
        self.bootstrap_servers: str = ready["address"]
        #: The URL of each service.
        self.urls: dict[str, str] = ready.get("services", {})

    def run(self, *arguments: str, stdin: str = "") -> str:
        """Runs a `klamm` command against this broker, and returns its output. Raises RuntimeError if it fails."""
        done = subprocess.run([binary(), *arguments], input=stdin, capture_output=True, encoding="utf-8", errors="replace", check=False,
                              env={**os.environ, "KLAMM_BOOTSTRAP_SERVER": self.bootstrap_servers})
        if done.returncode != 0:
            raise RuntimeError(f"klamm {' '.join(arguments)} exited with {done.returncode}:\n{done.stderr}")
        return done.stdout

    def log(self) -> str:
        """What it has logged so far."""
        with open(self._log, encoding="utf-8", errors="replace") as file:
            return file.read()

    def close(self) -> None:
        """Ends the process and deletes its data. This also happens when Python exits."""
        self._finalizer()

    def __enter__(self) -> Broker:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def _remove(process: subprocess.Popen[bytes], directory: str) -> None:
    # The data is discarded, so a controlled shutdown would only take longer.
    process.kill()
    process.communicate()
    shutil.rmtree(directory, ignore_errors=True)
