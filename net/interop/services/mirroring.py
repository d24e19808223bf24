"""What the suite, the evidence and the benchmark of MirrorMaker share. Every cluster is used through the commands of klamm."""

import json
import subprocess
from typing import Any, Callable, Iterable, Mapping, Optional

from support import PROGRAM, SECONDS_MAX, klamm, write

import check

EXACTLY_ONCE = {"B.exactly.once.source.support": "enabled"}
INTERNAL_TOPICS = ("offset-syncs.topic", "checkpoints.topic", "heartbeats.topic", "config.storage", "offset.storage", "status.storage")
PERIODIC = ("refresh.topics", "refresh.groups", "emit.checkpoints", "sync.group.offsets", "sync.topic.configs", "sync.topic.acls")
#: Short intervals, and sessions that end soon after a kill.
QUICK = {**{f"{work}.interval.seconds": 1 for work in PERIODIC}, "sync.group.offsets.enabled": "true",
         "B.offset.flush.interval.ms": 200, "B.session.timeout.ms": 6000, "B.heartbeat.interval.ms": 500,
         "B.scheduled.rebalance.max.delay.ms": 0}


def until(predicate: Callable[[], Any], what: str, pause: float = 0.3) -> Any:
    """Waits until `predicate()` returns something true, and returns that."""
    return check.until(predicate, what, SECONDS_MAX, pause)


def properties(name: str, source: str, target: str, more: Mapping[str, Any]) -> str:
    """Writes an mm2.properties for the flow A->B between two single brokers, and returns its path."""
    return write(name, {
        "clusters": "A, B", "A.bootstrap.servers": source, "B.bootstrap.servers": target, "A->B.enabled": "true",
        "A.consumer.isolation.level": "read_committed", "B->A.emit.heartbeats.enabled": "false", "replication.factor": 1,
        **{f"{topic}.replication.factor": 1 for topic in INTERNAL_TOPICS},
        "offset.storage.partitions": 1, "status.storage.partitions": 1, **more})


class Cluster:
    """A cluster at an address. `options` are further options of every command."""

    def __init__(self, bootstrap: str, *options: str) -> None:
        self.bootstrap, self.options = bootstrap, ["-b", bootstrap, *options]

    def run(self, *arguments: str, text: Optional[str] = None) -> str:
        """Runs a command that must succeed, and returns its output."""
        return klamm(*arguments, *self.options, text=text).stdout

    def show(self, *arguments: str) -> Any:
        """The JSON output of a command, or None if it fails."""
        done = klamm(*arguments, *self.options, "-o", "json", code=None)
        return json.loads(done.stdout) if done.returncode == 0 else None

    def topics(self) -> list[str]:
        """The names of all topics."""
        return [topic["topic"] for topic in self.show("topic", "list")]

    def topic(self, name: str) -> dict[str, Any]:
        """The description of a topic, which is empty if there is none."""
        return (self.show("topic", "describe", name) or [{"configs": {}, "partitions": []}])[0]

    def end(self, topic: str) -> int:
        """The sum of a topic's high watermarks."""
        return sum(partition["high_watermark"] or 0 for partition in self.topic(topic)["partitions"])

    def produce(self, topic: str, numbers: Iterable[int], *more: str) -> None:
        """Writes each number as key and value."""
        self.run("produce", topic, "-K", "|", *more, text="".join(f"{number}|{number}\n" for number in numbers))

    def leave_open(self, topic: str, transactional_id: str) -> None:
        """Writes a record in a transaction, which the next producer with this id aborts."""
        before = self.end(topic)
        argv = [PROGRAM, "produce", topic, "--transactional-id", transactional_id, *self.options]
        with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as producer:
            try:
                assert producer.stdin is not None
                producer.stdin.write(b"aborted\n")
                producer.stdin.flush()
                until(lambda: self.end(topic) > before, "the open transaction is written")
            finally:
                producer.kill()

    def consume(self, topic: str, *more: str) -> list[dict[str, Any]]:
        """Committed records. Without further options, all of them."""
        output = self.run("consume", topic, "--read-committed", "-o", "json", *(more or ("--from-beginning", "--exit-at-end")))
        return [json.loads(line) for line in output.splitlines()]

    def wait_for(self, topic: str, count: int) -> list[dict[str, Any]]:
        """The first committed records of a topic that may not exist yet."""
        until(lambda: topic in self.topics(), f"the topic {topic} exists")
        return self.consume(topic, "--from-beginning", "--count", str(count))

    def offsets(self, group: str) -> dict[int, int]:
        """The committed offsets of a group that consumes one topic."""
        partitions = (self.show("group", "describe", group) or {"partitions": []})["partitions"]
        return {it["partition"]: it["committed"] for it in partitions if it["committed"] is not None}


def by_partition(records: Iterable[dict[str, Any]], *fields: str) -> dict[int, list[Any]]:
    """These fields of the records of each partition, in order."""
    partitions: dict[int, list[Any]] = {}
    for record in records:
        partitions.setdefault(record["partition"], []).append([record[field] for field in fields])
    return partitions


def await_translation(target: Cluster, group: str, mirrored: list[dict[str, Any]], consumed: list[dict[str, Any]]) -> None:
    """Waits until a group has an offset in each partition of the target, and would read none of its records again."""
    values = {record["value"] for record in consumed}

    def is_translated() -> bool:
        offsets = target.offsets(group)
        return all(it["partition"] in offsets and (it["value"] not in values or it["offset"] < offsets[it["partition"]])
                   for it in mirrored)

    until(is_translated, f"the offsets of {group} are translated")
