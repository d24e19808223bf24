"""A broker with a worker that can be killed, and what the suites of connectors do with them."""

import contextlib
import functools
import glob
import json
import os
import re
import subprocess
import sys
import threading
from typing import Any, Callable, Iterable, Iterator, Mapping

from capturing import Event, converters, events
from connectors import owners, properties, put, until
from support import PROGRAM, ROOT, SECONDS_MAX, Platform, Server, klamm, request, write

from check import Skip, equal, true
from harness import install

PLAIN = converters(schemas=False)
#: Without this, a sink waits for the session of a killed worker.
SETTINGS = {"offset.storage.partitions": 1, "status.storage.partitions": 1, "scheduled.rebalance.max.delay.ms": 0, "session.timeout.ms": 6_000,
            "consumer.session.timeout.ms": 6_000, "offset.flush.interval.ms": 200, "consumer.isolation.level": "read_committed"}


class Rig:
    """One broker with a registry, and one exactly-once worker."""

    def __init__(self) -> None:
        self.platform = Platform("registry")
        self.bootstrap = self.platform.bootstrap
        self.file = write("rig.properties", {**properties(self.bootstrap, "rig", exactly_once=True), **SETTINGS})
        self.worker = Server("connect", "serve", "--config", self.file)

    def crash(self) -> None:
        """kill -9, and a new worker."""
        self.worker.kill()
        self.worker = Server("connect", "serve", "--config", self.file)

    @contextlib.contextmanager
    def connector(self, name: str, config: Mapping[str, Any]) -> Iterator[None]:
        """Runs a connector."""
        put(self.worker.url, name, config)
        try:
            yield
        finally:
            request("DELETE", f"{self.worker.url}/connectors/{name}")

    def refuses(self, config: Mapping[str, Any], reason: str) -> None:
        """Checks the message for an invalid configuration."""
        body = {key: str(value) for key, value in config.items()}
        message = request("PUT", f"{self.worker.url}/connectors/refused/config", body, status=400).json()["message"]
        true(reason in message, f"{reason!r} is not in {message!r}")

    def produce(self, topic: str, records: Iterable[tuple[Any, Any]]) -> None:
        """Writes keys and values as JSON, and strings as they are."""
        lines = ("\t".join(part if isinstance(part, str) else json.dumps(part) for part in record) + "\n" for record in records)
        klamm("produce", "-b", self.bootstrap, topic, "-K", "\t", "--null", "null", text="".join(lines))

    def events(self, topic: str) -> list[Event]:
        """The committed records."""
        return events(self.bootstrap, topic)

    def offset(self, name: str) -> dict[str, Any]:
        """The first committed offset of a connector."""
        found = request("GET", f"{self.worker.url}/connectors/{name}/offsets").json().get("offsets")
        return dict(found[0]["offset"]) if found else {}

    def reaches(self, name: str, read: Callable[[], Any], expected: Any = True) -> None:
        """Waits for a state, while the connector must not fail."""
        try:
            until(lambda: owners(self.worker.url, name) and read() == expected, f"{name} has delivered", pause=0.3)
        except AssertionError as error:
            true("timed out waiting" in str(error), str(error))
            equal(read(), expected, f"{self.worker.log()[-400:]} The result of {name}")


rig = functools.cache(Rig)


def dead_letters(topic: str) -> dict[str, Any]:
    """The keys for the dead-letter queue TOPIC-dead."""
    return {"errors.tolerance": "all", "errors.deadletterqueue.topic.name": f"{topic}-dead", "errors.deadletterqueue.topic.replication.factor": 1}


def example(page: str, index: int = 0) -> dict[str, str]:
    """A configuration on a page of docs/use/connectors."""
    with open(f"{ROOT}/docs/use/connectors/{page}.md", encoding="utf-8") as file:
        block = re.findall(r"```properties\n(.*?)```", file.read(), re.S)[index]
    return dict(line.split("=", 1) for line in block.splitlines() if not line.startswith("name="))


@contextlib.contextmanager
def load(step: Callable[[int], object], pause: float = 0.01) -> Iterator[None]:
    """Calls `step` with 0, 1, 2 and so on while the block runs, at most 20,000 times."""
    stopped, errors = threading.Event(), []

    def run() -> None:
        try:
            for number in range(20_000):
                step(number)
                if stopped.wait(pause):
                    break
        except Exception as error:  # pylint: disable=broad-except
            errors.append(error)

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        stopped.set()
        thread.join()
    equal(errors, [], "the errors of the load")


def use_packages(label: str, *requirements: str) -> None:
    """Makes packages of PyPI importable."""
    try:
        sys.path.extend(glob.glob(f"{os.path.dirname(install.python(label, *requirements))}/../lib/*/site-packages"))
    except install.Missing as reason:
        raise Skip(str(reason)) from reason


def contract(system: str, address: str) -> Any:
    """Compares the simulator's model with a real server."""
    program = os.path.join(os.path.dirname(PROGRAM), "examples", "connector-contract")
    if not os.path.exists(program):
        raise Skip("build it beside the klamm binary: cargo build --workspace --example connector-contract")
    done = subprocess.run([program, system, address], capture_output=True, text=True, timeout=SECONDS_MAX, check=False)
    true(done.returncode == 0, done.stderr[-3000:])
    return json.loads(done.stdout)
