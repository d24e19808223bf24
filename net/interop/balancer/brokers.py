"""A cluster that grows and shrinks, a load on it, and what the suites of the balancer observe from outside."""

import glob
import json
import os
import re
import subprocess
import threading
from typing import Any, Mapping, Optional

from support import PROGRAM, SECONDS_MAX, WORK, klamm

from check import equal, until
from harness.broker import java
from harness.cluster import CLUSTER_ID, Node

#: For each topic and partition, its leader and its replicas.
Placement = dict[tuple[str, int], tuple[int, list[int]]]


class Member(Node):
    """A broker. The first one is also the only controller."""

    def configure(self, voters: str) -> None:
        if self.identity > 1:
            self.settings = {**self.settings, "process.roles": "broker", "listeners": f"PLAINTEXT://{self.bootstrap}"}
        super().configure(voters)

    def sizes(self) -> dict[tuple[str, int], int]:
        """The bytes of each partition on its disks."""
        found: dict[tuple[str, int], int] = {}
        for path in glob.glob(f"{self.data}*/*/*.log"):
            match = re.fullmatch(r"(.*)-(\d+)", os.path.basename(os.path.dirname(path)))
            if match:
                found[match[1], int(match[2])] = found.get((match[1], int(match[2])), 0) + os.path.getsize(path)
        return found


class KafkaMember(Member):
    """The same of Apache Kafka. Its `binary` is the directory of the jars."""

    def command(self) -> tuple[list[str], dict[str, str]]:
        formatting = java(self.binary, "kafka.tools.StorageTool", "format", "-t", CLUSTER_ID, "-c", self.properties)
        subprocess.run(formatting, capture_output=True, check=True, timeout=SECONDS_MAX)
        return java(self.binary, "kafka.Kafka", self.properties), {}


class Brokers:
    """Brokers 1 to n, each with two log directories."""

    def __init__(self, count: int, settings: Optional[Mapping[str, Any]] = None, jars: Optional[str] = None) -> None:
        self.create = lambda identity: (KafkaMember if jars else Member)(WORK, jars or PROGRAM, identity, dict(settings or {}))
        self.nodes: list[Member] = []
        try:
            self.add(count)
        except BaseException:
            self.__exit__()
            raise

    def add(self, count: int) -> None:
        """Starts more brokers, and waits until the cluster lists them."""
        new = [self.create(len(self.nodes) + 1 + index) for index in range(count)]
        self.nodes += new
        for node in new:
            node.configure(f"1@127.0.0.1:{self.nodes[0].controller}")
            node.launch()
        for node in self.nodes:
            listed = lambda node=node: klamm("kafka-broker-api-versions", "--bootstrap-server", node.bootstrap, code=None).stdout
            until(lambda listed=listed: listed().count("(id: ") == len(self.nodes), "the brokers", SECONDS_MAX, 0.3)

    @property
    def bootstrap(self) -> str:
        """The address of the broker that always runs."""
        return str(self.nodes[0].bootstrap)

    def klamm(self, command: str, text: Optional[str] = None, code: Optional[int] = 0) -> "subprocess.CompletedProcess[str]":
        """Runs a command against this cluster."""
        return klamm(*command.split(), "--bootstrap-server", self.bootstrap, text=text, code=code)

    def balance(self, options: str = "") -> Any:
        """The JSON of `klamm cluster balance`."""
        return json.loads(self.klamm(f"-o json cluster balance {options}").stdout)

    def fill(self, topic: str, partitions: int, factor: int, kibibytes: int) -> None:
        """Creates a topic with about so much data in each partition."""
        self.klamm(f"topic create {topic} -p {partitions} -r {factor}")
        self.klamm(f"produce {topic} -K :", "".join(f"{key}:{'x' * 1000}\n" for key in range(partitions * kibibytes)))

    def placement(self) -> Placement:
        """Where the partitions are."""
        lines = re.findall(r"Topic: (\S+)\tPartition: (\d+)\tLeader: (\S+)\tReplicas: (\S+)", self.klamm("kafka-topics --describe").stdout)
        return {(topic, int(index)): (int(leader) if leader.isdigit() else -1, [int(it) for it in replicas.split(",")])
                for topic, index, leader, replicas in lines}

    def sizes(self) -> dict[tuple[str, int], int]:
        """The bytes of each partition's largest replica."""
        sizes = [node.sizes() for node in self.nodes]
        return {name: max(it.get(name, 0) for it in sizes) for name in self.placement()}

    def settings(self, word: str) -> list[str]:
        """The dynamic settings of brokers and topics whose keys contain a word."""
        text = "".join(self.klamm(f"kafka-configs --describe --entity-type {kind}").stdout for kind in ("brokers", "topics"))
        return sorted(re.findall(rf"^\s+(\S*{word}\S*=\S*)", text, re.M))

    def await_throttles(self, expected: list[str]) -> None:
        """Fails unless exactly these throttles remain."""
        until(lambda: self.settings("(?:throttled|alter.log.dirs)") == expected, f"only the throttles {expected}")

    def __enter__(self) -> "Brokers":
        return self

    def __exit__(self, *_: object) -> None:
        for node in self.nodes:
            node.kill()


def counts(placement: Placement, brokers: range) -> tuple[list[int], list[int]]:
    """The replicas and the leaders of each broker."""
    return ([sum(broker in replicas for _, replicas in placement.values()) for broker in brokers],
            [sum(broker == leader for leader, _ in placement.values()) for broker in brokers])


class Load:
    """Produces numbered records with acks=all, until `verify`."""

    #: At 100 records a second, it ends after ten minutes at the latest.
    RECORDS_MAX = 60_000

    def __init__(self, cluster: Brokers, topic: str) -> None:
        self.cluster, self.topic, self.sent, self.stop = cluster, topic, 0, threading.Event()
        self.process = subprocess.Popen([PROGRAM, "produce", topic, "-K", ":", "--linger-ms", "50", "-b", cluster.bootstrap],
                                        stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
        self.thread = threading.Thread(target=self.write)
        self.thread.start()

    def write(self) -> None:
        """Runs on its own thread."""
        assert self.process.stdin is not None
        while self.sent < self.RECORDS_MAX and not self.stop.wait(0.1):
            self.process.stdin.writelines(f"{number}:load-{number}\n" for number in range(self.sent, self.sent + 10))
            self.process.stdin.flush()
            self.sent += 10

    def verify(self) -> int:
        """Fails unless every record was acknowledged and is in the topic once. Returns their number."""
        self.stop.set()
        self.thread.join()
        errors = self.process.communicate(timeout=SECONDS_MAX)[1]
        equal(self.process.returncode, 0, f"the producer's exit code ({errors[-300:]})")
        found = re.findall(r"load-(\d+)", self.cluster.klamm(f"consume {self.topic} -s -e").stdout)
        equal(sorted(map(int, found)), list(range(self.sent)), "the records")
        return self.sent

    def __enter__(self) -> "Load":
        return self

    def __exit__(self, *_: object) -> None:
        self.stop.set()
        self.process.kill()
        self.thread.join()
        self.process.wait()
