"""A distributed worker of Apache Kafka's Connect, for comparisons with Klamm's."""

import atexit
import os
import socket
import subprocess
from typing import Any, Mapping

from connectors import until
from support import SECONDS_MAX, WORK, request, write

from harness import install

#: Without it, Kafka disables /admin/loggers.
LOG4J = "org.apache.logging.log4j:log4j-core:2.25.4"


class JavaWorker:
    """A worker that has joined its group. It is killed at exit at the latest."""

    def __init__(self, settings: Mapping[str, Any]) -> None:
        with socket.socket() as probe:
            probe.bind(("127.0.0.1", 0))
            self.url = f"http://127.0.0.1:{probe.getsockname()[1]}"
        file = write("java.properties", {"plugin.discovery": "service_load", **settings, "listeners": self.url})
        levels = write("log4j2.properties", {"rootLogger.level": "WARN"})
        self.log_path = os.path.join(WORK, "java.log")
        command = ["java", "-Xmx384m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
                   f"-Dlog4j2.configurationFile={levels}", "-cp", f"{install.connect()}/*:{install.maven('log4j', LOG4J)}/*", "org.apache.kafka.connect.cli.ConnectDistributed", file]
        with open(self.log_path, "wb") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=WORK)
        atexit.register(self.process.kill)
        until(self.is_ready, "the Java worker is healthy", pause=0.5)

    def is_ready(self) -> bool:
        """Fails if the worker has ended."""
        if self.process.poll() is not None:
            raise AssertionError(f"the Java worker has ended: {self.log()[-2000:]}")
        try:
            return request("GET", f"{self.url}/health").status == 200
        except OSError:
            return False

    def log(self) -> str:
        """Its warnings and errors so far."""
        with open(self.log_path, encoding="utf-8", errors="replace") as file:
            return file.read()

    def stop(self) -> int:
        """SIGTERM. Returns the exit code."""
        self.process.terminate()
        return self.process.wait(SECONDS_MAX)
