"""What the tests of change data capture share: reading change events, a worker with Debezium, and the comparison with it."""

import json
import os
from typing import Any, Callable, Iterator, Mapping, Sequence

from connectors import properties, tasks, until
from java_connect import JavaWorker
from support import Platform, Server, klamm, write

from harness import install

DEBEZIUM = "3.7.1.Final"
JSON = "org.apache.kafka.connect.json.JsonConverter"
#: A record: `key` and `value` are parsed JSON, and `headers` is a dictionary.
Event = dict[str, Any]


def converters(schemas: bool) -> dict[str, str]:
    """JSON for keys and values, in which a NULL stays null."""
    settings = {"": JSON, ".schemas.enable": str(schemas).lower(), ".replace.null.with.default": "false"}
    return {f"{part}.converter{key}": value for part in ("key", "value") for key, value in settings.items()}


def topics(bootstrap: str, prefix: str) -> list[str]:
    """The topics of a connector."""
    names = (line.split()[0] for line in klamm("topic", "list", "-b", bootstrap).stdout.splitlines() if line.strip())
    return sorted(name for name in names if name == prefix or name.startswith(f"{prefix}."))


def events(bootstrap: str, topic: str) -> list[Event]:
    """The committed records of a topic with one partition, which may not exist yet."""
    read = klamm("-o", "json", "consume", "-b", bootstrap, topic, "-s", "-e", "--read-committed", code=None)
    return [{**{part: record[part] and json.loads(record[part]) for part in ("key", "value")},
             "headers": {header["name"]: header["value"] for header in record["headers"]}}
            for record in map(json.loads, read.stdout.split("\n")[:-1])] if read.returncode == 0 else []


def failure(url: str, connector: str) -> str:
    """Waits until the connector's task has failed, and returns its trace."""
    # State and trace come from one response: after a restart, the status of the earlier failure can disappear at any moment.
    traces: list[str] = []

    def has_failed() -> bool:
        traces.extend(task["trace"] for task in tasks(url, connector) if task["state"] == "FAILED")
        return bool(traces)

    until(has_failed, f"{connector} fails")
    return traces[0]


def plugin_path(connector: str) -> str:
    """The value of plugin.path for Debezium's connector `postgres`, `mysql` or `mongodb`. The last includes MongoDB's own."""
    if connector == "mongodb":
        artifacts = ["io.debezium:debezium-connector-mongodb:3.6.1.Final", "org.mongodb.kafka:mongo-kafka-connect:2.0.1"]
        return ",".join(os.path.dirname(install.maven(artifact.split(":")[1], artifact)) for artifact in artifacts)
    return str(os.path.dirname(install.maven(f"debezium-{connector}", f"io.debezium:debezium-connector-{connector}:{DEBEZIUM}")))


class Side:
    """A broker of its own with an exactly-once worker: Klamm's, or Apache Kafka's with Debezium's `connector`."""

    def __init__(self, connector: str = "") -> None:
        self.name = "debezium" if connector else "klamm"
        self.bootstrap = Platform().bootstrap
        self.settings = {**properties(self.bootstrap, "capture", exactly_once=True), "offset.storage.partitions": 1,
                         "status.storage.partitions": 1, "offset.flush.interval.ms": 500, "scheduled.rebalance.max.delay.ms": 0}
        # MongoDB's own jar does not list its classes.
        discovery = {"plugin.discovery": "only_scan"} if connector == "mongodb" else {}
        self.worker: Any = JavaWorker({**self.settings, **discovery, "plugin.path": plugin_path(connector)}) if connector else self.klamm_worker()

    def klamm_worker(self) -> Server:
        """Starts a worker of Klamm in the group."""
        return Server("connect", "serve", "--config", write(f"{self.name}.properties", self.settings))

    def hand_to_klamm(self) -> None:
        """Replaces the worker by one of Klamm, which finds the connectors and their offsets in the internal topics."""
        self.worker.stop()
        self.worker = self.klamm_worker()


def differences(ours: Any, theirs: Any, path: str) -> Iterator[tuple[str, Any, Any]]:
    """The places where two JSON values differ. The fields of schemas are named, and their order is compared too."""
    if isinstance(ours, dict) and isinstance(theirs, dict):
        for key in {**theirs, **ours}:
            yield from differences(ours.get(key, "(absent)"), theirs.get(key, "(absent)"), f"{path}.{key}")
    elif path.endswith(".fields") and isinstance(ours, list) and isinstance(theirs, list):
        named = [{field["field"]: field for field in fields} for fields in (ours, theirs)]
        yield from differences(named[0], named[1], path.removesuffix(".fields"))
        if named[0].keys() == named[1].keys():
            yield from differences(list(named[0]), list(named[1]), path + " in order")
    elif ours != theirs or isinstance(ours, bool) != isinstance(theirs, bool):
        yield path, ours, theirs


def without_times(event: Event, positions: Sequence[str]) -> None:
    """Replaces what differs between any two runs by its type: times, the version, and the `positions` of a snapshot's `source`."""
    def blur(fields: dict[str, Any], names: Sequence[str]) -> None:
        fields.update({name: type(fields[name]).__name__ for name in names if name in fields})

    times = ["ts_ms", "ts_us", "ts_ns"]
    blur(event["headers"], ["__debezium.context.runId"])
    payload = (event["value"] or {}).get("payload") or {}
    if not isinstance(payload, dict):
        return
    blur(payload, times)
    blur(payload.get("source") or {}, ["version", *times, *(positions if payload.get("op") == "r" else [])])
    if payload.get("data_collections"):
        payload["data_collections"].sort(key=lambda it: it["data_collection"])


def compare(sides: Sequence[Side], prefix: str, normalize: Callable[[Event], None], accepted: Mapping[str, str]) -> int:
    """Compares the topics of one connector on Klamm's side and on Debezium's, and returns the number of differences that it has printed.

    `accepted` has the ends of the paths at which a difference is documented, with the reasons.
    """
    found: dict[str, str] = {}
    count = 0
    for topic in sorted({topic for side in sides for topic in topics(side.bootstrap, prefix)}):
        ours, theirs = (events(side.bootstrap, topic) for side in sides)
        count += len(ours)
        for event in ours + theirs:
            normalize(event)
        if len(ours) != len(theirs):
            found[topic] = f"{len(ours)} records instead of {len(theirs)}"
        for index, pair in enumerate(zip(ours, theirs)):
            for path, one, other in differences(*pair, topic):
                shown = [json.dumps(value, ensure_ascii=False)[:200] for value in (one, other)]
                found.setdefault(path, f"record {index} has {shown[0]} instead of {shown[1]}")
    unexpected = {path: text for path, text in found.items() if not path.endswith(tuple(accepted))}
    print(f"{prefix}: {count} records, {len(unexpected)} unexpected differences")
    for path, text in unexpected.items():
        print(f"  {path}: {text}")
    for end, reason in accepted.items():
        if any(path.endswith(end) for path in found):
            print(f"  known: {reason}")
    return len(unexpected) + (count == 0)
