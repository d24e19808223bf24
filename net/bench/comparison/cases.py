"""The cases: the workloads that every broker gets, and what is measured with each."""

import dataclasses

#: What any case can measure, in the order of measuring; `comparison.work.Workload` has a method for each.
GENERAL_MEASURES = ("produce", "consume", "fetch", "paced", "busy", "footprint", "cold")
READING = ("produce", "consume")


@dataclasses.dataclass(frozen=True)
class Case:
    """A workload."""

    name: str
    size: int = 1024
    acks: str = "all"
    partitions: int = 1
    producers: int = 1
    batch: int = 16384
    codec: str = "none"
    #: Klamm's flush policy.
    flush: str = "written"
    #: Kafka flushes each batch before it responds, as `synced` does; otherwise it never flushes.
    kafka_flushes: bool = False
    #: The size of one produce measurement.
    megabytes: int = 110
    #: Processes, each a broker and a controller. This is also the replication factor.
    brokers: int = 1
    #: Additional connections that are almost idle.
    connections: int = 0
    #: Consumers that read while records are produced.
    followers: int = 0
    #: Clients use TLS. Only with one broker, and with `klamm perf`.
    tls: bool = False
    #: The client: a key of `comparison.clients.CLIENTS`.
    client: str = "klamm"
    #: Neither the topic nor the producer gets any setting; the fields above then describe the defaults.
    defaults: bool = False
    #: Some of `GENERAL_MEASURES`, "follow" and "end_to_end". Those that read or pace need "produce" before them.
    measures: tuple[str, ...] = ("produce",)

    @property
    def records(self) -> int:
        """The number of records in one produce measurement."""
        return self.megabytes * 1_000_000 // self.size

    @property
    def uses_group(self) -> bool:
        """Whether records are read by Kafka's ConsumerPerformance, which joins a consumer group."""
        return self.client == "java" and not self.defaults

    def full(self) -> "Case":
        """The same case with every measurement that is possible in it."""
        one_plain_partition = self.brokers == self.partitions == 1 and not self.tls
        general = [measure for measure in GENERAL_MEASURES if measure != "fetch" or one_plain_partition]
        return dataclasses.replace(self, measures=(*general, *(measure for measure in self.measures if measure not in general)))


def default(name: str, **fields) -> Case:
    """A case with default settings everywhere, and Kafka's Java client."""
    return Case(name, defaults=True, flush="synced", client="java", **{"megabytes": 100, **fields})


CASES = [
    default("defaults, 1 partition", measures=("produce", "footprint")),
    default("defaults, 6 partitions", partitions=6),
    default("defaults, 100 partitions", partitions=100),
    default("defaults, three brokers", brokers=3, partitions=3, megabytes=60, measures=("produce", "footprint")),
    default("defaults, 1,000 replicated partitions", brokers=3, partitions=1000, megabytes=60),
    default("defaults, end-to-end latency", megabytes=2, measures=("end_to_end",)),
    Case("1 KiB, acks=all", megabytes=180, measures=("produce", "consume", "fetch", "paced", "busy", "cold")),
    Case("1 KiB, acks=1", acks="1"),
    Case("100 B, acks=all", size=100, megabytes=40, measures=READING),
    Case("1 KiB, lz4", codec="lz4", measures=READING),
    Case("1 KiB, TLS", tls=True, megabytes=100, measures=READING),
    Case("1 KiB, 16 partitions", partitions=16, megabytes=180, measures=READING),
    Case("1 KiB, 1,000 partitions", partitions=1000, megabytes=120, measures=READING),
    Case("1 KiB, 1 MiB batches", batch=1 << 20, megabytes=400),
    Case("synced, one producer", flush="synced", megabytes=100),
    Case("synced, Kafka flushes too", flush="synced", kafka_flushes=True, producers=8, batch=65536),
    Case("synced, Kafka does not", flush="synced", producers=8, batch=65536, megabytes=250, measures=("produce", "busy")),
    Case("three brokers", brokers=3, partitions=3, megabytes=60),
    Case("500 connections", connections=500),
    Case("three consumers follow", followers=3, megabytes=100, measures=("follow",)),
    Case("Kafka's Java clients", client="java", megabytes=100, measures=READING),
    Case("librdkafka", client="librdkafka", measures=READING),
]
