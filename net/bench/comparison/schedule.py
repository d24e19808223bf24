"""The order of a run: each cluster configuration is started and warmed up once, and its cases alternate between the sides.

A side that is not measured stays idle. It is not suspended, because its broker sessions would expire, even on a single node.
"""

import contextlib
import dataclasses
import os
import sys
import time
from collections.abc import Iterator
from typing import Any

from comparison import brokers
from comparison.cases import Case
from comparison.clients import Klamm
from comparison.work import Crowd, Workload, finish
from harness.broker import BrokerError

#: For each side, the figures of each round.
Rounds = dict[str, list[dict[str, float]]]

#: Megabytes that a new Kafka takes before anything is measured, by the number of brokers. Klamm compiles nothing, and gets a tenth.
WARM_UP_MEGABYTES = {1: 400, 3: 200}
#: Processes count as idle when together they use less than this share of a core during the interval.
IDLE_CORES, IDLE_INTERVAL_SECONDS = 0.2, 0.1


@dataclasses.dataclass(frozen=True)
class Plan:
    """What all cases of a run share."""

    directory: str
    #: The broker of each side ("kafka", "klamm", "baseline"), in the order of measuring.
    sides: dict[str, str]
    #: What each class of `comparison.clients.CLIENTS` needs to run.
    clients: dict[str, Any]
    rounds: int
    #: Records per second of the measurement "paced".
    rate: int
    #: Limits the warm-up of a trial run.
    megabytes_max: int | None


def progress(text: str) -> None:
    """Prints what is being done."""
    print(text, file=sys.stderr, flush=True)


def groups(cases: list[Case]) -> dict[brokers.Configuration, list[Case]]:
    """The cases by the cluster that they need. Those with very many partitions come last, since deleting them disturbs for a minute."""
    found: dict[brokers.Configuration, list[Case]] = {}
    for case in cases:
        found.setdefault(brokers.Configuration(case.brokers, case.tls or case.uses_group), []).append(case)
    return {configuration: sorted(group, key=lambda case: case.partitions >= 1000) for configuration, group in found.items()}


