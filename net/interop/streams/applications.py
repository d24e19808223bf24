"""What the tests of Kafka Streams share: a broker, instances of `net/streams/examples/scenarios/`, and their input."""

import collections
import os
import random
import re
import select
import signal
import subprocess
import sys
import tempfile
from typing import Any, Callable, Mapping, Optional, Sequence

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "services"))

from support import ROOT, SECONDS_MAX, WORK, Platform, klamm, request, write

from check import AT_EXIT, equal, true, until
from harness import install
from harness.broker import Kafka

#: Rebalances without the usual waits.
QUICK_GROUPS = {
    "group.streams.min.heartbeat.interval.ms": 100, "group.streams.heartbeat.interval.ms": 250,
    "group.streams.min.session.timeout.ms": 15_000, "group.streams.session.timeout.ms": 15_000,
    "group.streams.initial.rebalance.delay.ms": 0, "group.streams.assignment.interval.ms": 0,
    "group.streams.num.standby.replicas": 1, "offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1,
}
WORD_TOPICS = ("lines", "counts", "left", "right", "joined")


def scenarios() -> str:
    """The program: KLAMM_STREAMS_SCENARIOS, or else a debug build."""
    if "KLAMM_STREAMS_SCENARIOS" not in os.environ:
        subprocess.run(["cargo", "build", "--quiet", "-p", "klamm-streams", "--example", "scenarios"], cwd=ROOT, check=True)
        target = os.path.join(ROOT, os.environ.get("CARGO_TARGET_DIR", "target"))
        os.environ["KLAMM_STREAMS_SCENARIOS"] = os.path.join(target, "debug", "examples", "scenarios")
    return os.path.abspath(os.environ["KLAMM_STREAMS_SCENARIOS"])


class Broker:
    """A new broker: Klamm with these services, or Apache Kafka."""

    def __init__(self, *services: str, kafka: bool = False) -> None:
        self.urls: Mapping[str, str] = {}
        if kafka:
            reference = Kafka(WORK, install.kafka(), QUICK_GROUPS)
            AT_EXIT.callback(reference.kill)
            self.bootstrap: str = reference.start().bootstrap
        else:
            platform = Platform(*services, arguments=["--config", write("server.properties", QUICK_GROUPS)])
            self.bootstrap, self.urls = platform.bootstrap, platform.urls

    def run(self, *arguments: str, text: Optional[str] = None) -> str:
        """Runs a command of klamm against it."""
        return klamm(*arguments, "-b", self.bootstrap, text=text).stdout

    def create(self, topics: Sequence[str], partitions: int) -> None:
        """Creates topics."""
        for topic in topics:
            self.run("topic", "create", topic, "--partitions", str(partitions))

    def produce(self, topic: str, lines: Sequence[str], *options: str) -> None:
        """Produces lines of the form KEY:VALUE."""
        self.run("produce", topic, "-K", ":", *options, text="".join(f"{line}\n" for line in lines))

    def consume(self, topic: str, *options: str) -> list[list[str]]:
        """The key and the value of each committed record."""
        text = self.run("consume", topic, "-se", "--read-committed", "-f", "key-value", "--separator", "\t", *options)
        return [line.split("\t", 1) for line in text.splitlines()]


