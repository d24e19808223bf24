"""FileStream connectors on a Connect worker, for the tests of delivery and for the benchmark."""

import time
from typing import Any, Callable, Mapping

from support import SECONDS_MAX, WORK, request

STRING = "org.apache.kafka.connect.storage.StringConverter"
SOURCE = "org.apache.kafka.connect.file.FileStreamSourceConnector"
SINK = "org.apache.kafka.connect.file.FileStreamSinkConnector"
JSON = {"value.converter": "org.apache.kafka.connect.json.JsonConverter", "value.converter.schemas.enable": "false"}


def until(holds: Callable[[], object], what: str, pause: float = 0.05, seconds: float = SECONDS_MAX) -> None:
    """Waits for a condition."""
    limit = time.monotonic() + seconds
    while not holds():
        if time.monotonic() > limit:
            raise AssertionError(f"timed out waiting until {what}")
        time.sleep(pause)


def properties(bootstrap: str, group: str = "", exactly_once: bool = False) -> dict[str, Any]:
    """The properties of a worker on one broker, whose connectors may use the files in WORK. Without a group it is standalone."""
    common = {"bootstrap.servers": bootstrap, "listeners": "http://127.0.0.1:0", "key.converter": STRING, "value.converter": STRING,
              "klamm.allowed.directories": WORK}
    if not group:
        return common
    topics = {f"{store}.storage.{key}": value for store in ("config", "offset", "status")
              for key, value in (("topic", f"{group}-{store}"), ("replication.factor", 1))}
    return {**common, **topics, "group.id": group, "exactly.once.source.support": "enabled" if exactly_once else "disabled"}


def put(url: str, connector: str, config: Mapping[str, Any]) -> None:
    """Creates or changes a connector, and waits out a rebalance."""
    def is_accepted() -> bool:
        response = request("PUT", f"{url}/connectors/{connector}/config", {key: str(value) for key, value in config.items()})
        if response.status == 400:
            raise AssertionError(f"{connector} was refused: {response.body!r}")
        return response.status in (200, 201)

    until(is_accepted, f"{connector} is accepted")


def tasks(url: str, connector: str) -> list[dict[str, Any]]:
    """The statuses of a connector's tasks."""
    response = request("GET", f"{url}/connectors/{connector}/status")
    return response.json()["tasks"] if response.status == 200 else []


def owners(url: str, connector: str) -> list[str]:
    """The URLs of the workers on which tasks of a connector are running. Fails if a task has failed."""
    found = tasks(url, connector)
    for task in found:
        if task["state"] == "FAILED":
            raise AssertionError(f"{connector} has failed: {task['trace'][:1000]}")
    return [f"http://{task['worker_id']}" for task in found if task["state"] == "RUNNING"]
