"""The measurements of a case on one cluster."""

import contextlib
import itertools
import socket
import struct
import sys
import threading
import time

from comparison.brokers import forget, release, topic_settings, usage
from comparison.clients import CLIENTS, Klamm
from comparison.fetching import Reader
from comparison.threads import ClientLoad
from harness.broker import BrokerError

#: The longest paced run, in seconds, and the most bytes that one consume measurement reads.
PACED_SECONDS, CONSUMED_BYTES_MAX = 2, 800_000_000
#: How long a new topic may take to be served.
LEADERS_SECONDS_MAX = 90
#: Makes the names of topics unique.
TOPIC_NUMBERS = itertools.count(1)
#: How often a client that does little says something: the interval of a group member's heartbeats.
MURMUR_SECONDS = 3.0
#: Pieces of 1 MiB at the end of a log that consumers read who keep up, and how often they are read to be measured.
NEWEST, TIMES = 8, 64


class Crowd:
    """Clients that are connected and do little: each asks for ApiVersions now and then."""

    def __init__(self, cluster, count):
        self.ended, self.problem, self.streams = threading.Event(), None, []
        self.thread = threading.Thread(target=self.murmur, daemon=True)
        try:
            for node, _ in zip(itertools.cycle(cluster.nodes), range(count)):
                with socket.create_connection(("127.0.0.1", node.port), 10) as connection:
                    self.streams.append(connection.makefile("rwb"))  # this keeps it open
                self.ask(self.streams[-1])
        except OSError as error:
            self.close()
            raise BrokerError(f"connection {len(self.streams)} of {count}: {error}") from error

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.ended.set()
        self.thread.join()
        self.close()

    def close(self):
        """Hangs up everywhere."""
        for stream in self.streams:
            with contextlib.suppress(OSError):  # of what could not be sent
                stream.close()

    @staticmethod
    def ask(stream):
        """Asks for ApiVersions v0, and reads the answer."""
        stream.write(struct.pack(">ihhih", 10, 18, 0, 1, -1))
        stream.flush()
        size = int.from_bytes(stream.read(4), "big")
        if size == 0 or len(stream.read(size)) < size:
            raise ConnectionError("the broker has hung up")

    def murmur(self):
        """One after the other says something, until the load is over."""
        pause = MURMUR_SECONDS / max(1, len(self.streams))
        for stream in itertools.cycle(self.streams):
            if self.ended.wait(pause):
                return
            try:
                self.ask(stream)
            except OSError as error:
                self.problem = f"a client that did little was let down: {error}"
                return

    def check(self):
        """Raises if somebody did not get an answer."""
        if self.problem:
            raise BrokerError(self.problem)


