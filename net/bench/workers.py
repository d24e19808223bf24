"""A Connect worker whose CPU time and memory are measured. Import `support` first."""

import os
import subprocess
from typing import Any, Iterator, Self

from support import PROGRAM, WORK, klamm, request, write

from check import until
from comparison.brokers import cpu_seconds
from connectors import properties, put
from servers import free_port

JSON = "org.apache.kafka.connect.json.JsonConverter"
#: A JVM on a busy machine can take minutes to start.
SECONDS_MAX = 900


def produce(bootstrap: str, topic: str, lines: Iterator[str]) -> None:
    """Creates a topic with one partition and these records."""
    klamm("topic", "create", topic, "--partitions", "1", "-b", bootstrap)
    with subprocess.Popen([PROGRAM, "produce", "-b", bootstrap, topic, "-K", "\t", "--null", "null"], stdin=subprocess.PIPE,
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, text=True) as process:
        assert process.stdin is not None
        process.stdin.writelines(lines)
    if process.returncode != 0:
        raise AssertionError(f"cannot produce to {topic}")


class Worker:
    """A distributed worker of either kind, in a group of its own."""

    def __init__(self, label: str, argv: list[str], bootstrap: str, settings: dict[str, str]) -> None:
        self.label, self.bootstrap, self.url = label, bootstrap, f"http://127.0.0.1:{free_port()}"
        file = write(f"{label}.properties", {**properties(bootstrap, label), "listeners": self.url, "key.converter": JSON,
                                             "value.converter": JSON, **settings})
        self.log = os.path.join(WORK, f"{label}.log")
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen([*argv, file], stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()

    def is_ready(self) -> bool:
        """Whether it has joined its group."""
        if self.process.poll() is not None:
            with open(self.log, encoding="utf-8", errors="replace") as log:
                raise AssertionError(f"{self.label} has ended: {log.read()[-2000:]}")
        try:
            return request("GET", f"{self.url}/health").status == 200
        except OSError:
            return False

    def start(self, name: str, config: dict[str, Any]) -> float:
        """Creates a connector, and returns the CPU time before that."""
        until(self.is_ready, f"{self.label} is ready", SECONDS_MAX, 0.5)
        before = cpu_seconds(self.process.pid)
        put(self.url, name, config)
        return before

    def finish(self, name: str, before: float) -> float:
        """Deletes a connector, and returns the CPU time that it has taken."""
        used = cpu_seconds(self.process.pid) - before
        request("DELETE", f"{self.url}/connectors/{name}", status=204)
        return max(used, 0.01)

    def peak_mb(self) -> float:
        """The largest resident memory so far."""
        with open(f"/proc/{self.process.pid}/status", encoding="ascii") as status:
            return next(int(line.split()[1]) for line in status if line.startswith("VmHWM:")) * 1024 / 1e6
