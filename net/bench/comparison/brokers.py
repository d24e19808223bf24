"""The clusters of `klamm serve` or Apache Kafka processes, and the resources that they use."""

import contextlib
import dataclasses
import glob
import os
import subprocess
import time

from harness.broker import READY_SECONDS_MAX, Kafka, free_port, wait_ready
from harness.cluster import Cluster, Node


#: What the test harness sets beyond Kafka listeners, directories and roles.
HARNESS_SETTINGS = ("default.replication.factor", "min.insync.replicas", "offsets.topic.num.partitions", "klamm.http.listener")
#: A single Kafka broker cannot create its offsets topic with the default replication factor.
GROUP_SETTINGS = {"offsets.topic.replication.factor": 1, "group.initial.rebalance.delay.ms": 0}


@dataclasses.dataclass(frozen=True)
class Configuration:
    """A kind of cluster. Everything else that distinguishes cases is a setting of their topics."""

    brokers: int
    #: With a TLS listener and `GROUP_SETTINGS`; otherwise all settings have their defaults.
    extended: bool

    def __str__(self):
        return f"{self.brokers} broker{'s' * (self.brokers > 1)} with {'TLS and groups' if self.extended else 'default settings'}"


def java(jars, *arguments, classes=None):
    """Returns the argv of a Java program of the Kafka distribution, with the collector that its start scripts choose."""
    path = os.pathsep.join(filter(None, (classes, os.path.join(jars, "*"))))
    return ["java", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35", "-XX:+ExplicitGCInvokesConcurrent",
            "-Djava.awt.headless=true", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", path, *arguments]


class KafkaNode(Node):
    """Kafka as its own start script runs it (bin/kafka-server-start.sh, kafka-run-class.sh)."""

    kind = "kafka"
    formatted = False
    format = Kafka.format

    def java(self, *arguments):
        """Returns the argv of a Java program with a broker's memory; `binary` is the directory of Kafka's jars."""
        return java(self.binary, "-Xmx1G", "-Xms1G", *arguments)

    def configure(self, voters):
        super().configure(voters)
        if not self.formatted:
            self.format()

    def command(self):
        return self.java("kafka.Kafka", self.properties), {}

    def await_ready(self):
        self.ready_seconds = wait_ready(self.process, "127.0.0.1", self.port, READY_SECONDS_MAX["kafka"], self.log)


class DefaultNode(Node):
    """A node with one log directory and without `HARNESS_SETTINGS`."""

    def configure(self, voters):
        self.settings = {**self.settings, "log.dirs": self.data}
        super().configure(voters)
        lines = [line for line in contents(self.properties).splitlines(keepends=True) if line.partition("=")[0] not in HARNESS_SETTINGS]
        with open(self.properties, "w", encoding="utf-8") as f:
            f.writelines(lines)

    def command(self):
        return [self.binary, "serve", "--config", self.properties], {}


class DefaultKafkaNode(KafkaNode, DefaultNode):
    """The same for Kafka."""


def secure(made, klamm):
    """Adds a TLS listener to the only node; returns the options with which klamm commands connect to it."""
    node, files, address = made.nodes[0], os.path.join(made.directory, "certificates"), f"localhost:{free_port()}"
    subprocess.run([klamm, "storage", "certificates", "--directory", files, "--client", "load"], check=True, capture_output=True)
    plain = f"PLAINTEXT://{node.bootstrap}"
    node.settings = {
        **node.settings, "listeners": f"{plain},SSL://{address},CONTROLLER://127.0.0.1:{node.controller}",
        "advertised.listeners": f"{plain},SSL://{address}", "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT",
        "ssl.keystore.type": "PEM", "ssl.keystore.location": f"{files}/server.pem",
    }
    return ["--bootstrap-server", address, "--command-config", f"{files}/load.properties"]


def cluster(side, work, program, configuration, klamm):
    """A cluster that is configured but not started. `tls_options` has the options with which klamm commands reach its TLS listener."""
    settings = GROUP_SETTINGS if configuration.extended else {}
    made = Cluster(work, program, configuration.brokers, settings, DefaultKafkaNode if side == "kafka" else DefaultNode)
    made.kind = made.nodes[0].kind
    made.tls_options = secure(made, klamm) if configuration.extended else None
    made.configure()
    return made


def topic_settings(kind, case):
    """The settings of a case's topics, as NAME=VALUE."""
    if case.defaults:
        return []
    settings = [f"min.insync.replicas={min(2, case.brokers)}"]
    if kind == "klamm":
        return [*settings, f"klamm.flush.policy={case.flush}"]
    return [*settings, "flush.messages=1"] if case.kafka_flushes else settings


def release(nodes, topic):
    """Frees the space of a deleted topic now. Kafka would do that a minute later, in the middle of another measurement."""
    deadline = time.monotonic() + 10
    for node in nodes:
        partitions = os.path.join(glob.escape(node.data), f"{topic}-*")
        while not all(path.endswith("-delete") for path in glob.glob(partitions)) and time.monotonic() < deadline:
            time.sleep(0.05)
        for path in glob.glob(os.path.join(f"{partitions}-delete", "*.log")):
            with contextlib.suppress(FileNotFoundError):
                os.truncate(path, 0)


def cpu_seconds(pid):
    """The CPU time of a process, from the clock of clock_getcpuclockid(3): /proc/PID/stat only counts in steps of 10 ms."""
    return time.clock_gettime((~pid << 3) | 2)


def usage(nodes):
    """What the processes have used so far, all together: seconds of CPU, and bytes resident, read from disks, written to disks."""
    total = {"cpu": 0.0, "resident": 0, "read_bytes": 0, "write_bytes": 0}
    for node in nodes:
        statm, io = (contents(f"/proc/{node.pid}/{file}") for file in ("statm", "io"))
        total["cpu"] += cpu_seconds(node.pid)
        total["resident"] += int(statm.split()[1]) * os.sysconf("SC_PAGE_SIZE")
        for name, value in (line.split(": ") for line in io.splitlines()):
            if name in total:
                total[name] += int(value)
    return total


def contents(path):
    """The text of a small file."""
    with open(path, encoding="utf-8") as f:
        return f.read()


def forget(nodes):
    """Takes the brokers' files out of the page cache, and nothing else: /proc/sys/vm/drop_caches would take everybody's.

    Only pages that are on the disk can be given up, so each file is synced first. Whoever runs this machine as a virtual one
    may still have them in memory.
    """
    for node in nodes:
        for directory, _, files in os.walk(node.data):
            for name in files:
                try:
                    file = os.open(os.path.join(directory, name), os.O_RDONLY)
                except FileNotFoundError:
                    continue  # brokers remove files, too
                try:
                    os.fsync(file)
                    os.posix_fadvise(file, 0, 0, os.POSIX_FADV_DONTNEED)
                finally:
                    os.close(file)
