"""The client programs that write and read records: `klamm perf`, Kafka's own performance tools, and librdkafka's.

All of them offer the same commands. Speeds and latencies are what a program has measured itself, so its start is not among them.
"""

import dataclasses
import json
import os
import re
import statistics
import subprocess

from harness.broker import BrokerError

#: The records of a paced run that are not counted, in seconds, for clients that are slow at first.
WARMING_SECONDS = 1
#: Of latencies, in milliseconds.
PERCENTILES = ("p50", "p99", "p99.9")


@dataclasses.dataclass(frozen=True)
class Report:
    """What a program says of the records it has moved."""

    bytes: int
    bytes_per_second: float
    #: "p50" and "p99", in milliseconds, where it wrote.
    latencies: dict = dataclasses.field(default_factory=dict)


def seconds_max(case):
    """The time after which a client of this case counts as hung."""
    return 90 + case.megabytes // 5


class Command:
    """A program that runs beside others. It has ended when its `with` block has."""

    def __init__(self, argv, read, timeout):
        self.argv, self.read, self.timeout = argv, read, timeout
        self.process = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with self.process:
            self.process.kill()

    def answer(self):
        """Waits for its end; returns what `read` makes of its output."""
        output, problem = "", f"no answer within {self.timeout} s"
        try:
            output, problem = self.process.communicate(timeout=self.timeout)
        except subprocess.TimeoutExpired:
            pass
        if self.process.returncode != 0:
            raise BrokerError(f"{' '.join(self.argv)}: {problem.strip() or output.strip()}")
        return self.read(output)


def find(pattern, output):
    """The numbers of the last line that matches."""
    found = re.findall(pattern, output)
    if not found:
        raise BrokerError(f"a client printed no result: {output.strip()[-300:]}")
    return [float(number) for number in found[-1]]


class Klamm:
    """`klamm perf`, and the other commands of klamm."""

    def __init__(self, program, cluster, case):
        self.program, self.timeout = program, seconds_max(case)
        self.address = cluster.tls_options if case.tls else ["--bootstrap-server", cluster.bootstrap]
        self.load = ["-s", str(case.size), "--acks", case.acks, "--batch-bytes", str(case.batch), "-z", case.codec, "-p", str(case.producers)]

    def run(self, *words, read=None):
        """Starts any command; its answer is the JSON it prints, if it prints any."""
        argv = [self.program, *words, *self.address, "--timeout", "60", "-o", "json"]
        return Command(argv, read or (lambda output: json.loads(output) if output.strip() else None), self.timeout)

    @staticmethod
    def report(output):
        """What `klamm perf` says."""
        found = json.loads(output)
        latencies = found.get("latency_us") or {}
        return Report(found["bytes"], found["bytes_per_second"], {name: latencies[name] / 1000 for name in PERCENTILES if name in latencies})

    def produce(self, topic, count):
        """Writes so many records as fast as they are acknowledged."""
        return self.run("perf", "produce", topic, *self.load, "-n", str(count), read=self.report)

    def consume(self, topic, count):
        """Reads so many records from the first one on."""
        return self.run("perf", "consume", topic, "-n", str(count), read=self.report)

    def pace(self, topic, count, rate):
        """Produces `count` records at `rate` records per second."""
        return self.run("perf", "latency", topic, *self.load, "-n", str(count), "--rate", str(rate), read=self.report)


