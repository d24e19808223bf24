"""The JVM in which Kafka's Java clients run.

A new JVM spends its first seconds compiling, on the cores that the broker needs too, and a short measurement would mostly show that.
So one JVM is warmed up once and serves all measurements of all brokers.
"""

import contextlib
import os
import subprocess
import threading
from collections.abc import Callable
from typing import Any

from comparison.brokers import java
from harness import install
from harness.broker import BrokerError

HERE = os.path.dirname(os.path.abspath(__file__))
SOURCES = [os.path.join(HERE, name) for name in ("JavaTools.java", "EndToEnd.java")]
#: The heap that Kafka's scripts give its tools.
HEAP = "-Xmx512M"


def compiled(jars: str) -> str:
    """Compiles `SOURCES` once; returns the directory of their classes. Raises `install.Missing` without a JDK."""
    directory = os.path.join(install.cache(), "classes-compare")
    argv = ["javac", "-proc:none", "-cp", os.path.join(jars, "*"), "-d", directory, *SOURCES]
    install.once(directory, install.fingerprint(jars, *SOURCES), lambda: install.command(argv, "compiling the Java clients"))
    return directory


class Jvm:
    """A JVM that runs tools on request. It starts with the first one, and again after a failure; if `fresh`, for every tool."""

    def __init__(self, jars: str, fresh: bool) -> None:
        self.argv, self.fresh = java(jars, HEAP, "JavaTools", classes=compiled(jars)), fresh
        self.process: subprocess.Popen | None = None

    def call(self, words: list[str], read: Callable[[str], Any], seconds_max: float) -> "Call":
        """Starts the main method of the class `words[0]` with the other words."""
        if self.process is None:
            self.process = subprocess.Popen(self.argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        assert self.process.stdin
        with contextlib.suppress(BrokenPipeError):  # `Call.answer` reports that the JVM has ended
            print(*words, sep="\t", file=self.process.stdin, flush=True)
        return Call(self, self.process, words[0], read, seconds_max)

    def stop(self) -> None:
        """Ends the JVM if it runs."""
        process, self.process = self.process, None
        if process:
            with contextlib.suppress(BrokenPipeError), process:
                process.kill()


class Call:
    """A tool that runs in a `Jvm`; it is used like a `comparison.clients.Command`."""

    def __init__(self, jvm: Jvm, process: subprocess.Popen, tool: str, read: Callable[[str], Any], seconds_max: float) -> None:
        self.jvm, self.process, self.tool, self.read = jvm, process, tool, read
        self.timeout, self.done = threading.Timer(seconds_max, process.kill), False

    def __enter__(self) -> "Call":
        self.timeout.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.timeout.cancel()
        if self.jvm.fresh or not self.done:
            self.jvm.stop()

    def answer(self) -> Any:
        """Waits for the tool to finish; returns what `read` makes of its output."""
        assert self.process.stdout
        lines: list[str] = []
        for line in self.process.stdout:
            if line == "== done\n":
                self.done = True
                return self.read("".join(lines))
            lines.append(line)
        raise BrokerError(f"{self.tool} failed, or did not finish within {self.timeout.interval:.0f} s: {''.join(lines).strip()[-600:]}")