class Instance:
    """A process of an application, with a state directory and an HTTP listener of its own."""

    def __init__(self, broker: Broker, scenario: str, settings: Optional[Mapping[str, Any]] = None) -> None:
        self.directory = tempfile.mkdtemp(prefix="state-", dir=WORK)
        self.variables = {"SCENARIO": scenario}
        self.settings = {"application.id": "app", "bootstrap.servers": broker.bootstrap, "state.dir": self.directory,
                         "processing.guarantee": "exactly_once_v2", "klamm.http.listeners": "http://127.0.0.1:0", **(settings or {})}
        self.log_path, self.url = "", ""
        self.process: "subprocess.Popen[str]"

    def start(self, before: Optional[Callable[[], None]] = None, has_output: bool = True) -> "Instance":
        """Starts it, with a new log. `before` runs in the new process."""
        descriptor, self.log_path = tempfile.mkstemp(suffix=".log", dir=WORK)
        self.process = subprocess.Popen([scenarios(), *(f"{key}={value}" for key, value in self.settings.items())], text=True,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=descriptor, preexec_fn=before,
                                        env={**os.environ, **self.variables})
        os.close(descriptor)
        AT_EXIT.callback(self.process.kill)
        self.url = self.read_line() if has_output else ""
        return self

    def read_line(self) -> str:
        """The next line of its output."""
        assert self.process.stdout is not None
        true(select.select([self.process.stdout], [], [], SECONDS_MAX)[0], f"the instance prints a line: {self.log()[-1000:]}")
        return self.process.stdout.readline().strip()

    def count(self, word: str) -> str:
        """The result of a typed query."""
        print(word, file=self.process.stdin, flush=True)
        return self.read_line()

    def log(self) -> str:
        """Its standard error since its start."""
        with open(self.log_path, encoding="utf-8", errors="replace") as file:
            return file.read()

    def metric(self, name: str, label: str = "") -> float:
        """The sum of the samples of klamm_streams_NAME that contain the text `label`."""
        true(self.process.poll() is None, f"the instance has ended: {self.log()[-1500:]}")
        text = request("GET", f"{self.url}/metrics").body.decode()
        return sum(float(value) for labels, value in re.findall(rf"^klamm_streams_{name}{{(.*)}} (\S+)$", text, re.M) if label in labels)

    def tasks(self, role: str = "active") -> int:
        """The number of its tasks in a role."""
        return int(self.metric("tasks", f'role="{role}"'))

    def wait(self, predicate: Callable[[], Any], what: str, seconds: float = SECONDS_MAX, pause: float = 0.1) -> Any:
        """As `until`, with the log in the error."""
        try:
            return until(predicate, what, seconds, pause)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.log()[-3000:]}") from None

    def kill(self) -> None:
        """kill -9."""
        self.process.kill()
        self.process.wait()

    def stop(self) -> None:
        """Ctrl-C, after which it must exit with code 0."""
        self.process.send_signal(signal.SIGINT)
        equal(self.process.wait(SECONDS_MAX), 0, f"the exit code after Ctrl-C ({self.log()[-1000:]})")

    def failure(self) -> str:
        """Waits until it has failed, and returns its last line."""
        equal(self.process.wait(SECONDS_MAX), 1, f"the exit code ({self.log()[-1000:]})")
        return self.log().splitlines()[-1]


class Words:
    """The input of the scenario `words`, and the output that it must have."""

    def __init__(self, broker: Broker, partitions: int) -> None:
        broker.create(WORD_TOPICS, partitions)
        self.broker, self.random = broker, random.Random(1)
        self.counts: collections.Counter[str] = collections.Counter()
        self.pairs = 0

    def feed(self, records: int) -> None:
        """Produces this many lines of four words, and this many pairs to join."""
        lines = [[f"w{self.random.randrange(500)}" for _ in range(4)] for _ in range(records)]
        self.counts.update(word for line in lines for word in line)
        keys = range(self.pairs, self.pairs + records)
        self.pairs += records
        self.broker.produce("left", [f"{key}:l{key}" for key in keys])
        self.broker.produce("lines", [f"{key}:{' '.join(line)}" for key, line in zip(keys, lines)])
        self.broker.produce("right", [f"{key}:r{key}" for key in keys])

    def feed_word(self, word: str) -> None:
        """Produces a line with one word."""
        self.counts[word] += 1
        self.broker.produce("lines", [f"0:{word}"])

    def is_complete(self) -> bool:
        """Whether the output is at least as much as expected."""
        last = {word: int(count) for word, count in self.broker.consume("counts")}
        if any(last.get(word, 0) < count for word, count in self.counts.items()):
            return False
        return len({key for key, _ in self.broker.consume("joined")}) >= self.pairs

    def check_exact(self) -> None:
        """Each count has only risen, up to the true one, and each pair was joined once."""
        last: dict[str, int] = {}
        for word, count in self.broker.consume("counts"):
            true(int(count) > last.get(word, 0), f"the count of {word} went from {last.get(word)} to {count}")
            last[word] = int(count)
        equal({word: (last.get(word), count) for word, count in self.counts.items() if last.get(word) != count}, {}, "wrong counts")
        equal(sorted(self.broker.consume("joined")), sorted([str(key), f"l{key}+r{key}"] for key in range(self.pairs)), "the joined pairs")