class Java:
    """Kafka's ProducerPerformance and ConsumerPerformance, and EndToEnd.java. The program is a `comparison.jvm.Jvm`."""

    def __init__(self, program, cluster, case):
        self.jvm, self.cluster, self.size, self.timeout = program, cluster, case.size, seconds_max(case)
        self.load = [] if case.defaults else ["--command-property", f"acks={case.acks}", f"batch.size={case.batch}", f"compression.type={case.codec}"]

    def run(self, tool, topic, count, *words, read):
        """Starts one of Kafka's tools."""
        words = ["--bootstrap-server", self.cluster.bootstrap, "--topic", topic, "--num-records", str(count), *words]
        return self.jvm.call([f"org.apache.kafka.tools.{tool}", *words], read, self.timeout)

    def write(self, topic, count, warming, rate):
        """Produces `count` records, of which the tool leaves the first `warming` out of its last line."""
        def read(output):
            sent, speed, *latencies = find(
                r"(\d+)(?: steady state)? records sent, ([\d.]+) records/sec.*?([\d.]+) ms 50th.*?([\d.]+) ms 99th.*?([\d.]+) ms 99.9th", output)
            if sent < count - warming:
                raise BrokerError(f"ProducerPerformance sent only {sent:.0f} of {count - warming} records: {output[:600]}")
            return Report(count * self.size, speed * self.size, dict(zip(PERCENTILES, latencies)))

        return self.run("ProducerPerformance", topic, count, "--record-size", str(self.size), "--throughput", str(rate),
                        "--warmup-records", str(warming), *self.load, read=read)

    def produce(self, topic, count):
        """As `Klamm.produce`. Only a new JVM gets warm-up records: those still in the producer's buffer would lower the result."""
        return self.write(topic, count, count // 4 if self.jvm.fresh else 0, -1)

    def end_to_end(self, topic, count):
        """Sends records one at a time; the latencies last until a consumer has them."""
        def read(output):
            nanoseconds = find(r"p50 (\d+) ns, p99 (\d+) ns, p99.9 (\d+) ns", output)
            return {name: value / 1e6 for name, value in zip(PERCENTILES, nanoseconds)}

        return self.jvm.call(["EndToEnd", self.cluster.bootstrap, topic, str(count), str(self.size)], read, self.timeout)

    def consume(self, topic, count):
        """As `Klamm.consume`, in a group; what joining it takes is not in the speed."""
        def read(output):
            megabytes, speed = find(r"(?m)^\d{4}-[^,]*,[^,]*, ([\d.]+), [\d.]+, \d+, [\d.]+, \d+, \d+, ([\d.]+),", output)
            if megabytes < count * self.size / (1 << 20) * 0.999:
                raise BrokerError(f"ConsumerPerformance has read only {megabytes} MiB")
            return Report(count * self.size, speed * (1 << 20))

        # The first member of a new cluster's first group waits until the topic of offsets is there.
        return self.run("ConsumerPerformance", topic, count, "--timeout", "60000", read=read)

    def pace(self, topic, count, rate):
        """As `Klamm.pace`."""
        return self.write(topic, rate * WARMING_SECONDS + count, rate * WARMING_SECONDS, rate)


class Librdkafka:
    """The program rdkafka_performance."""

    def __init__(self, program, cluster, case):
        self.program, self.cluster, self.case = program, cluster, case

    def run(self, mode, topic, count, *words, read):
        """Starts it to write (-P) or to read (-C)."""
        return Command([self.program, mode, "-b", self.cluster.bootstrap, "-t", topic, "-c", str(count), *words], read, seconds_max(self.case))

    def write(self, topic, count, *words, latencies=dict):
        """Writes. Its own `linger.ms` is a second; 5 ms is what librdkafka and the other clients have."""
        def read(output):
            size, milliseconds = find(r"messages produced \((\d+) bytes\).* in (\d+)ms", output)
            return Report(int(size), size / max(1, milliseconds) * 1000, latencies())

        return self.run("-P", topic, count, "-s", str(self.case.size), "-a", self.case.acks, "-z", self.case.codec,
                        "-X", f"batch.size={self.case.batch}", "-X", "linger.ms=5", *words, read=read)

    def produce(self, topic, count):
        """As `Klamm.produce`."""
        return self.write(topic, count)

    def consume(self, topic, count):
        """As `Klamm.consume`."""
        def read(output):
            size, milliseconds = find(r"messages \((\d+) bytes\) consumed in (\d+)ms", output)
            return Report(int(size), size / max(1, milliseconds) * 1000)

        partitions = [word for partition in range(self.case.partitions) for word in ("-p", str(partition))]
        # It fetches ahead, and the broker's work for that counts: not more than a small part of what is asked for.
        return self.run("-C", topic, count, *partitions, "-X", "queued.max.messages.kbytes=16384", read=read)

    def pace(self, topic, count, rate):
        """As `Klamm.pace`. It writes every latency to a file; the first ones are those of connecting."""
        path = os.path.join(self.cluster.directory, "latencies")

        def latencies():
            with open(path, encoding="utf-8") as file:
                found = [int(line) / 1000 for line in file][rate * WARMING_SECONDS:]
            thousandths = statistics.quantiles(found, n=1000)
            return dict(zip(PERCENTILES, (thousandths[499], thousandths[989], thousandths[998])))

        return self.write(topic, rate * WARMING_SECONDS + count, "-r", str(rate), "-l", "-A", path, latencies=latencies)


#: By the name that a case has for them.
CLIENTS = {"klamm": Klamm, "java": Java, "librdkafka": Librdkafka}