class Workload:
    """A case on one running cluster. Each measurement is a method that returns its figures; all rounds append to the same topic."""

    def __init__(self, programs, cluster, case):
        self.cluster, self.case = cluster, case
        self.klamm = Klamm(programs["klamm"], cluster, case)
        self.producer = CLIENTS[case.client](programs[case.client], cluster, case)
        # A single Kafka broker with default settings cannot host the group that ConsumerPerformance needs.
        self.consumer = self.klamm if case.defaults else self.producer
        self.topics, self.topic = [], None
        #: The records in the topic, the megabytes that the last produce measurement wrote to disk, and the offsets of `fetch`.
        self.stored, self.written, self.places = 0, 0.0, None

    def create_topic(self):
        """Creates a topic for the case; returns its name."""
        topic = f"load{next(TOPIC_NUMBERS)}"
        words = ["topic", "create", topic, "--if-not-exists", "--partitions", str(self.case.partitions), "--replication-factor", str(self.case.brokers)]
        words += [word for setting in topic_settings(self.cluster.kind, self.case) for word in ("--config", setting)]
        deadline = time.monotonic() + 10
        while True:
            try:
                finish(self.klamm.run(*words))
                break
            except BrokerError:  # a new cluster may not have registered all brokers yet
                if time.monotonic() > deadline:
                    raise
                time.sleep(0.5)
        self.topics.append(topic)
        self.await_leaders(topic)
        return topic

    def await_leaders(self, topic):
        """Waits until every partition is served. An idempotent producer whose first batch comes too early can be stuck for minutes."""
        deadline = time.monotonic() + LEADERS_SECONDS_MAX
        while any(partition["high_watermark"] is None for partition in finish(self.klamm.run("topic", "describe", topic))[0]["partitions"]):
            if time.monotonic() > deadline:
                raise BrokerError(f"the partitions of {topic} are not served after {LEADERS_SECONDS_MAX} s")
            time.sleep(0.2)

    def delete_topics(self):
        """Deletes the topics of the case."""
        finish(self.klamm.run("topic", "delete", *self.topics, read=str))
        if self.cluster.kind == "kafka":
            for topic in self.topics:
                release(self.cluster.nodes, topic)

    def warm_up(self, records, reads):
        """Creates the topic, produces records to it and optionally reads them, without measuring."""
        self.topic = self.create_topic()
        finish(self.producer.produce(self.topic, records))
        self.stored += records
        if reads:
            finish(self.consumer.consume(self.topic, records))

    def prepare(self):
        """Runs the code paths of this case once. With many partitions that takes more records, so that most partitions get some."""
        self.warm_up(self.case.records // (1 if self.case.partitions >= 1000 else 3), reads="consume" in self.case.measures)
        if "end_to_end" in self.case.measures:
            finish(self.producer.end_to_end(self.topic, 2 * self.case.records))

    def measure(self, name, rate):
        """Takes one measurement. `rate` is the records per second of those that are paced."""
        return getattr(self, name)(rate) if name in ("paced", "busy") else getattr(self, name)()

    def transfer(self, name, start, records):
        """Runs a client. Returns its speed and the brokers' CPU time as figures, the brokers' usage meanwhile, and the client's load."""
        before = usage(self.cluster.nodes)
        with start(self.topic, records) as command, ClientLoad(command.process.pid) as load:
            report = command.answer()
        used = {key: value - before[key] for key, value in usage(self.cluster.nodes).items()}
        figures = {name: report.bytes_per_second / 1e6, f"{name}_cpu": used["cpu"] / (report.bytes / 1e9), f"{name}_cpu_records": used["cpu"] / (records / 1e6)}
        return figures, used, load

    def produce(self):
        """Produces as fast as records are acknowledged."""
        figures, used, load = self.transfer("produce", self.producer.produce, self.case.records)
        self.stored += self.case.records
        self.written = used["write_bytes"] / 1e6
        return {**figures, "written": self.written, **load.figures(figures["produce"])}

    def consume(self):
        """Reads the records of all rounds from the page cache."""
        return self.transfer("consume", self.consumer.consume, min(self.stored, CONSUMED_BYTES_MAX // self.case.size))[0]

    def paced(self, rate):
        """The latencies of acknowledgements at a fixed rate."""
        return finish(self.producer.pace(self.topic, min(rate * PACED_SECONDS, self.case.records), rate)).latencies

    def busy(self, rate):
        """The same at a high rate."""
        return {"busy_rate": rate, **{f"busy_{name}": latency for name, latency in self.paced(rate).items()}}

    def end_to_end(self):
        """The latencies from the producer to a waiting consumer."""
        return {f"end_to_end_{name}": latency for name, latency in finish(self.producer.end_to_end(self.topic, self.case.records)).items()}

    def footprint(self):
        """Resident memory, and the time that the cluster's only start took."""
        return {"resident": usage(self.cluster.nodes)["resident"] / 1e6, "start": self.cluster.start_seconds}

    def fetch(self):
        """Reads with a client that discards the records: the newest ones repeatedly, and the whole log from the page cache."""
        figures = {}
        with Reader(self.cluster.nodes[0].port, self.topic) as reader:
            places = self.places = self.places or reader.places()
            for name, wanted in (("newest", (places[-NEWEST - 1:-1] or places) * TIMES), ("cached", places)):
                before = usage(self.cluster.nodes)["cpu"]
                megabytes, figures[f"fetch_{name}"] = reader.read(wanted)
                figures[f"fetch_{name}_cpu"] = (usage(self.cluster.nodes)["cpu"] - before) / (megabytes / 1e3)
        return figures

    def cold(self):
        """Reads the oldest records from the disk. There is no speed among the figures if too little came from there."""
        forget(self.cluster.nodes)
        figures, used, _ = self.transfer("cold", self.consumer.consume, self.case.records)
        read = used["read_bytes"] / 1e6
        # Compressed records take less space than their size.
        expected = min(self.written / self.case.brokers, self.case.megabytes)
        if read < 0.8 * expected:
            print(f"only {read:.0f} MB of {expected:.0f} came from the disk: too few records, or {self.cluster.directory} is not on one", file=sys.stderr)
            figures = {}
        return {**figures, "cold_read": read}

    def follow(self):
        """Several consumers read a new topic while it is produced. They are in no group."""
        topic, records = self.create_topic(), self.case.records
        before = usage(self.cluster.nodes)["cpu"]
        with contextlib.ExitStack() as stack:
            readers = [stack.enter_context(self.klamm.consume(topic, records)) for _ in range(self.case.followers)]
            with self.klamm.produce(topic, records) as command, ClientLoad(command.process.pid) as load:
                written = command.answer()
            read = [reader.answer() for reader in readers]
        return {
            "follow_produce": written.bytes_per_second / 1e6,
            "follow": sum(report.bytes for report in read) / max(report.bytes / report.bytes_per_second for report in read) / 1e6,
            "follow_cpu": (usage(self.cluster.nodes)["cpu"] - before) / (written.bytes / 1e9),
            **load.figures(written.bytes_per_second / 1e6),
        }


def finish(command):
    """Waits for a command; returns its answer."""
    with command:
        return command.answer()