class Stage:
    """One cluster of the same configuration for each side. A side that fails in a case gets a new cluster for the next one."""

    def __init__(self, plan: Plan, configuration: brokers.Configuration, cases: list[Case]) -> None:
        self.plan, self.configuration, self.cases = plan, configuration, cases
        self.clusters: dict[str, Any] = {}
        #: The sides that are tried; one that cannot start is removed.
        self.sides = list(plan.sides)
        self.failed = False

    def __enter__(self) -> "Stage":
        return self

    def __exit__(self, *_: object) -> None:
        for side in list(self.clusters):
            self.discard(side)

    def discard(self, side: str) -> None:
        """Kills a side's cluster and removes its files."""
        if cluster := self.clusters.pop(side, None):
            cluster.kill()
            cluster.discard()

    @contextlib.contextmanager
    def guarded(self, side: str, what: str) -> Iterator[None]:
        """Reports a failure with the end of the brokers' logs, and discards the side's cluster, so that the run can go on."""
        try:
            yield
        except Exception as error:  # whatever it is, the other cases are still worth measuring
            self.failed = True
            print(f"PROBLEM: {what}, {side}: {error if isinstance(error, BrokerError) else repr(error)}", flush=True)
            for node in self.clusters[side].nodes if side in self.clusters else ():
                with contextlib.suppress(OSError, ValueError):
                    progress(f"the log of node {node.identity} ends with: {brokers.contents(node.log)[-600:]}")
            self.discard(side)

    def prepare(self) -> None:
        """Starts and warms up the clusters that are not running. Kafka comes last: it would disturb the timing of the others' starts."""
        for side in reversed([side for side in self.sides if side not in self.clusters]):
            started = time.monotonic()
            with self.guarded(side, f"starting {self.configuration}"):
                self.start(side)
                self.warm_up(side)
                progress(f"{self.configuration}: {side} started and warmed up in {time.monotonic() - started:.0f} s")
            if side not in self.clusters:
                self.sides.remove(side)

    def start(self, side: str) -> None:
        """Starts a cluster, and notes the time until it acknowledges a record."""
        klamm = self.plan.clients["klamm"]
        cluster = self.clusters[side] = brokers.cluster(side, self.plan.directory, self.plan.sides[side], self.configuration, klamm)
        self.quiesce()
        started = time.monotonic()
        cluster.start()
        finish(Klamm(klamm, cluster, Case("first")).produce("first", 1))
        cluster.start_seconds = time.monotonic() - started

    def warm_up(self, side: str) -> None:
        """Produces and consumes until Kafka's code is compiled. The first side also warms up the JVM of the Java clients."""
        count = self.configuration.brokers
        loads = [(Case("warm-up", brokers=count, partitions=count, tls=self.configuration.extended), side == "kafka")]
        if any(case.client == "java" for case in self.cases):
            loads.append((Case("Java warm-up", brokers=count, partitions=count, client="java", defaults=True), side == self.sides[0]))
        for load, compiles in loads:
            megabytes = WARM_UP_MEGABYTES[count] // (1 if compiles else 10)
            load = dataclasses.replace(load, megabytes=min(megabytes, self.plan.megabytes_max or megabytes))
            workload = Workload(self.plan.clients, self.clusters[side], load)
            workload.warm_up(load.records, reads=True)
            workload.delete_topics()

    def quiesce(self, seconds_max: float = 1.0) -> None:
        """Writes all dirty pages and lets compilers and collectors finish, so that no measurement pays for the previous one."""
        os.sync()
        processes = [node.process for cluster in self.clusters.values() for node in cluster.nodes]
        if jvm := self.plan.clients.get("java"):
            processes.append(jvm.process)
        pids = [process.pid for process in processes if process and process.poll() is None]
        deadline = time.monotonic() + seconds_max
        while time.monotonic() < deadline:
            before = sum(map(brokers.cpu_seconds, pids))
            time.sleep(IDLE_INTERVAL_SECONDS)
            if sum(map(brokers.cpu_seconds, pids)) - before < IDLE_CORES * IDLE_INTERVAL_SECONDS:
                return

    def alive(self, workloads: dict[str, Workload]) -> list[tuple[str, Workload]]:
        """The sides that have not failed in this case."""
        return [(side, workload) for side, workload in workloads.items() if side in self.clusters]

    def run(self, case: Case) -> Rounds:
        """Measures a case on new topics. A side that fails keeps the figures that it has by then."""
        workloads = {side: Workload(self.plan.clients, self.clusters[side], case) for side in self.sides}
        figures: Rounds = {side: [{} for _ in range(self.plan.rounds)] for side in {"klamm": 0, "kafka": 0, **self.plan.sides}}
        for side, workload in workloads.items():
            with self.guarded(side, case.name):
                workload.prepare()
        self.quiesce(10 if case.partitions >= 1000 else 2)
        for measure in case.measures:
            progress(f"{case.name}: {measure}")
            # All sides get the same rate: half of what the first one, normally Kafka, has reached.
            speeds = [found["produce"] for side in self.sides for found in figures[side][-1:] if "produce" in found]
            rate = max(1, int(speeds[0] * 1e6 / case.size / 2)) if measure == "busy" and speeds else self.plan.rate
            for turn in range(self.plan.rounds):
                for side, workload in self.alive(workloads):
                    with self.guarded(side, f"{case.name}, {measure}"), Crowd(workload.cluster, case.connections) as crowd:
                        self.quiesce()
                        found = workload.measure(measure, rate)
                        crowd.check()
                        workload.cluster.check_alive()
                        figures[side][turn].update(found)
        if case is not self.cases[-1]:
            for side, workload in self.alive(workloads):
                with self.guarded(side, f"{case.name}, deleting its topics"):
                    workload.delete_topics()
        return {side: [found for found in rounds if found] for side, rounds in figures.items()}
