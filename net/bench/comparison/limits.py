"""The best result that the machine allows in a case, derived from what `comparison.machine` has measured."""

import dataclasses

from comparison.cases import Case

#: The producers' `max.in.flight.requests.per.connection` and `max.request.size`.
IN_FLIGHT, REQUEST_BYTES_MAX = 5, 1 << 20


@dataclasses.dataclass(frozen=True)
class Limit:
    """A bound on a figure, and the resource that sets it."""

    value: float
    unit: str
    cause: str

    def share(self, result: float) -> float:
        """How close a result is to the limit: 1 at the limit, less if it is slower."""
        return self.value / result if self.unit == "ms" else result / self.value


def limit(machine: dict[str, float], case: Case, figure: str) -> Limit | None:
    """The limit of one of Klamm's figures; None if there is none, or if an older file lacks the measurement that it needs."""
    try:
        if figure in ("produce", "follow_produce"):
            return lowest(producing(machine, case, case.followers if figure == "follow_produce" else 0))
        if figure in ("consume", "fetch_newest", "fetch_cached"):
            return lowest({"loopback": machine["send" if case.tls else "sendfile"]})
        if figure == "cold":
            return lowest({"loopback": machine["sendfile"], "disk": machine["read"]})
        if figure == "end_to_end_p50":
            # The record crosses loopback twice, to the broker and to the consumer.
            return Limit(machine["round_trip"] + machine["sync_ahead"], "ms", "a round trip and a sync")
    except KeyError:
        pass
    return None


def lowest(bounds: dict[str, float]) -> Limit:
    """The bound on a throughput that binds."""
    cause = min(bounds, key=bounds.__getitem__)
    return Limit(bounds[cause], "MB/s", cause)


def producing(machine: dict[str, float], case: Case, consumers: int) -> dict[str, float]:
    """The bounds on producing, in MB/s of uncompressed records. Every replica and every consumer gets a copy over loopback."""
    bounds = {"loopback": machine["send"] / (case.brokers + consumers)}
    if case.flush == "written":
        return {**bounds, "page cache": machine["write"] / case.brokers}
    # A request has at most one batch for each partition that its broker leads. At best, all requests in flight share one sync.
    leaders = min(case.brokers, case.partitions)
    request = min(case.batch * case.partitions / leaders, max(case.batch, REQUEST_BYTES_MAX))
    in_flight = case.producers * leaders * IN_FLIGHT * request
    sync_seconds = machine.get("sync_ahead", machine["fsync"]) / 1000
    return {**bounds, "disk": machine["write_sync"] / case.brokers, "sync time": in_flight / 1e6 / sync_seconds}
